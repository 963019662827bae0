//go:build !race

// The race detector makes sync.Pool drop some of its items.

package transport

import (
	"testing"
	"testing/synctest"
	"time"
)

// A busy read loop queues every packet. Garbage from that would make the node busier still.
func TestQueuedFramesDoNotAllocate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const frames, packetsPerFrame = 20, 25
		r := newMediaRig(t, srtpProfiles[0])
		r.received = make([]uint16, 0, 1000)
		r.connect()
		var packets [][]byte
		for seq := range uint16(frames * packetsPerFrame) {
			packets = append(packets, r.packet(seq+1))
		}
		allocs := testing.AllocsPerRun(frames-1, func() { // and once to warm up
			for _, b := range packets[:packetsPerFrame] {
				r.ReceiveMedia(b, time.Now(), true)
			}
			packets = packets[packetsPerFrame:]
			synctest.Wait()
		})
		if want := 1 + frames*packetsPerFrame; allocs != 0 || len(r.received) != want {
			t.Errorf("got %v allocations for each frame and %d packets, want 0 and %d", allocs, len(r.received), want)
		}
	})
}
