//go:build e2e && long && linux

package cluster_test

import (
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/realtime"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/whep"
)

// regionalRoom is a broadcast in a cluster with regions.
type regionalRoom struct {
	t       *testing.T
	c       *gatewaytest.Cluster
	regions map[string]string // by node
	owner   *gatewaytest.Member
	name    string
	viewers harness.Audience
	clients []*gatewaytest.OwnClient
}

func regionFlags(regions map[string]string) func(string) []string {
	return func(node string) []string {
		if regions[node] == "" {
			return nil
		}
		return []string{"--region", regions[node]}
	}
}

// startRegions runs one node per entry of regions, each in a network namespace.
func startRegions(t *testing.T, regions map[string]string, flags ...string) *gatewaytest.Cluster {
	t.Helper()
	c := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{Nodes: 3, Lab: true, Flags: flags, NodeFlags: regionFlags(regions)})
	for len(c.Nodes) < len(regions) {
		n := c.Add()
		n.Start()
		n.WaitReady(harness.JoinLimit)
	}
	return c
}

func startRegionalRoom(t *testing.T, c *gatewaytest.Cluster, regions map[string]string, owner *gatewaytest.Member) *regionalRoom {
	t.Helper()
	r := &regionalRoom{t: t, c: c, regions: regions, owner: owner, name: harness.ClaimRoomOn(t, c, owner, "from-"+owner.Name)}
	r.viewers.Studio = gatewaytest.StartStudio(t, nil)
	c.Publish(owner.URL+"/whip/"+r.name, r.viewers.Studio)
	return r
}

// play adds a viewer through each base URL at the same time.
func (r *regionalRoom) play(bases ...string) {
	r.t.Helper()
	for _, base := range bases {
		p := r.c.Play(base + "/whep/" + r.name)
		r.clients, r.viewers.Seen = append(r.clients, p), append(r.viewers.Seen, &p.Seen)
	}
	for _, seen := range r.viewers.Seen {
		harness.AwaitFrames(r.t, seen)
	}
	harness.AwaitFlow(r.t, r.viewers)
}

func (r *regionalRoom) get(path string, to any) {
	r.t.Helper()
	status, body, err := r.c.Ask(r.t.Context(), http.MethodGet, r.owner.URL+"/v1/rooms/"+r.name+path, "")
	if err != nil || status != http.StatusOK || json.Unmarshal(body, to) != nil {
		r.t.Fatalf("%s: got %d %s, %v", path, status, body, err)
	}
}

// sessionsIn returns the number of the room's sessions in a region.
func (r *regionalRoom) sessionsIn(region string) (n int) {
	var list struct{ Items []struct{ Node string } }
	r.get("/sessions?limit=1000", &list)
	for _, s := range list.Items {
		if r.regions[s.Node] == region {
			n++
		}
	}
	return n
}

// head waits until the room enters a region over exactly one link, to a node other than
// except, and returns that node.
func (r *regionalRoom) head(region, except string) *gatewaytest.Member {
	r.t.Helper()
	var heads []string
	testwait.Eventually(r.t, "one link enters "+region, func() bool {
		var placed struct {
			Edges []struct {
				Node string
				From []string
			}
		}
		r.get("/placement", &placed)
		heads = nil
		for _, e := range placed.Edges {
			for _, from := range e.From {
				if r.regions[e.Node] == region && r.regions[from] != region {
					heads = append(heads, e.Node)
				}
			}
		}
		return len(heads) == 1 && heads[0] != except
	})
	return r.c.Node(heads[0])
}

// TestE2ERegionHeads drains, kills and cuts off the head of a region in turn. The viewers
// of its other nodes miss no frame.
func TestE2ERegionHeads(t *testing.T) {
	regions := map[string]string{"n1": "eu", "n2": "eu", "n3": "eu", "n4": "us", "n5": "us", "n6": "us"}
	c := startRegions(t, regions, drainFlags...)
	c.Nodes[0].Link.Set(gatewaytest.Impairment{Delay: 40 * time.Millisecond})
	r := startRegionalRoom(t, c, regions, c.Nodes[0])
	us := c.Nodes[3:]
	r.play(us[0].URL, us[1].URL, us[2].URL)
	machine := realtime.Watch(t)

	head, start := r.head("us", ""), time.Now()
	head.Stop(stopGuard)
	r.head("us", head.Name)
	wantAllFrames(t, machine, "the head drains", harness.AwaitPlayback(t, start, r.viewers))
	if moved := r.clients[slices.Index(us, head)]; moved.Count(string(whep.Moved)) != 1 || r.sessionsIn("us") != 3 {
		machine.Errorf("got the steps %v and %d sessions in the region, want one move and 3", moved.Steps(), r.sessionsIn("us"))
	}
	for _, fault := range []struct {
		name   string
		inject func(*gatewaytest.Member)
	}{{"the head is killed", (*gatewaytest.Member).Kill}, {"the head is cut off", (*gatewaytest.Member).Cut}} {
		head.Start()
		head.WaitReady(harness.JoinLimit)
		for _, p := range r.clients {
			p.Stop()
		}
		r.clients, r.viewers.Seen = nil, nil
		r.play(us[0].URL, us[1].URL, us[2].URL)
		head, start = r.head("us", ""), time.Now()
		i := slices.Index(us, head)
		r.viewers.Seen = slices.Delete(r.viewers.Seen, i, i+1)
		fault.inject(head)
		r.head("us", head.Name)
		wantAllFrames(t, machine, fault.name, harness.AwaitPlayback(t, start, r.viewers))
	}
}

// A viewer behind its region's head lacks the source's codec. It starts the owner's
// transcoder, and only the layer that it selects enters the region.
func TestE2ERegionTranscode(t *testing.T) {
	nodes := fixture.StartNodes(t, 3, fixture.InRegions("eu", "us", "us"), func(c *gateway.Config) {
		c.FFmpeg, c.TranscodeSlots, c.TranscodeLadder = gatewaytest.FFmpegs(t)[0], 2, []string{"90:60k"}
	})
	fixture.AwaitRegionLoads(t, nodes, "")
	owner, leaf := nodes[0], nodes[2]
	room := fixture.NewLadderRoom(t, owner.Client, owner.LocalURL(), "room", "")
	sender, _ := harness.LadderSender(t, "320x180", "600k", "1", "")
	gatewaytest.PublishClips(t, room.WHIP(), gatewaytest.Way{}, sender)
	fixture.AwaitRegionRoom(t, nodes)
	room.Await("idle", "")
	fixture.WantServedBy(t, nodes[1], "/whep/room", "", "n2") // makes it the head, and never connects
	viewer := fixture.ViewLayers(t, leaf, "room")
	fixture.LadderAwaitFrames(t, viewer.PacketViewer, 30)
	if got := room.Await("running", "").Transcode.Node; got != "n1" {
		t.Errorf("got the job on %s, want it on the owner", got)
	}
	viewer.SelectLayer(leaf, `{"rid":"v90"}`)
	fixture.LadderAwaitFrames(t, viewer.PacketViewer, 5*30)
	sent := func() float64 {
		_, rest, _ := strings.Cut(string(harness.Request(t, http.StatusOK, "GET", owner.AdminURL()+"/metrics", "")), `sluice_relay_bytes_total{direction="out"} `)
		bytes, err := strconv.ParseFloat(strings.Fields(rest)[0], 64)
		if err != nil {
			t.Fatal(err)
		}
		return bytes
	}
	first, before := sender.Sent(), sent()
	fixture.LadderAwaitFrames(t, viewer.PacketViewer, 3*30)
	testwait.Eventually(t, "the source has sent 3 s of video", func() bool { return sender.Sent() >= first+3*30 })
	kilobits := (sent() - before) * 8 / 1000
	rate := kilobits / (float64(sender.Sent()-first) / 30) // per second of the source's video
	t.Logf("regions: %.0f kbit/s enter the region for a 60 kbit/s layer of a 600 kbit/s source", rate)
	if rate > 150 {
		t.Error("want only that layer")
	}
}
