//go:build e2e && long

package cluster_test

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/whep"
)

// sessionsIn returns the number of viewers on the nodes of a region.
func (c *balancedCluster) sessionsIn(region string) (count int) {
	for _, n := range c.nodes {
		if n.Registry().Self().Region == region {
			count += len(n.SessionIDs("viewer"))
		}
	}
	return count
}

// head waits until "room" enters the region us over exactly one link, to a node other than
// except, and returns the index of that node.
func (c *balancedCluster) head(except string) int {
	c.t.Helper()
	var heads []string
	testwait.Eventually(c.t, "one link enters the region", func() bool {
		var placed struct {
			Edges []struct {
				Node string
				From []string
			}
		}
		c.nodes[0].Get(c.t, "/v1/rooms/room/placement", &placed)
		heads = nil
		for _, e := range placed.Edges {
			if slices.Contains(e.From, "n1") {
				heads = append(heads, e.Node)
			}
		}
		return len(heads) == 1 && heads[0] != except
	})
	return slices.IndexFunc(c.nodes, func(n fixture.Node) bool { return n.Name() == heads[0] })
}

func relayMetric(t *testing.T, n fixture.Node, name, direction string) float64 {
	t.Helper()
	_, rest, _ := strings.Cut(n.Metrics(t), "\n"+name+`{direction="`+direction+`"} `)
	text, _, _ := strings.Cut(rest, "\n")
	value, err := strconv.ParseFloat(text, 64)
	if err != nil {
		t.Fatal(err)
	}
	return value
}

// The head of a region that is 80 ms away drains, is killed or is cut off. The viewers of the
// region's other nodes miss no frame.
func TestRegionHeads(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name   string
		inject func(c *balancedCluster, head int)
		moves  bool // the head's viewer moves, and misses no frame either
		limit  time.Duration
	}{
		{"drained", func(c *balancedCluster, head int) { c.stop(head) }, true, time.Second},
		{"killed", (*balancedCluster).kill, false, 1500 * time.Millisecond},
		{"cut off", func(c *balancedCluster, head int) { c.t.Cleanup(sim.Network(c.t).Partition(c.nodes[head].Host())) }, false, 5 * time.Second},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T) {
				c, vp8 := startBalancedCluster(t, 6, fixture.InRegions("eu", "eu", "eu", "us", "us", "us")), fixture.CodecNamed(t, "VP8")
				for _, n := range c.nodes[3:] {
					n.Host().Move("us", 80*time.Millisecond)
				}
				fixture.AwaitRegionLoads(t, c.nodes, "")
				c.publish(0, "room", vp8)
				fixture.AwaitRegionRoom(t, c.nodes)
				var viewers []*viewer
				for _, n := range c.nodes[3:] {
					viewers = append(viewers, play(t, n.LocalURL()+"/whep/room", vp8))
				}
				awaitPlaying(t, viewers...)
				head := c.head("")
				tt.inject(c, head)
				c.head(c.nodes[head].Name())
				time.Sleep(2 * time.Second)
				if !tt.moves {
					viewers = slices.Delete(viewers, head-3, head-2)
				} else if moves, sessions := viewers[head-3].count(whep.Moved), c.sessionsIn("us"); moves != 1 || sessions != 3 {
					t.Errorf("got %d moves and %d sessions in the region, want 1 and 3", moves, sessions)
				}
				wantAllFrames(t, tt.limit, viewers...)
			})
		})
	}
}

// The audience of six nodes in three regions grows twentyfold. The nodes outside the owner's
// region are 50 and 100 ms of round-trip time away from it.
func TestRegionsWithGrowingAudience(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		c := startBalancedCluster(t, 6, fixture.InRegions("eu", "eu", "us", "us", "ap", "ap"), fixture.WithRelayAlways)
		for _, n := range c.nodes[2:] {
			region := n.Registry().Self().Region
			n.Host().Move(region, map[string]time.Duration{"us": 50, "ap": 100}[region]*time.Millisecond)
		}
		fixture.AwaitRegionLoads(t, c.nodes, "")
		owner, vp8 := c.nodes[0], fixture.CodecNamed(t, "VP8")
		gatewaytest.Publish(t, owner.LocalURL(), "room", keyframeInterval, vp8)
		fixture.AwaitRegionRoom(t, c.nodes)
		var viewers []*viewer
		join := func(query string) {
			for _, i := range []int{1, 2, 4} {
				viewers = append(viewers, playPlainly(t, c.nodes[i].LocalURL()+"/whep/room"+query, vp8))
			}
		}
		join("")
		awaitPlaying(t, viewers...)
		fewAll, fewMedia := measureRelay(t, owner, len(viewers))

		// Two thirds of these viewers first reach a node of another region.
		local, added := 0, 0
		for region, count := range map[string]int{"eu": 9, "us": 24, "ap": 24} {
			before := c.sessionsIn(region)
			for range count / 3 {
				join("?region=" + region)
			}
			awaitPlaying(t, viewers[len(viewers)-count:]...)
			local, added = local+c.sessionsIn(region)-before, added+count
		}
		t.Logf("%d of %d viewers are served in their own region", local, added)
		if local*100 < added*95 {
			t.Errorf("got %d of %d viewers in their own region, want 95 %%", local, added)
		}
		if all, media := measureRelay(t, owner, len(viewers)); all > 1.1*fewAll || media > 1.1*fewMedia {
			t.Errorf("the owner's traffic grew from %.0f to %.0f kbit/s, and its media from %.0f to %.0f", fewAll, all, fewMedia, media)
		}
		if links := relayMetric(t, owner, "sluice_relay_links", "out"); links != 3 {
			t.Errorf("the owner has %.0f links, want one per region", links)
		}
		wantAllFrames(t, time.Second, viewers...)

		for _, v := range viewers {
			v.stop()
		}
		relayed := func() (packets float64) {
			for _, n := range c.nodes[1:] {
				packets += relayMetric(t, n, "sluice_relay_packets_total", "in")
			}
			return packets
		}
		time.Sleep(3 * time.Second)
		before := relayed()
		time.Sleep(2 * time.Second)
		if late := relayed() - before; late > 0 {
			t.Errorf("got %.0f relayed packets more than 3 s after the last viewer left, want none", late)
		}
	})
}

// measureRelay returns the owner's traffic with other nodes in kbit/s, and of that the media
// that it sends.
func measureRelay(t *testing.T, owner fixture.Node, viewers int) (all, media float64) {
	t.Helper()
	const window = 4 * time.Second
	const scale = 8.0 / 1000 / float64(window/time.Second)
	allBefore, mediaBefore := owner.Host().Traffic().Bytes, relayMetric(t, owner, "sluice_relay_bytes_total", "out")
	time.Sleep(window)
	all = float64(owner.Host().Traffic().Bytes-allBefore) * scale
	media = (relayMetric(t, owner, "sluice_relay_bytes_total", "out") - mediaBefore) * scale
	t.Logf("with %d viewers, the owner exchanges %.0f kbit/s with other nodes, of which %.0f are media", viewers, all, media)
	return all, media
}
