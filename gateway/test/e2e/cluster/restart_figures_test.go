//go:build e2e && long && bench && linux

package cluster_test

import (
	"fmt"
	"math"
	"net/http"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/realtime"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// ffmpegDowntime is how long a server stays stopped. ffmpeg learns of the stop only from an ICMP error, so it
// misses one that is shorter than the time between two of its packets.
const ffmpegDowntime = time.Second

// retryNotFound makes the player also retry after 404, which MediaMTX returns until its publisher is back.
const retryNotFound = `<script>
  const fetchOnce = fetch;
  window.fetch = async (...args) => { const r = await fetchOnce(...args); return r.status === 404 ? new Response('', { status: 503 }) : r; };
</script>`

// never is the gap after an encoder has stopped for good.
const never = time.Duration(math.MaxInt64)

type encoderStarter func(t *testing.T, url string) *gatewaytest.Process

// longestGap returns the longest time in which the player of the WHEP guide has no new frame, during some restarts.
func longestGap(t *testing.T, start encoderStarter, whip, whep string, restarts ...func()) time.Duration {
	t.Helper()
	const afterwards = 5 * time.Second // for clients that notice late, and frames that are still buffered
	encoder := start(t, whip)
	p := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}).Open(serveGuidePlayer(t, whep, retryNotFound), gatewaytest.PageOptions{Light: true})
	seen := awaitFrame(p)
	for _, restart := range restarts {
		restart()
		harness.Pause(t, afterwards)
		p.Eval(`seen.since = performance.now()`, nil)
		for isBack := false; !isBack; p.Eval(`seen.last > seen.since`, &isBack) {
			if !encoder.Running() {
				return never
			}
			harness.Pause(t, 100*time.Millisecond)
		}
		p.Eval(`seen`, &seen)
	}
	return time.Duration(seen.Gap) * time.Millisecond
}

// gapOfSluice restarts each node in turn.
func gapOfSluice(t *testing.T, o gatewaytest.ClusterOptions, start encoderStarter, end string, downtime time.Duration) time.Duration {
	t.Helper()
	c := gatewaytest.StartCluster(t, o)
	var restarts []func()
	for _, n := range c.Nodes {
		restarts = append(restarts, func() { interrupt(t, n, end, downtime) })
	}
	url := c.Balancer.URL
	if o.Standalone {
		url = c.Nodes[0].URL
	}
	return longestGap(t, start, url+"/whip/show", url+"/whep/show", restarts...)
}

func gapOfMediaMTX(t *testing.T, start encoderStarter, end string, downtime time.Duration) time.Duration {
	t.Helper()
	m := harness.StartMediaMTX(t, harness.WebRTCOnly)
	return longestGap(t, start, m.WHIP("show"), m.WHEP("show"), func() {
		signal := map[string]syscall.Signal{"stop": syscall.SIGINT, "kill": syscall.SIGKILL}[end]
		if err := m.Stop(signal, testwait.HangGuard); err != nil && end == "stop" {
			t.Fatal(err)
		}
		harness.Pause(t, downtime)
		m.Start(t)
	})
}

// TestE2ERestartFigures restarts a single node, MediaMTX, and each node of a cluster.
func TestE2ERestartFigures(t *testing.T) {
	const keyframeInterval, allowance = time.Second, 1500 * time.Millisecond
	for _, row := range []struct {
		encoder  string
		start    encoderStarter
		end      string
		downtime time.Duration
	}{
		{"libdatachannel", startLibdatachannel, "stop", 0},
		{"libdatachannel", startLibdatachannel, "stop", 5 * time.Second},
		{"libdatachannel", startLibdatachannel, "kill", 0},
		{"libdatachannel", startLibdatachannel, "kill", 5 * time.Second},
		{"ffmpeg", startFFmpegLoop, "stop", ffmpegDowntime},
	} {
		t.Run(fmt.Sprint(row.encoder, "/", row.end, "/", row.downtime), func(t *testing.T) {
			var ours, theirs time.Duration
			t.Run("sluice", func(t *testing.T) {
				ours = gapOfSluice(t, gatewaytest.ClusterOptions{Standalone: true}, row.start, row.end, row.downtime)
				realtime.AtMost(t, "longest gap", ours, row.downtime+keyframeInterval+allowance)
			})
			t.Run("mediamtx", func(t *testing.T) {
				theirs = gapOfMediaMTX(t, row.start, row.end, row.downtime)
				realtime.AtMost(t, "longest gap of Sluice", ours, theirs)
			})
			t.Logf("the longest gap is %v, and with MediaMTX %v (stopped for good: %t)", ours, theirs, theirs == never)
		})
	}
	t.Run("cluster", func(t *testing.T) {
		gap := gapOfSluice(t, gatewaytest.ClusterOptions{Flags: []string{"--drain-deadline", "15s"}}, startFFmpegLoop, "stop", ffmpegDowntime)
		t.Logf("the longest gap is %v", gap)
		realtime.AtMost(t, "longest gap", gap, keyframeInterval+allowance)
	})
}

// TestE2EStartFigures measures the time from the start of a process until it has its publisher's media again.
func TestE2EStartFigures(t *testing.T) {
	c := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{Standalone: true})
	n := c.Nodes[0]
	startLibdatachannel(t, n.URL+"/whip/show")
	awaitLive(t, n, "show")
	measure := func(size string) {
		var times []time.Duration
		for _, end := range []string{"stop", "kill", "stop", "kill", "stop"} {
			harness.Pause(t, time.Second)
			endProcess(n, end)
			start := time.Now()
			n.Start()
			awaitLive(t, n, "show")
			times = append(times, time.Since(start).Round(time.Millisecond))
		}
		t.Logf("%s: %v", size, times)
		slices.Sort(times)
		realtime.AtMost(t, "median start of "+size, times[len(times)/2], time.Second)
	}
	measure("an empty node")
	for i := range 5000 - 1 { // the limit, with the live one
		harness.Request(t, http.StatusCreated, http.MethodPost, n.URL+"/v1/rooms", fmt.Sprintf(`{"name":"r%d"}`, i))
	}
	measure("5,000 rooms")
	for i := range 10_000 {
		fixture.SeedRecording(t, filepath.Join(n.Data, "recordings"), n.Name, i)
	}
	measure("5,000 rooms and 10,000 recordings")
}
