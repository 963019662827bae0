package relay

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// received returns how many packets a node has received.
func received(n *node) uint64 { return n.Stats().Received.Packets }

func layers(t *testing.T, n *node) []sfu.LayerInfo {
	t.Helper()
	info, err := n.rooms.Info("room")
	if err != nil {
		t.Fatal(err)
	}
	for _, tr := range info.Publications[0].Tracks {
		if tr.Kind == "video" {
			return tr.Layers
		}
	}
	return nil
}

func TestLayersComeOnDemand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newPipeCluster(t, "a", "b", "c")
		p := publish(t, c.at("a"), "main", "s1", "low", "mid", "high")
		for range 3 {
			p.step(true)
		}
		testwait.Eventually(t, "the layers are ranked", func() bool { return layers(t, c.at("a"))[0].RID == "high" })
		ready(t, c.pull("b", "a"))
		ready(t, c.pull("c", "b"))
		if l := layers(t, c.at("c")); len(l) != 3 || l[0].RID != "high" || l[0].Width != 480 || l[2].RID != "low" || l[2].Width != 160 {
			t.Fatalf("layers at c: %+v", l)
		}
		before := received(c.at("c"))
		for range 10 {
			p.step(false)
		}
		testwait.Eventually(t, "audio and the best layer arrive", func() bool { return received(c.at("c")) >= before+40 })
		if n := received(c.at("c")) - before; n != 40 {
			t.Errorf("%d packets of 10 frames, want audio and one layer: 40", n)
		}
		low := watch(t, c.at("c"), "main", "low")
		testwait.Eventually(t, "the layer arrives from its last keyframe", func() bool { return low.count() == 33 })
		p.step(false)
		testwait.Eventually(t, "more video arrives", func() bool { return low.count() == 36 })
		low.wantGapless(t, "low")
		testwait.Eventually(t, "c has received what b has sent", func() bool { return c.at("b").Stats().Sent.Packets == received(c.at("c")) })
	})
}

func TestUnusedLayersStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newPipeCluster(t, "a", "b")
		p := publish(t, c.at("a"), "main", "s1", "low", "high")
		for range 3 {
			p.step(true)
		}
		pull := c.pull("b", "a")
		ready(t, pull)
		start := time.Now()
		defer p.run(40)()
		measure := func() (came, sent uint64) {
			synctest.Wait()
			before, frames := received(c.at("b")), p.sent()
			time.Sleep(100 * time.Millisecond)
			synctest.Wait()
			return received(c.at("b")) - before, p.sent() - frames
		}
		testwait.Eventually(t, "only audio arrives", func() bool {
			came, sent := measure()
			return came > 5 && came <= sent+2
		})
		if gone := time.Since(start); gone < layerLinger-time.Second {
			t.Errorf("the layer stopped after %v", gone)
		}
		pull.Eager(true)
		measure() // includes the cached keyframes
		if came, sent := measure(); sent < 10 || came != 7*sent {
			t.Errorf("got %d packets of %d frames, want audio and both layers", came, sent)
		}
	})
}

// A resumed layer does not request the packets that it missed, which would only delay
// its keyframe.
func TestLayerComesBackWithItsLastKeyframe(t *testing.T) {
	f := newFeed(func() {})
	f.push(nil, sfu.Number{Seq: 70000})
	c := newCluster(t, 0, "a", "b")
	publish(t, c.at("a"), "main", "s1", "low", "high").step(true)
	pull := c.pull("b", "a")
	ready(t, pull)

	// Build a separate upstream with a route to a copy of one layer.
	r := &route{publication: &publication{Name: "main", Session: "s1"}}
	layer := &localTrack{feed: f, optional: true}
	pull.mu.Lock()
	for _, other := range pull.upstreams[0].routes {
		if m := pull.localTrack(other); m.optional {
			r.track, layer.track = other.track, m.track
		}
	}
	pull.mu.Unlock()
	p := &Pull{relay: pull.relay, mirrors: map[string]*mirror{"main": {session: "s1", tracks: map[string]*localTrack{r.track.key(): layer}}}}
	u := &upstream{pull: p, routes: map[uint16]*route{1: r}}
	for _, w := range []want{{Track: 1, On: true, After: 70000}, {Track: 1}, {Track: 1, On: true}} {
		p.eager = w.On
		if got := *u.pendingRequests(time.Now(), new(sentState))[0].Want; got != w {
			t.Errorf("got %+v, want %+v", got, w)
		}
	}
}

func TestBitrateChangeThreshold(t *testing.T) {
	announced := publication{Tracks: []track{{RID: "h", Bitrate: 1000}}}
	for rate, same := range map[uint64]bool{850: false, 950: true, 1050: true, 1150: false} {
		if announced.equivalent(&publication{Tracks: []track{{RID: "h", Bitrate: rate}}}) != same {
			t.Errorf("%d after 1000: want the same: %v", rate, same)
		}
	}
}
