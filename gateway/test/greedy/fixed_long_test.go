//go:build e2e && linux && !race && long

package greedy_test

import (
	"fmt"
	"testing"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestRestartWithStalledSources(t *testing.T) {
	const count = 2000
	first := startNode(t, nodeOptions{})
	before := first.settledMemory(t)
	c := newCaller(t, first, scenario{credential: tenant, way: sourceWay("rtsp", serveRTSP), stage: handshake, size: fewLarge})
	url, reached := c.startServer("rtsp", serveRTSP)
	c.putSources(count, url)
	if err := first.Stop(); err != nil {
		t.Fatal(err)
	}

	reached.Store(0)
	n := startNode(t, nodeOptions{dir: first.dir})
	normal := startNormalRoom(t, n, true)
	testwait.Eventually(t, "all sources are known", func() bool { return n.metrics(t).sum("sluice_sources") == count })
	c.awaitSources(reached, count)
	growth := n.wantExplained(t, before)
	// The sources that have connected time out, and others follow them.
	connected := reached.Load()
	testwait.Eventually(t, "a source connects again", func() bool { return reached.Load() > connected })
	normal.wantNewViewerAndKick(t)
	n.wantLock(t, c.rooms[0])
	normal.wantNoLoss(t)
	t.Logf("peak %v, heap %v, ledger %v", n.wantPeakWithinLimit(t), growth.heap, growth.ledger)
}

// putSources stores sources, all of which the node must accept.
func (c *caller) putSources(count int, url string) {
	c.t.Helper()
	for len(c.rooms)*sourcesPerRoom < count {
		c.addRoom()
	}
	inParallel(count, func(i int) {
		if err := c.putSource(c.ctx, i, url); err != nil {
			c.t.Errorf("source %d: %v", i, err)
		}
	})
	if c.t.Failed() {
		c.t.FailNow()
	}
}

func TestViewersBehindOneAddress(t *testing.T) {
	const count = 200
	n := startNode(t, nodeOptions{})
	normal := startNormalRoom(t, n, false)
	school := n.clientAt(t, greedyIP)
	var viewers []*viewer
	for i := range count {
		viewers = append(viewers, connectViewer(t, school.with(mint(t, fmt.Sprint("pupil-", i), normalName)), normalName))
	}
	for _, v := range viewers {
		v.awaitMedia(t)
	}
	first := normal.nextKeyframe()
	for _, v := range viewers {
		v.wantFrames(t, first, first+25)
	}
	t.Logf("peak %v", n.wantPeakWithinLimit(t))
}

func TestCamerasOfOneAdministrator(t *testing.T) {
	// Each camera sends a second of 4 Mbit/s, which the node keeps for viewers that join.
	cameras := size{sessions: 100, frames: 25, frameBytes: 20_000}
	n := startNode(t, nodeOptions{})
	c := newCaller(t, n, scenario{credential: tenant, way: sourceWay("rtsp", serveRTSP), stage: live, size: cameras})
	url, _ := c.startServer("rtsp", serveRTSP)
	c.putSources(cameras.sessions, url)
	testwait.Within(t, 4*testwait.HangGuard, "all cameras are live", func() bool { // a node that is short of CPU lets them wait
		return n.metrics(t).sum("sluice_sources", `state="live"`) == float64(cameras.sessions)
	})
	var viewers []*viewer
	for i := range cameras.sessions {
		viewers = append(viewers, connectViewer(t, c.owner, c.path(i)))
	}
	c.grow()
	for _, v := range viewers {
		v.awaitMedia(t)
		v.wantFrames(t, cameras.frames+1, cameras.frames+2) // after the growth
	}
	if ended := n.metrics(t).sum("sluice_session_end_total"); ended > 0 {
		t.Errorf("got %v ended sessions, want none", ended)
	}
	t.Logf("peak %v", n.wantPeakWithinLimit(t))
}
