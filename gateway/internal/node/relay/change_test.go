package relay

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// run sends a frame every 5 ms, with periodic keyframes, until stop is
// called.
func (p *publisher) run(every int) (stop func()) {
	quit, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		tick := time.NewTicker(5 * time.Millisecond)
		defer tick.Stop()
		for {
			select {
			case <-quit:
				return
			case <-tick.C:
				p.step(p.frame%every == 0)
			}
		}
	}()
	return func() { close(quit); <-done }
}

// wantGapless fails the test if a packet is missing or duplicated, or the track was
// rebound.
func (w *trackRecorder) wantGapless(t *testing.T, what string) {
	t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	var seqs []uint64
	for seq := range w.got {
		seqs = append(seqs, seq)
	}
	slices.Sort(seqs)
	missing := 0
	for i := 1; i < len(seqs); i++ {
		missing += int(seqs[i] - seqs[i-1] - 1)
	}
	if missing > 0 || w.duplicates > 0 || w.binds != 1 {
		t.Errorf("%s: %d packets, %d missing, %d twice, bound %d times", what, len(seqs), missing, w.duplicates, w.binds)
	}
}

func TestChangeOfSourceLosesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newPipeCluster(t, "a", "b", "c", "d")
		p := publish(t, c.at("a"), "main", "s1")
		p.step(true)
		defer p.run(40)()
		ready(t, c.pull("b", "a"))
		ready(t, c.pull("c", "a"))
		pull := c.pull("d", "b")
		ready(t, pull)
		audio, video := watch(t, c.at("d"), "main", "audio"), watch(t, c.at("d"), "main", "")
		for _, next := range []string{"c", "a", "b", "c"} {
			pull.From(next)
			ready(t, pull)
			testwait.Eventually(t, "the old source ends", func() bool {
				s := pull.State()
				return len(s.Sources) == 1 && s.Sources[0].Node == next
			})
			n := video.count()
			testwait.Eventually(t, "more video arrives", func() bool { return video.count() > n+20 })
		}
		audio.wantGapless(t, "audio")
		video.wantGapless(t, "video")
		if path := pull.State().Publications[0].Path; !slices.Equal(path, []string{"a", "c"}) {
			t.Errorf("got the path %v, want a and c", path)
		}
	})
}

// When an intermediate node dies, publications stay live, and the packets sent in the
// meantime arrive from the new source.
func TestLostSourceIsReplacedWithoutAGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newPipeCluster(t, "a", "b", "c")
		p := publish(t, c.at("a"), "main", "s1")
		p.step(true)
		defer p.run(40)()
		ready(t, c.pull("b", "a"))
		pull := c.pull("c", "b")
		ready(t, pull)
		audio, video := watch(t, c.at("c"), "main", "audio"), watch(t, c.at("c"), "main", "")
		c.at("b").stop()
		testwait.Eventually(t, "the loss is noticed", func() bool { return pull.State().Err != nil })
		if len(pull.State().Publications) != 1 {
			t.Error("the publication ended when its source was lost")
		}
		pull.From("a")
		ready(t, pull)
		n := video.count()
		testwait.Eventually(t, "more video arrives", func() bool { return video.count() > n+20 })
		audio.wantGapless(t, "audio")
		video.wantGapless(t, "video")
	})
}

func TestPublicationEndsWithItsPublisher(t *testing.T) {
	c := newCluster(t, 0, "a", "b")
	p := publish(t, c.at("a"), "main", "s1")
	p.step(true)
	pull := c.pull("b", "a")
	ready(t, pull)
	here, there := watch(t, c.at("a"), "main", ""), watch(t, c.at("b"), "main", "")
	for range 100 {
		p.step(false)
	}
	testwait.Eventually(t, "the source has read every packet", func() bool { return here.count() == 3*p.frame })
	p.stop()
	testwait.Eventually(t, "the publication ends", func() bool {
		info, err := c.at("b").rooms.Info("room")
		return err == nil && len(info.Publications) == 0
	})
	if here.count() != there.count() {
		t.Errorf("got %d packets at the source and %d here, want the same", here.count(), there.count())
	}
}

// slowFeed is a feed whose track reads nothing until open is closed.
type slowFeed struct {
	*feed
	open chan struct{}
}

func (f slowFeed) ReadNumbered(b []byte) (int, sfu.Number, error) {
	<-f.open
	return f.feed.ReadNumbered(b)
}

// A track ends before its publication, and still has packets to forward then.
func TestMirrorWaitsForEndedTracks(t *testing.T) {
	const packets = 10
	n := newCluster(t, 0, "a").at("a")
	claim, err := n.rooms.Publish("room", "main", sfu.ClaimConfig{Session: "s1", Relayed: &sfu.Relayed{}, Ended: func(sfu.EndReason) {}})
	if err != nil {
		t.Fatal(err)
	}
	f := slowFeed{newFeed(func() {}), make(chan struct{})}
	track, err := claim.AddTrack(sfu.TrackConfig{Kind: "audio", Codec: opus, SSRC: 1}, f)
	if err = errors.Join(err, claim.Start()); err != nil {
		t.Fatal(err)
	}
	claim.OnAir()
	w := &trackRecorder{got: map[uint64]string{}}
	t.Cleanup(track.Feed(w, 0))
	for i := range uint16(packets) {
		f.push(datagram(i, 960*uint32(i), true, []byte("sound")), sfu.Number{Seq: 1<<16 + uint64(i), Arrived: time.Now()})
	}
	m := &mirror{claim: claim, tracks: map[string]*localTrack{"audio": {feed: f.feed, track: track}}}
	m.endTrack("audio")
	m.end()
	close(f.open)
	testwait.Eventually(t, "the publication ends", func() bool { return session(n) == "" })
	if got := w.count(); got != packets {
		t.Errorf("got %d packets, want %d", got, packets)
	}
}

// The writer found nothing to send just before the link was told to end.
func TestRefusalIsSentBeforeTheLinkEnds(t *testing.T) {
	l, reason := &link{}, &refusal{Reason: reasonGone}
	l.leave(reason, reason.err())
	if err := l.endError(); err != nil {
		t.Errorf("with the refusal unsent: got %v, want nil", err)
	}
	if b, _ := l.nextBatch(nil, nil); len(b) == 0 || !errors.Is(l.endError(), ErrGone) {
		t.Errorf("after %d bytes: got %v, want ErrGone", len(b), l.endError())
	}
}

func session(n *node) string {
	info, err := n.rooms.Info("room")
	if err != nil || len(info.Publications) != 1 {
		return ""
	}
	return info.Publications[0].Session
}

func TestLocalPublisherReplacesRelayed(t *testing.T) {
	c := newCluster(t, 0, "a", "b")
	old := publish(t, c.at("a"), "main", "s1")
	old.step(true)
	ready(t, c.pull("b", "a"))
	back := c.pull("a", "b") // relays b's future publications
	ready(t, back)
	if got := session(c.at("b")); got != "s1" {
		t.Fatalf("session %q at b, want s1", got)
	}
	newer := publish(t, c.at("b"), "main", "s2")
	newer.step(true)
	testwait.Eventually(t, "the local publisher takes over", func() bool { return session(c.at("b")) == "s2" })
	if got := session(c.at("a")); got != "s1" {
		t.Errorf("got session %q at a, want its local publisher s1", got)
	}
	old.stop()
	testwait.Eventually(t, "the newer session reaches both nodes", func() bool { return session(c.at("a")) == "s2" })
	if reason := len(newer.gone); reason != 0 {
		t.Error("the newer publisher was ended")
	}
}

func TestLoops(t *testing.T) {
	c := newCluster(t, 0, "a", "b", "c", "d", "e", "f")
	p := publish(t, c.at("a"), "main", "s1")
	p.step(true)
	chain := []string{"a", "b", "c", "d", "e", "f"}
	for i := 1; i < 5; i++ {
		ready(t, c.pull(chain[i], chain[i-1]))
	}
	deep := c.pull("f", "e")
	if err := deep.Ready(t.Context()); !errors.Is(err, ErrLoop) {
		t.Errorf("a sixth node in a row: %v", err)
	}
	self := c.pull("a", "a")
	if err := self.Ready(t.Context()); !errors.Is(err, ErrLoop) {
		t.Errorf("a node from itself: %v", err)
	}
	// The publisher's node is not offered its own publication.
	ready(t, c.pull("a", "c"))
	info, err := c.at("a").rooms.Info("room")
	if err != nil || len(info.Publications) != 1 || len(info.Publications[0].Path) != 0 {
		t.Errorf("at the publisher's node: %+v, %v", info, err)
	}
}

// A restarted node finds only its own former publication at the owner, which is a loop.
// The error clears with the first other publication.
func TestLoopEndsWithAnotherPublication(t *testing.T) {
	c := newCluster(t, 0, "a", "b")
	publish(t, c.at("a"), "main", "s1").step(true)
	pull := c.pull("b", "a")
	ready(t, pull)
	pull.From("unreachable") // otherwise b would learn at once that the publisher is gone
	c.at("a").stop()
	c.add("a", 0)
	back := c.pull("a", "b")
	if err := back.Ready(t.Context()); !errors.Is(err, ErrLoop) {
		t.Fatalf("while b holds what a had: %v, want ErrLoop", err)
	}
	publish(t, c.at("b"), "other", "s2").step(true)
	testwait.Eventually(t, "the new publication is live at a", func() bool { return session(c.at("a")) == "s2" })
	if err := back.Ready(t.Context()); err != nil {
		t.Errorf("with a publication from there: %v", err)
	}
}

// A source first refuses, and then redirects to the node that is already the parent.
func TestRedirectToCurrentParentClearsRefusal(t *testing.T) {
	c := newCluster(t, 1, "old", "middle", "edge", "new", "next")
	middle := c.pull("middle", "old")
	ready(t, middle)
	edge := c.pull("edge", "old")
	ready(t, edge)
	c.at("next").rooms.Close()
	edge.From("next")
	if err := edge.Ready(t.Context()); !errors.Is(err, ErrRefused) {
		t.Fatalf("from a node that ends: %v, want ErrRefused", err)
	}
	middle.From("new")
	ready(t, middle)
	c.mu.Lock()
	c.nodes["next"] = c.nodes["new"]
	c.mu.Unlock()
	testwait.Eventually(t, "the pull is ready", func() bool { return edge.Ready(t.Context()) == nil })
	if s := edge.State().Sources; len(s) != 1 || s[0].Node != "middle" {
		t.Errorf("sources %+v, want the one in the middle", s)
	}
}

// A refusal from an old source does not affect the source that replaced it.
func TestOldSourceStops(t *testing.T) {
	c := newCluster(t, 0, "a", "b", "c")
	publish(t, c.at("a"), "main", "s1").step(true)
	pull := c.pull("b", "a")
	ready(t, pull)
	ready(t, c.pull("c", "b"))
	pull.From("c")
	ready(t, pull)
	if n := len(pull.State().Sources); n != 2 {
		t.Fatalf("%d sources, want a, where the publisher is, and c", n)
	}
	c.at("a").rooms.Close()
	testwait.Eventually(t, "one source is left", func() bool { return len(pull.State().Sources) == 1 })
	if err := pull.Ready(t.Context()); err != nil {
		t.Errorf("with the source that is left: %v", err)
	}
}

func TestRoomDeletedAtTheSource(t *testing.T) {
	c := newCluster(t, 0, "a", "b")
	publish(t, c.at("a"), "main", "s1").step(true)
	pull := c.pull("b", "a")
	ready(t, pull)
	if err := c.at("a").rooms.Delete("room"); err != nil {
		t.Fatal(err)
	}
	testwait.Eventually(t, "the pull reports ErrGone", func() bool { return errors.Is(pull.State().Err, ErrGone) })
	testwait.Eventually(t, "the publication ends", func() bool { return session(c.at("b")) == "" })
}

func TestUnreachableSource(t *testing.T) {
	c := newCluster(t, 0, "a")
	pull := c.pull("a", "unreachable")
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if err := pull.Ready(ctx); !errors.Is(err, context.DeadlineExceeded) || err.Error() == context.DeadlineExceeded.Error() {
		t.Errorf("got %v, want a deadline and its reason", err)
	}
	pull.Close()
	if err := pull.Ready(t.Context()); !errors.Is(err, ErrClosed) {
		t.Errorf("after Close: %v", err)
	}
}

func TestMuteIsRelayed(t *testing.T) {
	c := newCluster(t, 0, "a", "b")
	p := publish(t, c.at("a"), "main", "s1")
	p.step(true)
	ready(t, c.pull("b", "a"))
	for _, muted := range []sfu.Muted{{Audio: true}, {Audio: true, Video: true}, {}} {
		if _, err := c.at("a").rooms.Mute("room", "main", muted); err != nil {
			t.Fatal(err)
		}
		testwait.Eventually(t, "the mute is relayed", func() bool {
			info, err := c.at("b").rooms.Info("room")
			return err == nil && info.Publications[0].Muted == muted
		})
	}
	w := watch(t, c.at("b"), "main", "")
	testwait.Eventually(t, "a keyframe is requested", func() bool { return len(p.tracks[1].keyframeRequests) > 0 })
	p.step(true)
	testwait.Eventually(t, "more video arrives", func() bool { return w.count() == 3 })
}
