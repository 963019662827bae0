//go:build e2e

package encoders_test

import (
	"encoding/binary"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/rtmp"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// These tests measure the heap of the process, so they are not parallel.

// smallLimit is the memory limit of a small node, in bytes.
const smallLimit = 128 << 20

func withSmallLimit(c *gateway.Config) { c.MemoryLimit = smallLimit }

func liveHeap() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// largeFrames is a writer that keeps ten frames a second, pads them to 1 MiB, and makes every
// fifth a keyframe.
type largeFrames struct {
	bridge.Writer
	padding []byte
}

func (w largeFrames) Write(f bridge.Frame) error {
	n := int(f.DTS / frameTime)
	if n%5 != 0 {
		return nil
	}
	f.Data = append(f.Data, w.padding...)
	binary.BigEndian.PutUint32(f.Data, uint32(len(f.Data)-4))
	f.Key = n%25 == 0
	if f.Key {
		f.Data[4] = 0x65
	}
	return w.Writer.Write(f)
}

func publishLargeFrames(t *testing.T, r fixture.Room) encoder {
	t.Helper()
	w, err := connect(t, r.Node, r.StreamKey().Secret, nil, h264)
	if err != nil {
		t.Fatal(err)
	}
	return startEncoder(t, largeFrames{w, slices.Repeat([]byte{0xfc}, 1<<20)}, nil, h264)
}

func TestHLSOfLargeFramesIsShortened(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		r := fixture.StartRoom(t, fixture.HLSWithoutFFmpeg, withSmallLimit)
		r.Set(`{"hls":true}`)
		before := liveHeap()
		e := publishLargeFrames(t, r)
		fixture.WaitPublications(t, r.Node, "demo", 1)
		playlist := fixture.HLSOpen(t, r.Node, fixture.BearerOf(viewer)...)
		var peak int64
		for range 7 {
			e.wantConnected(t, 2*time.Second, true)
			peak = max(peak, liveHeap()-before)
			playlist = fixture.HLSParse(playlist.Path, fixture.HLSGet(t, r.Node, "", playlist.Path).Body)
			if len(playlist.Segments) == 0 {
				t.Fatal("the playlist has no segment with media")
			}
		}
		fixture.HLSGet(t, r.Node, "", playlist.Segments[len(playlist.Segments)-1])
		t.Logf("the heap grew by %d MiB", peak>>20)
		if peak > smallLimit*3/4 {
			t.Errorf("want at most %d MiB", smallLimit*3/4>>20)
		}
	})
}

// startStalledServer starts an RTMP server that accepts publishers and then reads nothing.
func startStalledServer(t *testing.T, address string) {
	t.Helper()
	l, err := sim.ClientEnv(t).ListenTCP(address)
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	serving.Go(func() {
		rtmp.Serve(t.Context(), l, func(e bridge.Encoder) {
			if r, err := e.Accept(); err == nil {
				_ = retry.Sleep(t.Context(), time.Hour)
				_ = r.Close()
			}
		}, slog.New(slog.DiscardHandler))
	})
	t.Cleanup(func() { _ = l.Close(); serving.Wait() })
}

func TestStalledDestinationsGiveWay(t *testing.T) {
	const (
		address, destinations = "127.0.0.1:1936", 8
		socketBuffers         = destinations * 4 << 20 // the simulated network keeps them in the heap
	)
	sim.Run(t, func(t *testing.T) {
		startStalledServer(t, address)
		r := fixture.StartRoom(t, fixture.HLSWithoutFFmpeg, fixture.WithDialLoopback, withSmallLimit)
		for i := range destinations {
			r.Call("", "PUT", fmt.Sprintf("/v1/rooms/demo/destinations/out%d", i), admin, `{"url":"rtmp://`+address+`/live","secret":"key"}`)
		}
		before := liveHeap()
		e := publishLargeFrames(t, r)
		var peak int64
		for range 8 {
			e.wantConnected(t, 500*time.Millisecond, true)
			peak = max(peak, liveHeap()-before-socketBuffers)
		}
		t.Logf("the heap grew by %d MiB", peak>>20)
		if peak > smallLimit*3/4 {
			t.Errorf("want at most %d MiB", smallLimit*3/4>>20)
		}
	})
}
