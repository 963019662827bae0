//go:build e2e && long && linux

package analytics_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"reflect"
	"slices"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/analytics/summary"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// countedCluster is a cluster and the totals that it must report.
type countedCluster struct {
	*gatewaytest.Cluster
	want summary.Result
}

func startCountedCluster(t *testing.T) *countedCluster {
	t.Helper()
	c := &countedCluster{Cluster: gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{})}
	c.Leader()
	for _, n := range c.Nodes {
		c.broadcast(t, n)
	}
	return c
}

func (c *countedCluster) summary(t *testing.T, n *gatewaytest.Member) summary.Result {
	t.Helper()
	return c.query(t, n, "by=node")
}

func (c *countedCluster) query(t *testing.T, n *gatewaytest.Member, query string) (s summary.Result) {
	t.Helper()
	status, body, err := c.Ask(t.Context(), http.MethodGet, n.URL+"/v1/analytics/summary?"+query, "")
	if err != nil || status != http.StatusOK || json.Unmarshal(body, &s) != nil {
		t.Fatalf("%s: got %d %s, %v, want a summary", n.Name, status, body, err)
	}
	return s
}

// broadcast runs a publisher and a viewer on n, ends them, and waits until they are counted.
func (c *countedCluster) broadcast(t *testing.T, n *gatewaytest.Member) {
	t.Helper()
	before := c.want.Totals
	b := harness.StartBroadcast(t, c.Cluster, n, fmt.Sprintf("%s-%d", n.Name, before.ViewerSessions))
	b.Stop()
	// A summary reads the disk, so these figures are durable. Events are counted in order, and a
	// last claim shows that those of the broadcast are complete.
	gatewaytest.Eventually(t, "the sessions have ended", func() bool {
		sessions, err := n.Metric(t.Context(), "sluice_sessions", "")
		return err == nil && sessions == 0
	})
	last := harness.ClaimRoomOn(t, c.Cluster, n, b.Room+"-last")
	gatewaytest.Eventually(t, "the sessions are counted", func() bool {
		return len(c.query(t, n, "room="+last).Items) > 0
	})
	c.want = c.summary(t, n)
	// Each claim of a room is a publisher, too.
	if got := c.want.Totals; got.ViewerSessions != before.ViewerSessions+1 || got.PublisherSessions < before.PublisherSessions+3 ||
		got.BytesSent <= before.BytesSent || got.BytesReceived <= before.BytesReceived {
		t.Fatalf("got %+v, want one viewer, three publishers and their bytes more than %+v", got, before)
	}
}

// expect checks the figures that n reports, once it reaches all but the unreachable nodes.
func (c *countedCluster) expect(t *testing.T, when string, n *gatewaytest.Member, unreachable ...string) {
	t.Helper()
	var got summary.Result
	gatewaytest.Eventually(t, fmt.Sprintf("%s, %s reaches all but %v", when, n.Name, unreachable), func() bool {
		got = c.summary(t, n)
		return slices.Equal(got.Unreachable, unreachable)
	})
	if !reflect.DeepEqual(got.Totals, c.want.Totals) || !reflect.DeepEqual(got.Items, c.want.Items) {
		t.Fatalf("%s, %s: got %+v, want %+v", when, n.Name, got, c.want)
	}
}

// remove removes a node through another, as soon as the cluster allows it.
func (c *countedCluster) remove(t *testing.T, through *gatewaytest.Member, node string) {
	t.Helper()
	gatewaytest.Eventually(t, node+" is removed", func() bool {
		status, _, err := c.Ask(t.Context(), http.MethodDelete, through.URL+"/v1/nodes/"+node, "")
		return err == nil && (status == http.StatusNoContent || status == http.StatusNotFound)
	})
}

func TestE2EAnalyticsSurviveKills(t *testing.T) {
	t.Parallel()
	c := startCountedCluster(t)
	for _, n := range c.Nodes {
		n.Kill()
	}
	for _, n := range c.Nodes {
		n.Start()
	}
	for _, n := range c.Nodes {
		n.WaitReady(harness.JoinLimit)
	}
	for _, n := range c.Nodes {
		c.expect(t, "after the kill of all nodes", n)
	}
}

// TestE2EAnalyticsSurviveImmediateRemoval stops a node before it has stored or copied its sessions.
func TestE2EAnalyticsSurviveImmediateRemoval(t *testing.T) {
	t.Parallel()
	c := &countedCluster{Cluster: gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{})}
	leader := c.Leader()
	n := harness.OtherNodes(c.Cluster, leader)[0]
	harness.StartBroadcast(t, c.Cluster, n, "last").Stop()
	n.Stop(harness.JoinLimit)
	c.remove(t, leader, n.Name)
	got := c.summary(t, leader)
	if m := got.Totals; len(got.Items) != 1 || got.Items[0].Key != n.Name || m.ViewerSessions != 1 || m.BytesSent == 0 || m.BytesReceived == 0 {
		t.Errorf("got %+v, want the viewer of %s and all bytes", got, n.Name)
	}
}

func TestE2EAnalyticsSurviveRemoval(t *testing.T) {
	t.Parallel()
	c := startCountedCluster(t)
	leader := c.Leader()
	others := harness.OtherNodes(c.Cluster, leader)
	first, second := others[0], others[1]

	c.broadcast(t, first) // not yet copied when it stops
	first.Stop(harness.JoinLimit)
	c.expect(t, "after a stop", leader, first.Name)
	c.remove(t, leader, first.Name)
	c.expect(t, "after a removal", leader)
	c.expect(t, "after a removal", second)

	first.Start()
	first.WaitReady(harness.JoinLimit)
	c.expect(t, "after its return", first)
	c.broadcast(t, first)
	c.expect(t, "after its return", leader)

	c.broadcast(t, second)
	c.remove(t, leader, second.Name+"?force=1")
	gatewaytest.Eventually(t, "the removed node has copied its figures", func() bool { return reflect.DeepEqual(c.summary(t, leader).Totals, c.want.Totals) })
	second.Stop(harness.JoinLimit)
	c.expect(t, "after a removal by force", leader)

	// A scale-down deletes the volume, and a later scale-up uses the name again.
	if err := os.RemoveAll(second.Data); err != nil {
		t.Fatal(err)
	}
	second.Start()
	second.WaitReady(harness.JoinLimit)
	c.Leader()
	c.expect(t, "after its return with an empty disk", second)

	// The two holders of its former figures leave.
	for _, n := range []*gatewaytest.Member{first, leader} {
		gatewaytest.Eventually(t, "the new node leads", func() bool {
			status, _, err := c.Ask(t.Context(), http.MethodPost, second.URL+"/v1/cluster/transfer", `{"to":"`+second.Name+`"}`)
			return err == nil && status == http.StatusOK
		})
		n.Stop(harness.JoinLimit)
		c.remove(t, second, n.Name)
		c.expect(t, "after the removal of "+n.Name, second)
		gatewaytest.Eventually(t, "one voter is left", func() bool {
			_, body, _ := c.Ask(t.Context(), http.MethodGet, second.URL+"/v1/cluster", "")
			return bytes.Contains(body, []byte(`"voters":["`+second.Name+`"]`))
		})
	}
}
