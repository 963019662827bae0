//go:build e2e && long && linux

package cluster_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
)

// hopLimit is the p99 delay that one relay hop may add to a frame.
const hopLimit = 5 * time.Millisecond

// TestE2EClusterBroadcast relays one room through a tree of seven nodes: the owner
// feeds two, which feed four. Most viewers are on four of the nodes.
func TestE2EClusterBroadcast(t *testing.T) {
	c := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{Nodes: 3, Flags: []string{"--relay", "always", "--relay-fanout", "2"}})
	for range 4 {
		c.Add().Start()
	}
	for _, n := range c.Nodes[3:] {
		n.WaitReady(harness.JoinLimit)
	}
	owner := c.Nodes[0]
	studio := gatewaytest.StartStudio(t, nil)
	room := harness.ClaimRoomOn(t, c, owner, "broadcast")
	c.Publish(owner.URL+"/whip/"+room, studio)
	// One viewer per node. The owner's viewer has no relay hop.
	hops := map[*gatewaytest.Member]harness.Audience{}
	for _, n := range c.Nodes {
		p := c.Play(n.URL + "/whep/" + room)
		harness.AwaitFrames(t, &p.Seen)
		hops[n] = harness.Audience{Studio: studio, Seen: []*gatewaytest.Reel{&p.Seen}}
	}
	direct := hops[owner]
	measure := func(name string) (egress, links float64) {
		startTime := time.Now()
		var from, to [2]float64
		read := func(out *[2]float64) {
			for i, metric := range []string{"sluice_relay_bytes_total", "sluice_relay_links"} {
				value, err := owner.Metric(t.Context(), metric, `direction="out"`)
				if err != nil {
					t.Fatal(err)
				}
				out[i] = value
			}
		}
		read(&from)
		harness.Pause(t, 20*time.Second)
		read(&to)
		egress = (to[0] - from[0]) / time.Since(startTime).Seconds() * 8 / 1000
		var sent, all float64
		for _, n := range c.Nodes {
			out, err := n.Metric(t.Context(), "sluice_relay_links", `direction="out"`)
			if err != nil {
				t.Fatal(err)
			}
			in, err := n.Metric(t.Context(), "sluice_relay_links", `direction="in"`)
			if err != nil {
				t.Fatal(err)
			}
			sent, all = sent+out, all+in
		}
		t.Logf("broadcast: %s: the owner sends %.0f kbit/s over %.0f links; %.0f links in all", name, egress, to[1], all)
		if to[1] != 2 || all != 6 {
			t.Errorf("the owner feeds %.0f nodes, and there are %.0f links, want 2 and 6", to[1], all)
		}
		return egress, to[1]
	}
	few, _ := measure("a viewer at each node")
	startTime := time.Now()
	var viewers []harness.Audience
	for i := range 80 {
		n := c.Nodes[3+i%4]
		p := c.Play(n.URL + "/whep/" + room)
		harness.AwaitFrames(t, &p.Seen)
		viewers = append(viewers, harness.Audience{Studio: studio, Seen: []*gatewaytest.Reel{&p.Seen}})
	}
	settled := time.Now()
	many, _ := measure("20 times as many viewers")
	if many > 1.1*few {
		t.Errorf("the owner's egress grew from %.0f to %.0f kbit/s with the viewers", few, many)
	}
	harness.Pause(t, harness.SettleTime)
	w := harness.SummarizePlayback(t, settled, time.Now().Add(-harness.SettleTime), append(viewers, direct)...)
	near := harness.Percentile(direct.Seen[0].Delays(&studio.Sent, startTime), 99)
	t.Logf("broadcast: %v", w)
	for _, n := range c.Nodes[1:] {
		far := harness.Percentile(hops[n].Seen[0].Delays(&studio.Sent, startTime), 99)
		t.Logf("broadcast: frames reach a viewer of %s after %v (p99), one of the owner after %v", n.Name, far, near)
		if far-near > 2*hopLimit {
			t.Errorf("%s adds %v", n.Name, far-near)
		}
	}
	if w.Missing > 0 {
		t.Errorf("%d frames missing", w.Missing)
	}
}
