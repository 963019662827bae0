//go:build e2e && long && bench && linux

package cluster_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// TestE2EClusterBroadcastFigures measures the delay of two relay hops, with most viewers on four
// of the nodes.
func TestE2EClusterBroadcastFigures(t *testing.T) {
	const hopLimit = 5 * time.Millisecond // the p99 delay that one relay hop may add to a frame
	tree := startTree(t)
	start := time.Now()
	for i := range 80 {
		harness.AwaitFrames(t, &tree.c.Play(tree.c.Nodes[3+i%4].URL+"/whep/"+tree.room).Seen)
	}
	harness.Pause(t, 10*time.Second)
	delay := func(node int) time.Duration {
		return harness.Percentile(tree.viewers.Seen[node].Delays(&tree.viewers.Studio.Sent, start), 99)
	}
	var added time.Duration
	for i := 1; i < len(tree.c.Nodes); i++ {
		added = max(added, delay(i)-delay(0))
	}
	realtime.AtMost(t, "p99 delay that the relay tree adds to the owner's", added, 2*hopLimit)
}

func TestE2EClusterReaddressFigures(t *testing.T) {
	g := startGrowingCluster(t)
	claims := g.c.Claiming("grow", g.c.Nodes...)
	harness.AwaitFlow(t, g.audiences...)
	g.step("new addresses for all", g.c.Readdress)
	outage, _, _ := gatewaytest.Away(claims.Stop())
	realtime.AtMost(t, "longest time without a new room when all addresses change", outage, 3*time.Second)
}

func TestE2EClusterPlainClientsFigures(t *testing.T) {
	ffmpegGap, extraGaps := restartWithPlainClients(t)
	realtime.AtMost(t, "longest gap in ffmpeg's video in a rolling restart", ffmpegGap, 3*time.Second)
	realtime.AtMost(t, "gaps on the pages, beyond one per reconnect of an encoder", extraGaps, 0)
}

func TestE2EClusterRollingRestartFigures(t *testing.T) {
	realtime.AtMost(t, "frames that a page drops in a rolling restart", restartWithOwnClients(t).Missing, 0)
}

func TestE2EClusterUpgradeFigures(t *testing.T) {
	realtime.AtMost(t, "frames that viewers miss in an upgrade", testUpgrade(t), 0)
}
