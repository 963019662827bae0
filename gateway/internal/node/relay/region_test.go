package relay

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// settleTime is ample for a tree to repair itself, in virtual time.
const settleTime = 8 * time.Second

// world is a cluster under synctest in which the node "eu-1" publishes. A node's name
// begins with its region.
type world struct {
	*cluster
	t     *testing.T
	pulls map[string]*Pull
	owner string
}

func newWorld(t *testing.T, fanout int, names ...string) *world {
	t.Helper()
	w := &world{cluster: newPipeCluster(t), t: t, pulls: map[string]*Pull{}, owner: "eu-1"}
	for _, name := range append(names, w.owner) {
		w.add(name, fanout)
	}
	return w
}

// regionOf returns the part of a node's name before a hyphen, or "".
func regionOf(name string) string {
	if region, _, found := strings.Cut(name, "-"); found {
		return region
	}
	return ""
}

// broadcast publishes until the test ends.
func (w *world) broadcast(name string, rids ...string) *publisher {
	p := publish(w.t, w.at(w.owner), name, "session of "+name, rids...)
	p.step(true)
	w.t.Cleanup(p.run(10))
	time.Sleep(time.Second) // the layers are ranked
	return p
}

// join makes nodes pull the room at the same time.
func (w *world) join(names ...string) {
	for _, name := range names {
		w.pulls[name] = w.pull(name, w.owner)
	}
	for _, name := range names {
		ready(w.t, w.pulls[name])
		if len(w.pulls[name].State().Publications) == 0 {
			w.t.Fatalf("%s is ready without a publication", name)
		}
	}
}

func (w *world) kill(name string) {
	w.at(name).stop()
	delete(w.pulls, name)
}

// parents returns the parent of every edge, and fails unless each has exactly one.
func (w *world) parents() map[string]string {
	w.t.Helper()
	parents := map[string]string{}
	for name, p := range w.pulls {
		s := p.State()
		if len(s.Sources) != 1 || !s.Sources[0].Complete || s.Sources[0].Lost || len(s.Publications) == 0 {
			w.t.Fatalf("%s: got %+v, want one complete source", name, s)
		}
		parents[name] = s.Sources[0].Node
	}
	return parents
}

// head returns the node through which the room enters a region, and fails unless there
// is exactly one.
func (w *world) head(region string) string {
	w.t.Helper()
	parents := w.parents()
	heads := slices.DeleteFunc(slices.Collect(maps.Keys(parents)), func(name string) bool {
		return regionOf(name) != region || regionOf(parents[name]) == region
	})
	if len(heads) != 1 || parents[heads[0]] != w.owner {
		w.t.Fatalf("got the heads %v of %s, want one that the owner feeds; parents: %v", heads, region, parents)
	}
	return heads[0]
}

// rate returns the packets that a node receives per frame that p sends.
func (w *world) rate(name string, p *publisher) int {
	packets, frames := received(w.at(name)), p.sent()
	time.Sleep(200 * time.Millisecond)
	synctest.Wait()
	n := p.sent() - frames
	return int((received(w.at(name)) - packets + n/2) / n)
}

// viewers starts a viewer of the video on each node. The result checks that those on
// running nodes are still receiving and have missed nothing.
func (w *world) viewers(names ...string) (check func()) {
	all := map[string]*trackRecorder{}
	for _, name := range names {
		all[name] = watch(w.t, w.at(name), "main", "")
	}
	time.Sleep(100 * time.Millisecond)
	return func() {
		w.t.Helper()
		for name, v := range all {
			if w.pulls[name] == nil {
				continue
			}
			before := v.count()
			time.Sleep(100 * time.Millisecond)
			if v.count() == before {
				w.t.Errorf("the viewer on %s receives nothing", name)
			}
			v.wantGapless(w.t, name)
		}
	}
}

func TestOneLinkPerRegion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		edges := []string{"us-1", "us-2", "us-3"}
		w := newWorld(t, 0, edges...)
		w.broadcast("main")
		w.join(edges...)
		check := w.viewers(edges...)
		for range 2 {
			w.kill(w.head("us"))
			time.Sleep(time.Second)
			w.head("us")
			if links := w.at(w.owner).Stats().Links; links != 1 {
				t.Errorf("the owner has %d links, want 1", links)
			}
			check()
		}
	})
}

func TestHeadsDoNotCountAgainstFanout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		edges := []string{"us-1", "ap-1", "eu-2", "sa-1", "eu-3", "us-2", "us-3", "unlabelled"}
		w := newWorld(t, 1, edges...)
		w.broadcast("main")
		for _, name := range edges {
			w.join(name)
		}
		want := map[string]string{
			"us-1": "eu-1", "ap-1": "eu-1", "sa-1": "eu-1", "eu-2": "eu-1", "eu-3": "eu-2", "us-2": "us-1", "us-3": "us-2", "unlabelled": "eu-3",
		}
		if got := w.parents(); !maps.Equal(got, want) {
			t.Errorf("got the parents %v, want %v", got, want)
		}
	})
}

func TestDrainingHeadIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		edges := []string{"us-1", "us-2", "us-3"}
		w := newWorld(t, 0, edges...)
		w.broadcast("main")
		w.join(edges...)
		check, old := w.viewers(edges...), w.head("us")
		w.at(old).Drain(true)
		if w.at(old).Dependents() != 2 {
			t.Errorf("got %d dependents, want 2", w.at(old).Dependents())
		}
		time.Sleep(4 * time.Second)
		if head, n := w.head("us"), w.at(old).Stats().Links; head == old || n > 0 || w.at(old).Dependents() > 0 {
			t.Errorf("%s is the head, and the draining %s has %d links", head, old, n)
		}
		check()
	})
}

// The room moves to a node behind another region's head, while its publisher stays.
func TestRoomMovesToAnotherRegion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		edges := []string{"us-1", "us-2", "us-3", "eu-2", "ap-1", "ap-2"}
		w := newWorld(t, 0, edges...)
		w.broadcast("main")
		for _, name := range edges {
			w.join(name)
		}
		check, next := w.viewers("us-3", "eu-2", "ap-2"), w.pulls["us-2"]
		next.Eager(true)
		next.Continuous(true)
		ready(t, next)
		next.Eager(false)
		w.pulls["eu-1"] = w.pull("eu-1", "us-2")
		for _, p := range w.pulls {
			if p != next {
				p.From("us-2")
			}
		}
		time.Sleep(3 * time.Second)
		check()
		for _, name := range edges {
			ready(t, w.pulls[name])
		}
	})
}

// cutConn discards what it is given to write while cut is set.
type cutConn struct {
	net.Conn
	cut *atomic.Bool
}

func (c cutConn) Write(b []byte) (int, error) {
	if c.cut.Load() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

// A node that cannot reach its region's head gets a link of its own until it can.
func TestUnreachableHead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 0, "us-1", "us-2")
		var cut atomic.Bool
		w.at("us-1").wrap = func(c net.Conn) net.Conn { return cutConn{c, &cut} }
		w.broadcast("main")
		w.join("us-1")
		cut.Store(true)
		w.join("us-2")
		check := w.viewers("us-2")
		time.Sleep(settleTime)
		ready(t, w.pulls["us-2"])
		if parent := w.parents()["us-2"]; parent != w.owner {
			t.Errorf("got the parent %s, want the owner", parent)
		}
		cut.Store(false)
		time.Sleep(settleTime)
		w.head("us")
		check()
	})
}

// A head that stops pulling a room must not leave its children waiting for media.
func TestHeadLeavesTheRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 0, "us-1", "us-2")
		w.broadcast("main")
		w.join("us-1")
		w.join("us-2")
		check := w.viewers("us-2")
		w.pulls["us-1"].Close()
		delete(w.pulls, "us-1")
		time.Sleep(time.Second)
		w.head("us")
		check()
	})
}

// feedTrack reads a track of a node until stop is called.
func feedTrack(t *testing.T, n *node, publication, kind, rid string) (stop func()) {
	t.Helper()
	stop = sync.OnceFunc(trackOf(t, n, publication, kind, rid).Feed(&trackRecorder{got: map[uint64]string{}}, 0))
	t.Cleanup(stop)
	time.Sleep(100 * time.Millisecond)
	return stop
}

func offerOf(t *testing.T, n *node, publication string) sfu.Offer {
	t.Helper()
	f, err := n.rooms.Follow("room")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for _, o := range f.Offers() {
		if o.Publication == publication {
			return o
		}
	}
	t.Fatalf("%s has no publication %s", n.name, publication)
	return sfu.Offer{}
}

func trackOf(t *testing.T, n *node, publication, kind, rid string) *sfu.Track {
	t.Helper()
	for _, tr := range offerOf(t, n, publication).Tracks {
		if d := tr.Offer(); d.Kind == kind && d.Layer.RID == rid {
			return tr
		}
	}
	t.Fatalf("%s has no %s track %q", n.name, kind, rid)
	return nil
}

// A frame is one packet of audio and three of each layer.
func TestOnlyWatchedTracksEnterARegion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		edges := []string{"us-1", "us-2", "us-3"}
		w := newWorld(t, 1, edges...)
		p := w.broadcast("main", "low", "high")
		w.broadcast("other")
		for _, name := range edges { // a chain
			w.join(name)
		}
		want := func(what string, packets int) {
			t.Helper()
			if got := w.rate("us-1", p); got != packets {
				t.Errorf("%s: got %d packets per frame, want %d", what, got, packets)
			}
		}
		want("no viewer", 0)
		if received(w.at("us-1")) > 0 {
			t.Errorf("got %d packets before the first viewer", received(w.at("us-1")))
		}
		last := w.at("us-3")
		stops := []func(){feedTrack(t, last, "main", "audio", ""), feedTrack(t, last, "main", "video", "low"), feedTrack(t, w.at("us-2"), "main", "video", "low")}
		want("two viewers of one layer", 4)
		stopHigh := feedTrack(t, last, "main", "video", "high")
		want("both layers", 7)
		stopHigh()
		time.Sleep(2700 * time.Millisecond)
		want("3 s after the last viewer of a layer", 4)
		for _, stop := range stops {
			stop()
		}
		time.Sleep(2700 * time.Millisecond)
		want("3 s after the last viewer", 0)
		w.pulls["us-3"].Continuous(true)
		time.Sleep(100 * time.Millisecond)
		want("both publications' audio, and the video without layers", 5)
	})
}

func TestPrepareReplacesAnOutdatedKeyframe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 0, "us-1", "us-2")
		w.broadcast("main")
		w.join("us-1")
		w.join("us-2")
		feedTrack(t, w.at("us-2"), "main", "video", "")()
		time.Sleep(5 * time.Second)
		began := time.Now()
		w.pulls["us-2"].Prepare(t.Context(), "")
		if took := time.Since(began); took >= resumeTimeout {
			t.Errorf("Prepare took %v", took)
		}
		synctest.Wait()
		here, there := watch(t, w.at("us-2"), "main", ""), watch(t, w.at(w.owner), "main", "")
		if here.count() == 0 || !maps.Equal(here.got, there.got) {
			t.Errorf("a new viewer gets %d packets, want the owner's %d", here.count(), there.count())
		}
	})
}

func TestEdgesFollowTheOwnerToTheBackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 0, "us-1", "us-2")
		for _, n := range w.nodes {
			if err := n.rooms.Put("room", sfu.Settings{Backup: "spare", ProgramAudio: "voice"}); err != nil {
				t.Fatal(err)
			}
		}
		primary := publish(t, w.at(w.owner), "main", "s1")
		primary.step(true)
		stop := primary.run(10)
		spare := w.broadcast("spare")
		w.broadcast("voice")
		w.join("us-1")
		w.join("us-2")
		if got := w.rate("us-2", spare); got != 0 {
			t.Errorf("got %d packets per frame without a viewer, want 0", got)
		}
		s, err := w.at("us-2").rooms.Subscribe("room", "", sfu.SubscriptionConfig{})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		wantProgram := func(after time.Duration, want string) {
			t.Helper()
			time.Sleep(after)
			if info, err := w.at("us-2").rooms.Info("room"); err != nil || info.Program != want || info.ProgramAudio != "voice" {
				t.Errorf("got the program %q with the audio of %q (%v), want %s and voice", info.Program, info.ProgramAudio, err, want)
			}
		}
		wantProgram(5*time.Second, "main") // although none of its media arrives there
		if got := w.rate("us-2", spare); got != 4 {
			t.Errorf("got %d packets per frame, want the backup's 4", got)
		}
		w.pulls["us-2"].Prepare(t.Context(), "")
		if got := w.rate("us-2", spare); got != 8 {
			t.Errorf("got %d packets per frame, want also the program's video and audio: 8", got)
		}
		stop()
		wantProgram(1100*time.Millisecond, "spare")
		defer primary.run(10)()
		wantProgram(9*time.Second, "spare")
		wantProgram(2*time.Second, "main")
	})
}

// Whatever joins, dies, drains and takes over the room, the nodes end up in a tree that
// enters each region once, respects the fan-out, and has no draining node as a parent.
func TestTreeProperties(t *testing.T) {
	for seed := range testwait.Size(4, 200) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { testTreeProperties(t, rand.New(rand.NewPCG(uint64(seed), 0))) })
		})
	}
}

func testTreeProperties(t *testing.T, random *rand.Rand) {
	t.Helper()
	const fanout = 2
	var waiting []string
	for i := range 12 {
		waiting = append(waiting, fmt.Sprint([]string{"eu", "us", "ap"}[i%3], "-", i+2))
	}
	random.Shuffle(len(waiting), func(i, j int) { waiting[i], waiting[j] = waiting[j], waiting[i] })
	w := newWorld(t, fanout, append(waiting, "eu-0", "us-0")...)
	publish(t, w.at(w.owner), "main", "s1").step(true)
	draining, limit := map[string]bool{}, fanout
	for range 8 {
		edges := slices.Sorted(maps.Keys(w.pulls))
		action := random.IntN(6)
		if len(edges) > 0 && action >= 3 {
			limit = 2 * fanout // a node may stay with its standby, or below its former child
		}
		switch {
		case len(edges) == 0 || action < 3:
			n := min(len(waiting), 1+random.IntN(4))
			w.join(waiting[:n]...)
			waiting = waiting[n:]
		case action == 3:
			w.kill(edges[random.IntN(len(edges))])
		case action == 4:
			name := edges[random.IntN(len(edges))]
			draining[name] = true
			w.at(name).Drain(true)
		case w.owner == "eu-1":
			w.kill(w.owner)
			w.owner = []string{"eu-0", "us-0"}[random.IntN(2)]
			publish(t, w.at(w.owner), "main", "s2").step(true)
			for _, name := range edges {
				w.pulls[name].From(w.owner)
			}
		}
		time.Sleep(settleTime)
		parents, children := w.parents(), map[string]int{}
		for name, parent := range parents {
			region := regionOf(name)
			switch {
			case region != regionOf(w.owner):
				w.head(region)
			case regionOf(parent) != region:
				t.Fatalf("%s is fed from another region: %v", name, parents)
			}
			if regionOf(parent) == region && !draining[name] {
				children[parent]++
			}
			if children[parent] > limit || draining[parent] && !draining[name] {
				t.Fatalf("%s must not feed %s: %v, draining: %v", parent, name, parents, draining)
			}
		}
		if n := w.at(w.owner).Feeds("room"); n != len(parents) {
			t.Fatalf("the owner feeds %d nodes, want %d: %v", n, len(parents), parents)
		}
	}
}
