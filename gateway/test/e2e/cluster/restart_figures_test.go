//go:build e2e && long && bench && linux

package cluster_test

import (
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// downtime is how long a server stays stopped. ffmpeg learns of the stop only from an ICMP error, so it
// misses one that is shorter than the time between two of its packets.
const downtime = time.Second

// retryNotFound makes the player also retry after 404, which MediaMTX returns until its publisher is back.
const retryNotFound = `<script>
  const fetchOnce = fetch;
  window.fetch = async (...args) => { const r = await fetchOnce(...args); return r.status === 404 ? new Response('', { status: 503 }) : r; };
</script>`

// longestGap returns the longest time in which the player of the WHEP guide has no new frame of
// an ffmpeg that runs in a loop, during some restarts.
func longestGap(t *testing.T, whip, whep string, restarts ...func()) time.Duration {
	t.Helper()
	const afterwards = 5 * time.Second // for clients that notice late, and frames that are still buffered
	startFFmpegLoop(t, whip)
	p := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}).Open(serveGuidePlayer(t, whep, retryNotFound), gatewaytest.PageOptions{Light: true})
	seen := awaitFrame(p)
	for _, restart := range restarts {
		restart()
		harness.Pause(t, afterwards)
		seen = awaitFrame(p)
	}
	return time.Duration(seen.Gap) * time.Millisecond
}

// TestE2ERestartFigures restarts one node, each node of a cluster, and MediaMTX.
func TestE2ERestartFigures(t *testing.T) {
	gaps := map[string]time.Duration{}
	for name, nodes := range map[string]int{"node": 1, "cluster": 3} {
		t.Run(name, func(t *testing.T) {
			c := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{Nodes: nodes, Flags: []string{"--drain-deadline", "15s"}})
			var restarts []func()
			for _, n := range c.Nodes {
				restarts = append(restarts, func() {
					n.Stop(stopGuard)
					harness.Pause(t, downtime)
					n.Start()
					n.WaitReady(harness.JoinLimit)
				})
			}
			gaps[name] = longestGap(t, c.Balancer.URL+"/whip/show", c.Balancer.URL+"/whep/show", restarts...)
		})
	}
	t.Run("mediamtx", func(t *testing.T) {
		m := harness.StartMediaMTX(t, harness.WebRTCOnly)
		gaps["mediamtx"] = longestGap(t, m.WHIP("show"), m.WHEP("show"), func() {
			if err := m.Stop(syscall.SIGINT, testwait.HangGuard); err != nil {
				t.Fatal(err)
			}
			harness.Pause(t, downtime)
			m.Start(t)
		})
	})
	t.Logf("the longest gaps: %v", gaps)
	for _, name := range []string{"node", "cluster"} {
		realtime.AtMost(t, "longest gap of the "+name, gaps[name], gaps["mediamtx"])
	}
}
