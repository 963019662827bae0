package dvr

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"time"
)

func liveHeap() int64 {
	runtime.GC()
	runtime.GC() // empties the pools
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// TestLargeFormatsAreCharged reads chunks in which each piece has a new format of 120 KB. It measures
// the heap, and so is not parallel.
func TestLargeFormatsAreCharged(t *testing.T) {
	const chunks, perChunk, slack = 4, 25, 1 << 20
	n, start := startNode(t), time.Now().Add(-30*time.Minute)
	room := n.createRoom("demo", time.Hour)
	for first := 0; first < chunks*perChunk; first += perChunk {
		c, err := n.writers.disk.create(seriesOf(room), testStream, longestKeep, small.piece(start, first))
		for number := first; err == nil && number < first+perChunk; number++ {
			p := small.piece(start, number)
			m := &p.Media[0]
			m.Format.Init = fmt.Append(nil, number)
			m.Format.Track.Config = slices.Concat(m.Format.Track.Config, bytes.Repeat([]byte{byte(number)}, 120_000))
			err = c.append(p)
		}
		if err != nil || c.close() != nil {
			t.Fatal("seeding has failed: ", err)
		}
	}

	before := liveHeap()
	n.wantPieces(room, n.playlist(room, "source", Range{}), small, 0, chunks*perChunk)
	n.fetcher.indexes.mu.Lock()
	cached := n.fetcher.indexes.size
	n.fetcher.indexes.mu.Unlock()
	if grown := liveHeap() - before; grown > cached+slack {
		t.Errorf("a playlist has left %d bytes on the heap, and %d in the cache's account", grown, cached)
	}

	before = liveHeap()
	var charged atomic.Int64
	clip, err := n.View(room, Sight{Public: true}, func(size int) error {
		charged.Add(int64(size))
		return nil
	}).Clip(t.Context(), Range{start, time.Now()})
	if err != nil {
		t.Fatal(err)
	}
	if grown := liveHeap() - before; grown > charged.Load()-clipMemory || clip.Size < chunks*perChunk*120_000 {
		t.Errorf("a clip of %d bytes holds %d besides its buffers, and was charged %d with them", clip.Size, grown, charged.Load())
	}
}
