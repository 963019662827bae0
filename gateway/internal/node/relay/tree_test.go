package relay

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// With a fan-out of two, the owner feeds two nodes and redirects four edges to them.
// Each link carries the room once, regardless of the number of viewers.
func TestTree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newPipeTree(t, 2, "owner", "m1", "m2", "e1", "e2", "e3", "e4")
		p := publish(t, c.at("owner"), "main", "s1")
		p.step(true)
		pulls := make(map[string]*Pull)
		for _, name := range []string{"m1", "m2", "e1", "e2", "e3", "e4"} {
			pulls[name] = c.pull(name, "owner")
			ready(t, pulls[name])
		}
		for name, want := range map[string]string{"m1": "owner", "m2": "owner", "e1": "m1", "e2": "m2", "e3": "m1", "e4": "m2"} {
			if got := pulls[name].State().Sources[0].Node; got != want {
				t.Errorf("%s gets the room from %s, want %s", name, got, want)
			}
		}
		testwait.Eventually(t, "the owner counts all nodes", func() bool { return c.at("owner").Feeds("room") == 6 })

		sent := func(frames int) (packets uint64) {
			before := received(c.at("m1")) + received(c.at("m2")) // the owner counts only after its write
			for range frames {
				p.step(false)
			}
			testwait.Eventually(t, "the owner has sent all packets", func() bool {
				return c.at("owner").Stats().Sent.Packets >= before+uint64(frames*8)
			})
			after := c.at("owner").Stats().Sent.Packets
			testwait.Eventually(t, "they have arrived", func() bool { return received(c.at("m1"))+received(c.at("m2")) == after })
			return after - before
		}
		few := sent(50)
		var watchers []*trackRecorder
		for i := range 20 {
			watchers = append(watchers, watch(t, c.at(fmt.Sprintf("e%d", 1+i%4)), "main", ""))
		}
		if many := sent(50); many != few || many != 50*8 {
			t.Errorf("the owner sent %d packets, %d with twenty viewers more, want 400 each time", few, many)
		}
		for i, w := range watchers {
			testwait.Eventually(t, "all packets arrive", func() bool { return w.count() == 3*101 })
			w.wantGapless(t, fmt.Sprint("viewer ", i))
		}
	})
}

// When an edge's parent dies, the edge switches to its standby, and then to the parent
// that the owner assigns.
func TestStandby(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newPipeTree(t, 2, "owner", "m1", "m2", "e1")
		p := publish(t, c.at("owner"), "main", "s1")
		p.step(true)
		defer p.run(40)()
		for _, name := range []string{"m1", "m2"} {
			ready(t, c.pull(name, "owner"))
		}
		pull := c.pull("e1", "owner")
		ready(t, pull)
		if s := pull.State().Sources[0]; s.Node != "m1" || s.Standby != "m2" {
			t.Fatalf("at %s with standby %s, want m1 and m2", s.Node, s.Standby)
		}
		w := watch(t, c.at("e1"), "main", "")
		c.at("m1").stop()
		testwait.Eventually(t, "the edge pulls from the owner", func() bool {
			s := pull.State().Sources
			return len(s) == 1 && s[0].Node == "owner" && s[0].Complete
		})
		n := w.count()
		testwait.Eventually(t, "more video arrives", func() bool { return w.count() > n+20 })
		w.wantGapless(t, "the edge's viewer")
	})
}

// subscribe adds a viewer to a node's room.
func subscribe(t *testing.T, n *node) *sfu.Subscription {
	t.Helper()
	s, err := n.rooms.Subscribe("room", "main", sfu.SubscriptionConfig{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

// remoteViewers returns how many viewers a node counts on other nodes.
func remoteViewers(t *testing.T, n *node) int {
	t.Helper()
	info, err := n.rooms.Info("room")
	if err != nil {
		t.Fatal(err)
	}
	return info.Beyond
}

// A node at its fan-out limit still admits its own source. A redirect would form a
// cycle of three nodes, in which viewers cannot be counted.
func TestSourceIsAlwaysAdmitted(t *testing.T) {
	c := newCluster(t, 1, "a", "b", "c")
	publish(t, c.at("a"), "main", "s1").step(true)
	ready(t, c.pull("b", "a"))
	ready(t, c.pull("c", "b"))
	back := c.pull("a", "b")
	ready(t, back)
	if s := back.State().Sources; len(s) != 1 || s[0].Node != "b" {
		t.Errorf("sources %+v, want b", s)
	}
}

// The remote viewer count comes from the current source, even if it is zero.
func TestViewersOfAnOldSourceAreForgotten(t *testing.T) {
	c := newCluster(t, 0, "a", "b", "c")
	publish(t, c.at("a"), "main", "s1").step(true)
	s := subscribe(t, c.at("a"))
	pull := c.pull("c", "a")
	ready(t, pull)
	testwait.Eventually(t, "the viewer is counted", func() bool { return remoteViewers(t, c.at("c")) == 1 })
	publish(t, c.at("b"), "main", "s2").step(true)
	pull.From("b")
	ready(t, pull)
	testwait.Eventually(t, "the viewer is no longer counted", func() bool { return remoteViewers(t, c.at("c")) == 0 })
	if s.Viewers() != 1 {
		t.Errorf("%d viewers at a, want 1", s.Viewers())
	}
}

func TestKeyframeRequestsAreMerged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newPipeCluster(t, "a", "b", "c", "d")
		p := publish(t, c.at("a"), "main", "s1")
		p.step(true)
		ready(t, c.pull("b", "a"))
		ready(t, c.pull("c", "b"))
		ready(t, c.pull("d", "b"))
		takeRequests := func() (n int) {
			for len(p.tracks[1].keyframeRequests) > 0 {
				<-p.tracks[1].keyframeRequests
				n++
			}
			return n
		}
		for range 20 { // new viewers get the cached keyframe
			watch(t, c.at("c"), "main", "")
		}
		if n := takeRequests(); n > 0 {
			t.Errorf("got %d keyframe requests despite a cached keyframe, want 0", n)
		}
		start := time.Now()
		for time.Since(start) < 1200*time.Millisecond {
			for _, name := range []string{"a", "c", "d"} {
				videoOf(t, c.at(name)).RequestKeyframe()
			}
			time.Sleep(10 * time.Millisecond)
		}
		if n := takeRequests(); n < 1 || n > 3 {
			t.Errorf("got %d keyframe requests in 1.2 s, want 1 to 3", n)
		}
	})
}

func videoOf(t *testing.T, n *node) *sfu.Track {
	t.Helper()
	f, err := n.rooms.Follow("room")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	tracks := f.Offers()[0].Tracks
	return tracks[slices.IndexFunc(tracks, func(tr *sfu.Track) bool { return tr.Offer().Kind == "video" })]
}
