//go:build e2e && long && linux

package cluster_test

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// TestE2EClusterRollingRestart is acceptance test A1: a rolling restart with publishers
// and viewers that use our client.
func TestE2EClusterRollingRestart(t *testing.T) { restartWithOwnClients(t) }

// restartWithOwnClients returns what the page has decoded. A busy browser drops late frames.
func restartWithOwnClients(t *testing.T) harness.PlaybackSummary {
	t.Helper()
	c := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{Flags: drainFlags})
	// One room is played by a page, which reports the frames that it decodes.
	film := gatewaytest.StartStudio(t, numberedFilm(t))
	publisher := c.Publish(c.Balancer.URL+"/whip/film", film)
	page := openFilm(gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}), c)
	all, clients := startLiveRooms(t, c, 2, 6)
	machine := realtime.Watch(t)

	start := time.Now()
	for _, n := range c.Nodes {
		restart(n)
	}
	end := time.Now()
	wantDecodableFrames(t, machine, "A1: rolling restart", harness.AwaitPlayback(t, start, all...))
	decoded := awaitDecoded(t, page, film, start, end)
	t.Logf("A1: the page decodes: %v", decoded)
	wantOverlappingSessions(machine, page)
	wantMoved(machine, append(clients, publisher))
	harness.CheckNoPageErrors(t, page)
	return decoded
}

// wantOverlappingSessions checks that a page has moved, and that each of its sessions starts no
// later than with the frame after the previous one's last.
func wantOverlappingSessions(machine *realtime.Machine, p *gatewaytest.Page) {
	first, last := map[int]int{}, map[int]int{} // frame numbers by connection
	for _, f := range p.Decoded() {
		if f.Number < 0 {
			continue
		}
		if _, started := first[f.Connection]; !started {
			first[f.Connection] = f.Number
		}
		last[f.Connection] = f.Number
	}
	connections := slices.Sorted(maps.Keys(first))
	if len(connections) < 2 {
		machine.Errorf("the page has played %d sessions, want a move", len(connections))
	}
	for i := 1; i < len(connections); i++ {
		end, start := last[connections[i-1]], first[connections[i]]
		if skipped := (start - end - 1 + filmCycle) % filmCycle; skipped > 0 && skipped < filmCycle/2 {
			machine.Errorf("a session of the page ends with frame %d, and the next starts with %d", end, start)
		}
	}
}
