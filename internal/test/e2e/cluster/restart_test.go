//go:build e2e && long && linux

package cluster_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
	"github.com/sluicemedia/sluice/whep"
)

// restartFreeze is how long video may freeze when its node restarts.
const restartFreeze = 100 * time.Millisecond

// TestE2EClusterRollingRestart is acceptance test A1: a rolling restart with publishers
// and viewers that use our client.
func TestE2EClusterRollingRestart(t *testing.T) {
	c := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{Flags: []string{"--drain-deadline", "30s"}})
	all, clients := startLiveRooms(t, c, 4, 40)
	// The last room is played by pages, which report the frames that they decode.
	film := gatewaytest.StartStudio(t, numberedFilm(t))
	clients = append(clients, c.Publish(c.Balancer.URL+"/whip/film", film))
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	var pages []*gatewaytest.Page
	for range 2 {
		p := b.Open(c.Balancer.URL+"/play/film", gatewaytest.PageOptions{Decoded: true, Cell: filmCell})
		p.WaitFrames(60, harness.JoinLimit)
		pages = append(pages, p)
	}
	decoded := func() (a harness.Audience) {
		a.Studio = film
		for _, p := range pages {
			a.Seen = append(a.Seen, decodedFrames(p, film))
		}
		return a
	}
	harness.Pause(t, 2*harness.SettleTime)

	quiet := time.Now()
	harness.Pause(t, 30*time.Second)
	startTime := time.Now()
	baseline, pageBaseline := harness.SummarizePlayback(t, quiet, startTime.Add(-harness.SettleTime), all...), harness.SummarizePlayback(t, quiet, startTime.Add(-harness.SettleTime), decoded())

	var drains []time.Duration
	for _, n := range c.Nodes {
		drains = append(drains, n.Stop(45*time.Second))
		n.Start()
		n.WaitReady(harness.JoinLimit)
	}
	harness.Pause(t, 2*harness.SettleTime)
	restarted, paged := harness.SummarizePlayback(t, startTime, time.Now().Add(-harness.SettleTime), all...), harness.SummarizePlayback(t, startTime, time.Now().Add(-harness.SettleTime), decoded())

	moves, lost := 0, 0
	for _, o := range clients {
		moves += o.Count(string(whep.Moved))
		if o.Count(string(whep.Failed)) > 0 {
			t.Logf("a move failed at first: %v", o.Steps())
		}
		if n := o.Count(string(whep.Lost)); n > 0 {
			lost += n
			t.Logf("lost a session: %v", o.Steps())
		}
	}
	t.Logf("A1: rolling restart of %d nodes: %v; %d sessions moved, %d lost; drains took %v; without restarts: %v",
		len(c.Nodes), restarted, moves, lost, drains, baseline)
	t.Logf("A1: pages decode: %v; without restarts: %v", paged, pageBaseline)
	if lost > 0 {
		t.Errorf("%d sessions lost", lost)
	}
	for _, w := range [][2]harness.PlaybackSummary{{restarted, baseline}, {paged, pageBaseline}} {
		if w[0].Missing > 0 {
			t.Errorf("%d frames missing", w[0].Missing)
		}
		// A busy machine causes freezes of its own; the baseline shows how long.
		if allowed := max(restartFreeze, w[1].Pause+restartFreeze/2); w[0].Pause > allowed {
			t.Errorf("the video froze for %v at %v", w[0].Pause, w[0].PauseAt.Format("15:04:05.000"))
		}
	}
	harness.CheckNoPageErrors(t, pages...)
	if moves < len(clients) {
		t.Errorf("got %d moves for %d clients, want at least one each", moves, len(clients))
	}
}
