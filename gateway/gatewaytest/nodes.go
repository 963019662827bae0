package gatewaytest

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// StartNodes runs a cluster of count nodes in this process until the test ends, and
// waits until all are ready. They are named n1, n2 and so on. The options are applied
// to each node after its cluster settings.
func StartNodes(tb testing.TB, count int, options ...func(*gateway.Config)) []*Node {
	tb.Helper()
	nodes := make([]*Node, count)
	for i := range nodes {
		nodes[i] = Start(tb, append([]func(*gateway.Config){func(c *gateway.Config) {
			c.Node, c.Cluster = fmt.Sprintf("n%d", i+1), "127.0.0.1:0"
			c.DrainDeadline = 300 * time.Millisecond // they stop one after the other
			if i == 0 {
				c.BootstrapExpect = 1
			} else {
				c.Join = []string{nodes[0].ClusterAddress()}
			}
		}}, options...)...)
	}
	for _, n := range nodes {
		n.WaitReady(tb)
	}
	return nodes
}

// WaitReady waits until the node is ready.
func (n *Node) WaitReady(tb testing.TB) {
	tb.Helper()
	Eventually(tb, "the node is ready", func() bool { return n.Ready(tb) })
}

// Ready reports whether the node's /readyz succeeds.
func (n *Node) Ready(tb testing.TB) bool {
	tb.Helper()
	r, err := http.NewRequestWithContext(tb.Context(), http.MethodGet, n.AdminURL()+"/readyz", nil)
	if err != nil {
		tb.Fatal(err)
	}
	resp, err := sim.Client(tb).Do(r)
	if err != nil {
		tb.Fatal(err)
	}
	_ = resp.Body.Close() // only the status matters
	return resp.StatusCode == http.StatusOK
}

// Eventually polls until holds returns true, and fails the test after 30 s.
func Eventually(tb testing.TB, what string, holds func() bool) {
	tb.Helper()
	testwait.Eventually(tb, what, holds)
}
