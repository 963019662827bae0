//go:build e2e

package dvr

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// TestDiskAndMemoryStayFlat stores and plays a room for many times as long as it keeps. It is not
// parallel, because it measures the heap.
func TestDiskAndMemoryStayFlat(t *testing.T) { //nolint:paralleltest // as above
	synctest.Test(t, func(t *testing.T) {
		n, start := startNode(t), time.Now()
		room := n.createRoom("demo", 20*time.Minute)
		sink := n.sink(room)
		defer sink.Close()
		const perHour = int(time.Hour / pieceLength)
		var firstDisk, firstHeap int64
		for hour := range testwait.Size(3, 48) {
			feed(sink, small, start, hour*perHour, (hour+1)*perHour)
			n.wantPieces(room, n.playlist(room, "source", Range{}), small, (hour+1)*perHour-199, (hour+1)*perHour)
			synctest.Wait()
			synctest.Wait() // for a sweep that is due now
			_, disk := diskUsage(t, n.cfg.Dir)
			heap := heapInUse()
			if hour == 0 {
				firstDisk, firstHeap = disk, heap
			}
			t.Logf("hour %d: %d bytes on the disk, %d on the heap", hour+1, disk, heap)
			if disk > firstDisk+firstDisk/10 || heap > firstHeap+256<<10 {
				t.Fatalf("hour %d: got %d bytes on the disk and %d on the heap, want about %d and %d", hour+1, disk, heap, firstDisk, firstHeap)
			}
		}
	})
}
