//go:build e2e && long && bench && linux

package hls_test

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/realtime"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// hlsRate is how fast a server delivered one file.
type hlsRate struct {
	perSecond, perCore float64 // requests
	size               int
}

// hlsFetchRate fetches a URL on 64 connections for two seconds.
func hlsFetchRate(t *testing.T, server *gatewaytest.Process, base, path string) hlsRate {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var count, size atomic.Int64
	var clients sync.WaitGroup
	defer clients.Wait()
	defer cancel()
	for range 64 {
		clients.Go(func() {
			c, err := hlsDial(ctx, base)
			var body []byte
			for ; err == nil; count.Add(1) {
				if body, err = c.get(path); err == nil {
					size.Store(int64(len(body)))
				}
			}
			if ctx.Err() == nil {
				t.Error(err)
			}
		})
	}
	gatewaytest.Eventually(t, "the file is cached and the clients run", func() bool { return count.Load() > 1000 || t.Failed() })
	cpuBefore, _ := server.GroupUsage(t)
	before, began := count.Load(), time.Now()
	harness.Pause(t, 2*time.Second)
	requests, took := float64(count.Load()-before), time.Since(began)
	cpu, _ := server.GroupUsage(t)
	return hlsRate{requests / took.Seconds(), requests / (cpu - cpuBefore).Seconds(), int(size.Load())}
}

// TestE2EHLSServingRate fetches the same cached files alternately from a node and from
// nginx. The clients share the machine with the server.
func TestE2EHLSServingRate(t *testing.T) {
	n := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{"--turn", "off", "--ffmpeg", "off"}})
	cdn := gatewaytest.StartNginx(t, n.URL)
	harness.Request(t, 201, "POST", n.URL+"/v1/rooms", `{"name":"demo","hls":true}`)
	gatewaytest.PublishClips(t, n.URL+"/whip/demo", gatewaytest.Way{},
		&recordingtest.Sender{Clip: recordingtest.FakeVideo("H264", recordingtest.Picture{Width: 320, Height: 192, Kbps: 2500})}, fixture.HLSAudio())
	harness.AwaitRoom(t, n, "demo")
	renditions := fixture.HLSRenditions("demo", harness.FetchText(t, n.URL+fixture.HLSIndex))
	latest := func(rendition string) (p fixture.HLSPlaylist) {
		gatewaytest.Eventually(t, "there is a segment", func() bool {
			p = fixture.HLSParse(rendition, harness.FetchText(t, n.URL+rendition))
			return len(p.Segments) > 0
		})
		return p
	}
	last := func(list []string) string { return list[len(list)-1] }
	for _, file := range []struct {
		name string
		path func() string
	}{
		{"a segment of 2.5 Mbit/s", func() string { return last(latest(renditions[1]).Segments) }},
		{"a part of 2.5 Mbit/s", func() string { return last(latest(renditions[1]).Parts) }},
		{"an audio segment", func() string { return last(latest(renditions[0]).Segments) }},
	} {
		var pairs [][2]hlsRate
		for pair := range 5 {
			var rates [2]hlsRate
			path := file.path()
			for _, i := range [][]int{{0, 1}, {1, 0}}[pair%2] {
				rates[i] = hlsFetchRate(t, []*gatewaytest.Process{n.Process, cdn.Process}[i], []string{n.URL, cdn.URL}[i], path)
			}
			pairs = append(pairs, rates)
		}
		ratio := func(rates [2]hlsRate) float64 { return rates[0].perSecond / rates[1].perSecond }
		slices.SortFunc(pairs, func(a, b [2]hlsRate) int { return int(1e6 * (ratio(a) - ratio(b))) })
		for i, rate := range pairs[2] {
			gigabits := float64(rate.size) * 8 / 1e9
			t.Logf("%s (%d bytes) from %s: %.0f requests/s and %.2f Gbit/s; per core %.0f requests/s and %.2f Gbit/s",
				file.name, rate.size, []string{"the node", "nginx"}[i], rate.perSecond, rate.perSecond*gigabits, rate.perCore, rate.perCore*gigabits)
		}
		t.Logf("%s: the node has %.2f times nginx's rate (median of 5 pairs, %.2f to %.2f)", file.name, ratio(pairs[2]), ratio(pairs[0]), ratio(pairs[4]))
		realtime.AtLeast(t, file.name+", relative to nginx", ratio(pairs[2]), 0.5)
	}
}
