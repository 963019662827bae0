//go:build e2e && long && linux

package cluster_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// restartFreeze is how long video may freeze when its node restarts.
const restartFreeze = 100 * time.Millisecond

// TestE2EControlClusterRestartFreeze restarts the owner of a room again and again. The control is a
// node that forwards the same frames to as many viewers, and keeps running.
func TestE2EControlClusterRestartFreeze(t *testing.T) {
	const restarting, control = 0, 1
	film := gatewaytest.StartStudio(t, numberedFilm(t))
	browser := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	clusters := []*gatewaytest.Cluster{
		restarting: gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{Flags: drainFlags}),
		control:    gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{Nodes: 1}),
	}
	var pages []*gatewaytest.Page
	var audiences []harness.Audience
	for _, c := range clusters {
		c.Publish(c.Balancer.URL+"/whip/film", film)
		pages = append(pages, openFilm(browser, c))
		a := harness.Audience{Studio: film}
		for range 4 {
			a.Seen = append(a.Seen, &c.Play(c.Balancer.URL+"/whep/film").Seen)
		}
		audiences = append(audiences, a)
	}
	harness.AwaitFlow(t, audiences...)

	var received, decoded [2][]time.Duration
	for range realtime.Pairs {
		c := clusters[restarting]
		placed, err := c.Nodes[0].Placement(t.Context(), "film")
		if err != nil {
			t.Fatal(err)
		}
		start := time.Now()
		restart(c.Node(placed.Owner))
		end := time.Now()
		harness.AwaitFlow(t, audiences...)
		for i := range clusters {
			received[i] = append(received[i], harness.SummarizePlayback(t, start, end, audiences[i]).Pause)
			decoded[i] = append(decoded[i], awaitDecoded(t, pages[i], film, start, end).Pause)
		}
	}
	compareFreezes(t, "the longest pause of a Go viewer", received[restarting], received[control])
	compareFreezes(t, "the longest pause of the page's decoder", decoded[restarting], decoded[control])
}

// compareFreezes allows restartFreeze, or half of that more than the control.
func compareFreezes(t *testing.T, what string, got, control []time.Duration) {
	t.Helper()
	const margin = restartFreeze / 2
	for i := range control {
		control[i] = max(control[i], restartFreeze-margin)
	}
	realtime.Compare(t, what, got, control, margin)
}
