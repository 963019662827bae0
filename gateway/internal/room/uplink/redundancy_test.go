package uplink

import (
	"math"
	"testing"
	"testing/synctest"
	"time"
)

func (n *fakeNode) wantRedundancy(t *testing.T, viewers, room int, want int64) {
	t.Helper()
	n.mu.Lock()
	n.traffic.Viewers, n.traffic.Room = viewers, room
	n.mu.Unlock()
	time.Sleep(2 * sampleInterval)
	if got := n.redundancy.Load(); got != want {
		t.Errorf("with %d viewers and room for %d: got %d bit/s for redundancy, want %d", viewers, room, got, want)
	}
}

func TestRedundancyGetsTheSpareRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startNode(t, 3*mbit)
		for viewers := range 3 {
			n.wantRedundancy(t, viewers, 100, int64(3-viewers)*mbit)
			n.mu.Lock()
			n.traffic.Redundant += 10 * mbit // it keeps no viewer out
			n.mu.Unlock()
			time.Sleep(sampleInterval)
			n.offer(1).answer().setFlow(mbit, true)
		}
		n.wantRedundancy(t, 3, 100, 0)
	})
}

func TestBusyNodeSendsNoRedundancy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startNode(t, 0)
		n.wantRedundancy(t, 1000, 300, math.MaxInt64)
		n.wantRedundancy(t, 1000, 50, 0)
		n.wantRedundancy(t, 1000, 300, 0) // the load has fallen only because the redundancy has ended
		n.wantRedundancy(t, 700, 600, math.MaxInt64)
	})
}
