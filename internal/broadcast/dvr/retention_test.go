package dvr

import (
	"fmt"
	"path/filepath"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func heapInUse() int64 {
	runtime.GC()
	runtime.GC() // pools keep their contents for one cycle
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func TestLargestRoomGivesWay(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const limit = 6 << 20
		n, start := startNode(t, func(c *Config) { c.Size = limit }), time.Now()
		quiet, busy := n.createRoom("quiet", day), n.createRoom("busy", day)
		sink := n.sink(quiet)
		feed(sink, small, start, 0, 10)
		sink.Close()
		sink, start = n.sink(busy), time.Now()
		defer sink.Close()
		large := shape{fps: 1, frameSize: 20 << 10, codec: small.codec}
		for number := range 80 {
			feed(sink, large, start, number, number+1)
			synctest.Wait() // for a sweep that is due now
			if _, size := diskUsage(t, n.cfg.Dir); size > limit+limit/16 {
				t.Fatalf("got %d bytes, want at most %d and a piece", size, limit)
			}
		}
		n.wantPieces(quiet, n.playlist(quiet, "source", Range{}), small, 0, 10)
		if got := n.spans(busy); len(got) != 1 || got[0].Bytes < limit/2 || !got[0].To.Equal(start.Add(80*pieceLength)) {
			t.Errorf("got %+v, want the latest minutes without a loss", got)
		}
	})
}

// TestUnknownRoomExpiresByItsOwnKeep is a node whose registry was lost.
func TestUnknownRoomExpiresByItsOwnKeep(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, start := startNode(t), time.Now()
		room := n.createRoom("demo", 10*time.Minute)
		sink := n.sink(room)
		feed(sink, small, start, 0, 3)
		sink.Close()
		n.stop()
		other := startNode(t, func(c *Config) { c.Dir = n.cfg.Dir })
		for _, c := range []struct {
			after time.Duration
			files int
		}{{14 * time.Minute, 2}, {2 * time.Minute, 0}} {
			time.Sleep(c.after)
			synctest.Wait() // for a sweep that is due now
			if got, _ := diskUsage(t, other.cfg.Dir); got != c.files {
				t.Errorf("after %v: got %d files, want %d", time.Since(start), got, c.files)
			}
		}
		if left, _ := filepath.Glob(filepath.Join(n.cfg.Dir, "demo*")); len(left) > 0 {
			t.Errorf("the directories %v are left", left)
		}
	})
}

// TestOpenChunksGiveWay has rooms that hold more than the smallest, but have no closed chunk.
func TestOpenChunksGiveWay(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const limit = 2 << 20
		n, start := startNode(t, func(c *Config) { c.Size = limit }), time.Now()
		quiet := n.createRoom("quiet", day)
		sink := n.sink(quiet)
		feed(sink, small, start, 0, 10)
		sink.Close()
		large, start := shape{fps: 1, frameSize: 20 << 10, codec: small.codec}, time.Now()
		var rooms sync.WaitGroup
		for i := range 4 {
			sink := n.sink(n.createRoom(fmt.Sprint("busy", i), day))
			defer sink.Close()
			rooms.Go(func() { feed(sink, large, start, 0, 4) })
		}
		rooms.Wait()
		time.Sleep(retentionInterval) // a sweep does not count the pieces that are being written
		n.wantPieces(quiet, n.playlist(quiet, "source", Range{}), small, 0, 10)
		synctest.Wait() // for a sweep that is due now
		if _, size := diskUsage(t, n.cfg.Dir); size > limit {
			t.Errorf("got %d bytes, want at most %d", size, limit)
		}
	})
}

func TestNothingIsDeletedInVain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, start := startNode(t, func(c *Config) { c.MinFree = 1 << 60 }), time.Now()
		room := n.createRoom("demo", day)
		seed(t, n.writers.disk, seriesOf(room), small, start, time.Minute)
		time.Sleep(2 * time.Minute)
		n.wantPieces(room, n.playlist(room, "source", Range{}), small, 0, 10)
	})
}
