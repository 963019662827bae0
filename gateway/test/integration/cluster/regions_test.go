package cluster_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestViewersAreServedInTheirRegion(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 4, fixture.InRegions("eu", "eu", "us", "us"), func(c *gateway.Config) {
			if c.Node == "n2" {
				c.RegionMap = []string{"127.0.0.0/8=us"}
			}
		})
		fixture.AwaitRegionLoads(t, nodes, "")
		vp8 := fixture.CodecNamed(t, "VP8")
		gatewaytest.Publish(t, nodes[0].URL(), "room", 30, vp8)
		fixture.AwaitRegionRoom(t, nodes)
		for _, n := range nodes[2:] {
			v, last := gatewaytest.View(t, n.URL(), "room", vp8), -1
			fixture.FollowFrames(t, v, &last, 1)
			if fixture.ServingNode(v.Session.Location()) != n.Name() {
				t.Errorf("got %s, want a session on %s", v.Session.Location(), n.Name())
			}
		}
		var placed struct {
			Region string
			Edges  []struct {
				Node, Region string
				From         []string
			}
		}
		testwait.Eventually(t, "the room enters the region once", func() bool {
			nodes[1].Get(t, "/v1/rooms/room/placement", &placed)
			return slices.Contains([]string{"{eu [{n3 us [n1]} {n4 us [n3]}]}", "{eu [{n3 us [n4]} {n4 us [n1]}]}"}, fmt.Sprint(placed))
		})
		var cluster struct{ Regions map[string][]string }
		nodes[3].Get(t, "/v1/cluster", &cluster)
		if fmt.Sprint(cluster.Regions) != "map[eu:[n1 n2] us:[n3 n4]]" {
			t.Errorf("got the regions %v", cluster.Regions)
		}

		fixture.WantServedBy(t, nodes[0], "/whep/room?region=us", "", "n3", "n4")
		fixture.WantServedBy(t, nodes[2], "/whep/room?region=eu", "", "n1")
		fixture.WantServedBy(t, nodes[2], "/whep/room?region=mars", "", "n3")
		fixture.WantServedBy(t, nodes[1], "/whep/room", "", "n3", "n4") // by its address
		fixture.WantServedBy(t, nodes[1], "/whep/room?region=eu", "", "n1")
		fixture.WantServedBy(t, nodes[2], "/whip/room/second?region=us", "", "n1")
		fixture.WantServedBy(t, nodes[0], "/whip/new?region=us", "", "n3", "n4")
		fixture.WantServedBy(t, nodes[1], "/whep/room?region=a%20b", "", "n3", "n4")

		nodes[0].Drain(time.Minute)
		testwait.Eventually(t, "the room has moved", func() bool { return nodes[0].OwnerOf("room") != "n1" })
		if got := nodes[0].OwnerOf("room"); got != "n2" {
			t.Errorf("the room moved to %s, want the other node of its region", got)
		}
	})
}

// A redirect ends at its target, although that node's map disagrees. There, a locked room
// admits those whom its owner knows.
func TestRegionRedirectAndLock(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 2, fixture.InRegions("eu", "us"), fixture.WithKeys(t), withURLs, func(c *gateway.Config) {
			c.RegionMap = []string{"127.0.0.0/8=" + map[string]string{"n1": "us", "n2": "eu"}[c.Node]}
		})
		fixture.AwaitRegionLoads(t, nodes, "all-admin-key")
		owner, edge := nodes[0], nodes[1]
		owner.CreateRoom(t, "all-admin-key", `{"name":"room","wait":true}`)
		ann, bob := fixture.Mint(t, fixture.ClaimsWith("ann", "room", auth.Subscribe)), fixture.Mint(t, fixture.ClaimsWith("bob", "room", auth.Subscribe))
		fixture.WantServedBy(t, owner, "/whep/room?region=eu", ann, "n1")
		watch := fixture.Offer(t, webrtc.RTPTransceiverDirectionRecvonly)
		if resp := edge.DoJSON(t, "PATCH", "/v1/rooms/room", "all-admin-key", `{"locked":true}`); resp.StatusCode != http.StatusOK {
			t.Fatalf("got %d %s", resp.StatusCode, resp.Body)
		}
		testwait.Eventually(t, "the edge refuses a newcomer", func() bool {
			return edge.ProbeOffer(t, "/whep/room?region=us", bob) == "room-locked"
		})
		to := waitRedirect(t, owner, "/whep/room?resume=x", ann, watch)
		if to.Host != "n2.example" || to.Query().Get("resume") != "x" {
			t.Fatalf("redirected to %s, want n2 and the same query", to)
		}
		fixture.WantServedBy(t, edge, to.RequestURI(), "", "n2")
	})
}

func TestMovedViewerKeepsItsLayerAndRegion(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 3, fixture.InRegions("eu", "us", "us"))
		fixture.AwaitRegionLoads(t, nodes, "")
		gatewaytest.PublishLayers(t, nodes[0].LocalURL(), "room", fixture.Layers()...)
		fixture.AwaitRegionRoom(t, nodes)
		const best, smallest = 1, 2
		v := fixture.ViewLayers(t, nodes[1], "room")
		v.WaitFrames(best, 1)
		v.SelectLayer(nodes[1], `{"rid":"c"}`)
		v.WaitFrames(smallest, 1)

		events := nodes[1].Subscribe(t, fixture.PathOf(t, v.Session.Location())+"/events", `["reconnect"]`)
		stream := fixture.OpenStream(t, fixture.HTTP1.Client(t), nodes[1].LocalURL()+events)
		nodes[1].Drain(time.Minute)
		var move struct{ URL string }
		if err := json.Unmarshal([]byte(stream.Next(t).Data), &move); err != nil {
			t.Fatal(err)
		}
		to, err := url.Parse(move.URL)
		if err != nil {
			t.Fatal(err)
		}
		testwait.Eventually(t, "the owner knows of the drain", func() bool {
			var n struct{ State string }
			nodes[0].Get(t, "/v1/nodes/n2", &n)
			return n.State == "draining"
		})
		moved := fixture.ViewLayers(t, nodes[0], "room?"+to.RawQuery) // a load balancer may choose any node
		for moved.Layer < 0 {
			moved.Next()
		}
		if at := fixture.ServingNode(moved.Session.Location()); moved.Layer != smallest || at != "n3" {
			t.Errorf("the viewer starts with layer %d on %s, want %d on n3", moved.Layer, at, smallest)
		}
	})
}

func TestRegionSettings(t *testing.T) {
	t.Parallel()
	cfg := fixture.LoopbackConfig(t)
	cfg.Region, cfg.RegionMap = "eu west", []string{"10.0.0.0=eu"}
	err := cfg.Check()
	for _, want := range []string{`region: "eu west" is not the name`, `region-map: "10.0.0.0=eu" is not CIDR=REGION`} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
