//go:build e2e && long && linux

package cluster_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/fixture"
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

func (r *regionalRoom) relayed(n *gatewaytest.Member, metric, direction string) float64 {
	r.t.Helper()
	value, err := n.Metric(r.t.Context(), metric, `direction="`+direction+`"`)
	if err != nil {
		r.t.Fatal(err)
	}
	return value
}

// egress measures what the owner sends in kbit/s: by the kernel's count, and of that the
// relayed media.
func (r *regionalRoom) egress() (all, media float64) {
	r.t.Helper()
	harness.Pause(r.t, harness.SettleTime)
	mediaBefore := r.relayed(r.owner, "sluice_relay_bytes_total", "out")
	start, before := time.Now(), r.owner.BytesSent()
	harness.Pause(r.t, 10*time.Second)
	scale := 8 / time.Since(start).Seconds() / 1000
	all = float64(r.owner.BytesSent()-before) * scale
	media = (r.relayed(r.owner, "sluice_relay_bytes_total", "out") - mediaBefore) * scale
	r.t.Logf("regions: with %d viewers the owner sends %.0f kbit/s, of which %.0f are media over %.0f links",
		len(r.viewers.Seen), all, media, r.relayed(r.owner, "sluice_relay_links", "out"))
	return all, media
}

// wantAllFrames checks that no viewer has missed a frame, or paused for longer than limit,
// since just before a time.
func (r *regionalRoom) wantAllFrames(what string, since time.Time, limit time.Duration) {
	r.t.Helper()
	harness.Pause(r.t, 2*harness.SettleTime)
	w := harness.SummarizePlayback(r.t, since.Add(-harness.SettleTime/2), time.Now().Add(-harness.SettleTime), r.viewers)
	r.t.Logf("regions: %s: %v", what, w)
	if w.Missing > 0 || w.Frames == 0 || w.Pause > limit {
		r.t.Errorf("%s: want all frames, and no pause above %v", what, limit)
	}
}

// TestE2ERegions grows the audience of six nodes in three regions twentyfold. Each node
// has a network namespace, and the nodes outside the owner's region are 50 and 100 ms of
// round-trip time away from it.
func TestE2ERegions(t *testing.T) {
	regions := map[string]string{"n1": "eu", "n2": "eu", "n3": "us", "n4": "us", "n5": "ap", "n6": "ap"}
	c := startRegions(t, regions, "--relay", "always")
	for _, n := range c.Nodes[1:] {
		n.Link.Set(gatewaytest.Impairment{Delay: map[string]time.Duration{"us": 25, "ap": 50}[regions[n.Name]] * time.Millisecond})
	}
	r := startRegionalRoom(t, c, regions, c.Nodes[0])
	// Plain players cost least in this process, which also runs the emulated links.
	var players []*gatewaytest.PlainPlayer
	play := func(query string) {
		for _, name := range []string{"n2", "n3", "n5"} {
			p := c.PlayPlainly(c.Node(name).URL + "/whep/" + r.name + query)
			harness.AwaitFrames(t, &p.Seen)
			players, r.viewers.Seen = append(players, p), append(r.viewers.Seen, &p.Seen)
		}
	}
	play("")
	r.head("us", "")
	r.head("ap", "")
	fewAll, fewMedia := r.egress()

	// Two thirds of these viewers first reach a node of another region.
	local, added := 0, 0
	for region, count := range map[string]int{"eu": 9, "us": 24, "ap": 24} {
		before := r.sessionsIn(region)
		for range count / 3 {
			play("?region=" + region)
		}
		local, added = local+r.sessionsIn(region)-before, added+count
	}
	t.Logf("regions: %d of %d viewers (%.0f %%) are served in their own region", local, added, 100*float64(local)/float64(added))
	if local*100 < added*95 {
		t.Errorf("got %d of %d viewers in their own region, want 95 %%", local, added)
	}
	joined := time.Now()
	if all, media := r.egress(); all > 1.1*fewAll || media > 1.1*fewMedia {
		t.Errorf("the owner's egress grew from %.0f to %.0f kbit/s, and its media from %.0f to %.0f", fewAll, all, fewMedia, media)
	}
	if links := r.relayed(r.owner, "sluice_relay_links", "out"); links != 3 {
		t.Errorf("the owner has %.0f links, want one per region", links)
	}
	r.wantAllFrames("steady", joined.Add(harness.SettleTime), time.Second)

	for _, p := range players {
		p.Stop()
	}
	left, last := time.Now(), time.Now()
	for sent := 0.0; time.Since(last) < time.Second && time.Since(left) < 10*time.Second; harness.Pause(t, 50*time.Millisecond) {
		now := 0.0
		for _, n := range c.Nodes[1:] {
			now += r.relayed(n, "sluice_relay_packets_total", "in")
		}
		if now != sent {
			sent, last = now, time.Now()
		}
	}
	t.Logf("regions: the last packet is relayed %v after the last viewer left", last.Sub(left).Round(10*time.Millisecond))
	if last.Sub(left) > 3*time.Second {
		t.Error("want no packet after 3 s")
	}
}

// TestE2ERegionHeads drains, kills and cuts off the head of a region in turn. The viewers
// of its other nodes miss no frame.
func TestE2ERegionHeads(t *testing.T) {
	regions := map[string]string{"n1": "eu", "n2": "eu", "n3": "eu", "n4": "us", "n5": "us", "n6": "us"}
	c := startRegions(t, regions)
	c.Nodes[0].Link.Set(gatewaytest.Impairment{Delay: 40 * time.Millisecond})
	r := startRegionalRoom(t, c, regions, c.Nodes[0])
	us := c.Nodes[3:]
	r.play(us[0].URL, us[1].URL, us[2].URL)
	harness.Pause(t, harness.SettleTime)

	head, start := r.head("us", ""), time.Now()
	head.Stop(30 * time.Second)
	r.head("us", head.Name)
	r.wantAllFrames("the head drains", start, time.Second)
	if moved := r.clients[slices.Index(us, head)]; moved.Count(string(whep.Moved)) != 1 || r.sessionsIn("us") != 3 {
		t.Errorf("got the steps %v and %d sessions in the region, want one move and 3", moved.Steps(), r.sessionsIn("us"))
	}
	for _, fault := range []struct {
		name   string
		inject func(*gatewaytest.Member)
		limit  time.Duration
	}{{"the head is killed", (*gatewaytest.Member).Kill, 1500 * time.Millisecond}, {"the head is cut off", (*gatewaytest.Member).Cut, 5 * time.Second}} {
		head.Start()
		head.WaitReady(harness.JoinLimit)
		for _, p := range r.clients {
			p.Stop()
		}
		r.clients, r.viewers.Seen = nil, nil
		r.play(us[0].URL, us[1].URL, us[2].URL)
		harness.Pause(t, harness.SettleTime)
		head, start = r.head("us", ""), time.Now()
		i := slices.Index(us, head)
		r.viewers.Seen = slices.Delete(r.viewers.Seen, i, i+1)
		fault.inject(head)
		r.head("us", head.Name)
		r.wantAllFrames(fault.name, start, fault.limit)
	}
}

// TestE2ERegionsWithTheFirstRelease relays rooms from and to a node that knows no regions.
func TestE2ERegionsWithTheFirstRelease(t *testing.T) {
	regions := map[string]string{"n2": "eu", "n3": "us", "n4": "us"}
	current := gatewaytest.Build(t)
	c := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{
		Nodes: 1, Program: harness.BuildRelease(t, harness.FirstRelease), Flags: []string{"--relay", "always", "--relay-fanout", "1"}, NodeFlags: regionFlags(regions),
	})
	for range regions {
		n := c.Add()
		n.Program = current
		n.Start()
		n.WaitReady(harness.JoinLimit)
	}
	for _, owner := range c.Nodes[:2] {
		r := startRegionalRoom(t, c, regions, owner)
		for _, n := range c.Nodes {
			r.play(n.URL)
		}
		r.head("us", "")
		harness.Pause(t, harness.SettleTime)
		r.wantAllFrames(fmt.Sprint("the owner is ", owner.Name), time.Now(), time.Second)
		if got := r.sessionsIn("us"); got != 2 {
			t.Errorf("got %d sessions in the region us, want 2", got)
		}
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
	before, start := sent(), time.Now()
	fixture.LadderAwaitFrames(t, viewer.PacketViewer, 3*30)
	rate := (sent() - before) * 8 / 1000 / time.Since(start).Seconds()
	t.Logf("regions: %.0f kbit/s enter the region for a 60 kbit/s layer of a 600 kbit/s source", rate)
	if rate > 150 {
		t.Error("want only that layer")
	}
}
