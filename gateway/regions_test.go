package gateway_test

import (
	"encoding/json"
	"fmt"
	"log/slog"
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
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// inRegions puts the nodes n1, n2 and so on into the given regions.
func inRegions(regions ...string) func(*gateway.Config) {
	return func(c *gateway.Config) { c.Region = regions[c.Node[1]-'1'] }
}

// awaitRegionLoads waits until every node knows the load of all, and which are busy.
func awaitRegionLoads(t *testing.T, nodes []node, token string, busy ...string) {
	t.Helper()
	type item struct {
		ID, Region string
		Heard      bool
		Load       float64
	}
	for _, n := range nodes {
		testwait.Eventually(t, "the loads are known", func() bool {
			items := decode[struct{ Items []item }](t, n.doJSON(t, "GET", "/v1/nodes", token, "")).Items
			return len(items) == len(nodes) && !slices.ContainsFunc(items, func(i item) bool {
				return !i.Heard || i.Region == "" || i.Load < 0.9 && slices.Contains(busy, i.ID)
			})
		})
	}
}

// servingNode returns the node of a session, given its URL or path.
func servingNode(session string) string {
	_, id, _ := strings.Cut(session, "/s/")
	name, _, _ := strings.Cut(id, ".")
	return name
}

// wantServedBy posts an offer and checks which node opens the session.
func wantServedBy(t *testing.T, n node, path, token string, want ...string) {
	t.Helper()
	direction := webrtc.RTPTransceiverDirectionRecvonly
	if strings.HasPrefix(path, "/whip") {
		direction = webrtc.RTPTransceiverDirectionSendonly
	}
	if session, _ := n.post(t, path, token, offer(t, direction)); !slices.Contains(want, servingNode(session)) {
		t.Errorf("%s at %s: served by %s, want %v", path, n.Name(), servingNode(session), want)
	}
}

// awaitRegionRoom waits until the room "room" is live on the first node, and all know that.
func awaitRegionRoom(t *testing.T, nodes []node) {
	t.Helper()
	for _, n := range nodes {
		testwait.Eventually(t, "the room is live", func() bool { return nodes[0].isLive("room") && n.OwnerOf("room") == "n1" })
	}
}

func TestViewersAreServedInTheirRegion(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := startNodes(t, 4, inRegions("eu", "eu", "us", "us"), func(c *gateway.Config) {
			if c.Node == "n2" {
				c.RegionMap = []string{"127.0.0.0/8=us"}
			}
		})
		awaitRegionLoads(t, nodes, "")
		vp8 := codecNamed(t, "VP8")
		gatewaytest.Publish(t, nodes[0].URL(), "room", 30, vp8)
		awaitRegionRoom(t, nodes)
		for _, n := range nodes[2:] {
			v, last := gatewaytest.View(t, n.URL(), "room", vp8), -1
			if followFrames(t, v, &last, 1); servingNode(v.Session.Location()) != n.Name() {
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
			nodes[1].get(t, "/v1/rooms/room/placement", &placed)
			return slices.Contains([]string{"{eu [{n3 us [n1]} {n4 us [n3]}]}", "{eu [{n3 us [n4]} {n4 us [n1]}]}"}, fmt.Sprint(placed))
		})
		var cluster struct{ Regions map[string][]string }
		if nodes[3].get(t, "/v1/cluster", &cluster); fmt.Sprint(cluster.Regions) != "map[eu:[n1 n2] us:[n3 n4]]" {
			t.Errorf("got the regions %v", cluster.Regions)
		}

		wantServedBy(t, nodes[0], "/whep/room?region=us", "", "n3", "n4")
		wantServedBy(t, nodes[2], "/whep/room?region=eu", "", "n1")
		wantServedBy(t, nodes[2], "/whep/room?region=mars", "", "n3")
		wantServedBy(t, nodes[1], "/whep/room", "", "n3", "n4") // by its address
		wantServedBy(t, nodes[1], "/whep/room?region=eu", "", "n1")
		wantServedBy(t, nodes[2], "/whip/room/second?region=us", "", "n1")
		wantServedBy(t, nodes[0], "/whip/new?region=us", "", "n3", "n4")
		wantServedBy(t, nodes[1], "/whep/room?region=a%20b", "", "n3", "n4")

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
		nodes := startNodes(t, 2, inRegions("eu", "us"), withKeys(t), withURLs, func(c *gateway.Config) {
			c.RegionMap = []string{"127.0.0.0/8=" + map[string]string{"n1": "us", "n2": "eu"}[c.Node]}
		})
		awaitRegionLoads(t, nodes, "all-admin-key")
		owner, edge := nodes[0], nodes[1]
		owner.createRoom(t, "all-admin-key", `{"name":"room","wait":true}`)
		ann, bob := mint(t, claimsWith("ann", "room", auth.Subscribe)), mint(t, claimsWith("bob", "room", auth.Subscribe))
		wantServedBy(t, owner, "/whep/room?region=eu", ann, "n1")
		watch := offer(t, webrtc.RTPTransceiverDirectionRecvonly)
		if resp := edge.doJSON(t, "PATCH", "/v1/rooms/room", "all-admin-key", `{"locked":true}`); resp.StatusCode != http.StatusOK {
			t.Fatalf("got %d %s", resp.StatusCode, resp.Body)
		}
		testwait.Eventually(t, "the edge refuses a newcomer", func() bool {
			return edge.probeOffer(t, "/whep/room?region=us", bob) == "room-locked"
		})
		to := waitRedirect(t, owner, "/whep/room?resume=x", ann, watch)
		if to.Host != "n2.example" || to.Query().Get("resume") != "x" {
			t.Fatalf("redirected to %s, want n2 and the same query", to)
		}
		wantServedBy(t, edge, to.RequestURI(), "", "n2")
	})
}

func TestOverflowPrefersTheRegion(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		var nodes []node
		var loads []*fakeLoad
		for i := range 3 {
			n, load := startWithFakeLoad(t, slog.New(slog.DiscardHandler), func(c *gateway.Config) {
				c.Node, c.Cluster, c.DrainDeadline = fmt.Sprint("n", i+1), "127.0.0.1:0", 300*time.Millisecond
				if c.BootstrapExpect = 1; i > 0 {
					c.BootstrapExpect, c.Join = 0, []string{nodes[0].ClusterAddress()}
				}
			}, inRegions("eu", "us", "us"))
			n.WaitReady(t)
			nodes, loads = append(nodes, n), append(loads, load)
		}
		nodes[0].createRoom(t, "", `{"name":"room","wait":true}`)
		wantServedBy(t, nodes[0], "/whep/room", "", "n1")

		loads[1].busy.Store(95)
		awaitRegionLoads(t, nodes, "", "n2")
		watch, publish := offer(t, webrtc.RTPTransceiverDirectionRecvonly), offer(t, webrtc.RTPTransceiverDirectionSendonly)
		atN3 := func(n node, path, sdp string) bool {
			return servingNode(n.do(t, "POST", path, []string{"Content-Type", "application/sdp"}, sdp).Header.Get("Location")) == "n3"
		}
		// A stall of the machine can make n3 refuse for a moment, so the count starts again.
		rounds, inARow := 0, 0
		testwait.Eventually(t, "n3 serves nine offers in a row", func() bool {
			rounds++
			if inARow++; !atN3(nodes[1], "/whep/room", watch) || !atN3(nodes[0], "/whep/room?region=us", watch) || !atN3(nodes[1], fmt.Sprint("/whip/new", rounds), publish) {
				inARow = 0
			}
			return inARow == 3
		})
		loads[2].busy.Store(95)
		for _, n := range nodes[:2] {
			testwait.Eventually(t, "a full region overflows into another", func() bool {
				resp := n.do(t, "POST", "/whep/room?region=us", []string{"Content-Type", "application/sdp"}, watch)
				return servingNode(resp.Header.Get("Location")) == "n1"
			})
		}
	})
}

func TestMovedViewerKeepsItsLayerAndRegion(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := startNodes(t, 3, inRegions("eu", "us", "us"))
		awaitRegionLoads(t, nodes, "")
		gatewaytest.PublishLayers(t, nodes[0].LocalURL(), "room", testLayers()...)
		awaitRegionRoom(t, nodes)
		const best, smallest = 1, 2
		v := viewLayers(t, nodes[1], "room")
		v.waitFrames(best, 1)
		v.selectLayer(nodes[1], `{"rid":"c"}`)
		v.waitFrames(smallest, 1)

		events := nodes[1].subscribe(t, pathOf(t, v.Session.Location())+"/events", `["reconnect"]`)
		stream := openStream(t, http1.client(t), nodes[1].LocalURL()+events)
		nodes[1].Drain(time.Minute)
		var move struct{ URL string }
		if err := json.Unmarshal([]byte(stream.next(t).data), &move); err != nil {
			t.Fatal(err)
		}
		to, err := url.Parse(move.URL)
		if err != nil {
			t.Fatal(err)
		}
		testwait.Eventually(t, "the owner knows of the drain", func() bool {
			var n struct{ State string }
			nodes[0].get(t, "/v1/nodes/n2", &n)
			return n.State == "draining"
		})
		moved := viewLayers(t, nodes[0], "room?"+to.RawQuery) // a load balancer may choose any node
		for moved.layer < 0 {
			moved.next()
		}
		if at := servingNode(moved.Session.Location()); moved.layer != smallest || at != "n3" {
			t.Errorf("the viewer starts with layer %d on %s, want %d on n3", moved.layer, at, smallest)
		}
	})
}

func TestRegionSettings(t *testing.T) {
	t.Parallel()
	cfg := loopbackConfig(t)
	cfg.Region, cfg.RegionMap = "eu west", []string{"10.0.0.0=eu"}
	err := cfg.Check()
	for _, want := range []string{`region: "eu west" is not the name`, `region-map: "10.0.0.0=eu" is not CIDR=REGION`} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
