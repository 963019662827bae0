package sfu

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

// Viewers of the program count towards the publication that is the program.
func TestViewersAreCounted(t *testing.T) {
	rs := newRooms(t, Config{})
	main := live(t, rs, "r", "", ClaimConfig{})
	live(t, rs, "r", "other", ClaimConfig{})
	watch := func(publication string) *Subscription {
		s, err := rs.Subscribe("r", publication, SubscriptionConfig{})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(s.Close)
		return s
	}
	check := func(when string, want map[*Subscription]int) {
		t.Helper()
		for s, n := range want {
			if got := s.Viewers(); got != n {
				t.Errorf("%s: %q has %d viewers, want %d", when, s.name, got, n)
			}
		}
	}
	program, program2, named, other := watch(""), watch(""), watch("main"), watch("other")
	check("two publications", map[*Subscription]int{program: 3, named: 3, other: 1})
	info, err := rs.Info("r")
	if err != nil || len(info.Publications) != 2 || info.Publications[0].Viewers != 3 || info.Publications[1].Viewers != 1 {
		t.Errorf("got %+v, %v", info.Publications, err)
	}
	main.leave() // "other" becomes the program
	check("one publication", map[*Subscription]int{program: 3, named: 1, other: 3})
	program2.Close()
	other.Close()
	check("some left", map[*Subscription]int{program: 1, named: 1, other: 0})
	program.Close()
	named.Close()
	main.room.mu.Lock()
	defer main.room.mu.Unlock()
	if n := len(main.room.localViewers); n != 0 {
		t.Errorf("%d names counted in a room without viewers", n)
	}
}

// Subscriptions without a live publication count as waiting, and the started ones also
// as idle.
func TestWaitingViewersAreCounted(t *testing.T) {
	rs := newRooms(t, Config{})
	if _, err := rs.Create("r", Settings{Wait: true}); err != nil {
		t.Fatal(err)
	}
	check := func(when string, waiting, idle int) {
		t.Helper()
		if got := rs.Stats(); got.Waiting != waiting || got.Idle != idle {
			t.Errorf("%s: got %d waiting and %d idle, want %d and %d", when, got.Waiting, got.Idle, waiting, idle)
		}
	}
	first, second := subscribe(t, rs, "r"), subscribe(t, rs, "r")
	check("none started", 2, 0)
	first.Start(nil, nil)
	first.Start(nil, nil)
	check("one started", 2, 1)
	p := live(t, rs, "r", "", ClaimConfig{})
	check("live", 0, 0)
	second.Start(nil, nil)
	third := subscribe(t, rs, "r")
	check("third subscribed", 0, 0)
	p.leave()
	check("offline", 3, 2)
	first.Close()
	first.Close()
	check("started one closed", 2, 1)
	third.Close()
	check("unstarted one closed", 1, 1)
	if err := rs.Delete("r"); err != nil {
		t.Fatal(err)
	}
	check("no room", 0, 0)
}

// Only subscriptions that wait for a layer or a notification are pending.
func TestPendingSubscriptions(t *testing.T) {
	withSimulcast(t, func(p *simulcast) {
		t, rs := p.t, p.rs
		p.run(time.Second, "a", "b", "c")
		pending := func() int {
			p.room.mu.Lock()
			defer p.room.mu.Unlock()
			return p.room.pending.len()
		}
		var subs []*Subscription
		var videos []*viewer
		for range 5 {
			s := subscribe(t, rs, "r")
			_, v := play(s)
			subs, videos = append(subs, s), append(videos, v)
		}
		p.run(2*time.Second, "a", "b", "c")
		if n := pending(); n != 0 {
			t.Errorf("got %d pending subscriptions, want 0", n)
		}
		for _, s := range subs[:2] {
			if err := s.Select(Selection{RID: "c"}); err != nil {
				t.Fatal(err)
			}
		}
		if n := pending(); n != 2 {
			t.Errorf("got %d pending subscriptions before the keyframe, want 2", n)
		}
		subs[1].Close()
		if n := pending(); n != 1 {
			t.Errorf("got %d pending subscriptions after one closed, want 1", n)
		}
		p.key("c")
		p.want(videos[0], "c")
		p.want(videos[2], "b")
		if n := pending(); n != 0 {
			t.Errorf("got %d pending subscriptions after the keyframe, want 0", n)
		}
		// Without a keyframe, the timer ends the wait.
		if err := subs[3].Select(Selection{RID: "a"}); err != nil {
			t.Fatal(err)
		}
		p.run(maxSelectWait+time.Second, "a", "b", "c")
		p.want(videos[3], "b")
		if n := pending(); n != 0 {
			t.Errorf("got %d pending subscriptions after the timeout, want 0", n)
		}
	})
}

// A slow OnAir callback does not delay packets.
func TestCallbacksDoNotBlockPackets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rs := newRooms(t, Config{})
		if _, err := rs.Create("r", Settings{Wait: true}); err != nil {
			t.Fatal(err)
		}
		release := make(chan struct{})
		calls := 0
		slow, err := rs.Subscribe("r", "", SubscriptionConfig{OnAir: func(bool) { <-release; calls++ }})
		if err != nil {
			t.Fatal(err)
		}
		defer slow.Close()
		_, v := play(subscribe(t, rs, "r"))
		p := live(t, rs, "r", "", ClaimConfig{})
		p.src.write(datagram(101, 2000, vp8Delta))
		p.src.sync()
		if got := len(v.seqs()); got != 2 {
			t.Errorf("got %d packets while OnAir blocks, want 2", got)
		}
		if calls != 0 {
			t.Error("OnAir returned before it was released")
		}
		close(release)
		synctest.Wait()
		if calls != 1 {
			t.Errorf("got %d OnAir calls, want 1", calls)
		}
	})
}

// Slots stay consistent when viewers are attached, restricted and detached in any
// order.
func TestTargetSlots(t *testing.T) {
	track, claim := newDirectTrack(t)
	defer claim.Close()
	random := rand.New(rand.NewPCG(3, 4))
	type attachment struct {
		out        *viewer
		at         *slot
		restricted bool
	}
	var all []*attachment
	check := func() {
		t.Helper()
		restricted := 0
		for _, v := range all {
			if v.restricted {
				restricted++
			}
			if got := &track.targets[v.at.index]; got.out != v.out || track.outs[v.at.index] != v.out {
				t.Fatal("a slot points to another viewer")
			}
		}
		if len(track.targets) != len(all) || len(track.outs) != len(all) || track.restricted != restricted {
			t.Fatalf("got %d targets, %d outputs, %d restricted, want %d, %d, %d",
				len(track.targets), len(track.outs), track.restricted, len(all), len(all), restricted)
		}
	}
	for range 2000 {
		switch i := random.IntN(len(all) + 1); {
		case i == len(all) || random.IntN(3) == 0:
			v := &attachment{out: &viewer{}}
			v.at = track.attach(v.out, packet.Format{}, nil, false)
			all = append(all, v)
		case random.IntN(2) == 0:
			v := all[i]
			v.restricted = !v.restricted
			l := layerLimits{}
			if v.restricted {
				l.temporal = 1
			}
			track.restrict(v.at, l)
		default:
			track.detach(all[i].at)
			if all[i].out.bound() {
				t.Fatal("a detached viewer is still bound")
			}
			all[i] = all[len(all)-1]
			all = all[:len(all)-1]
		}
		check()
	}
	// A lifted limit stays in force until the next keyframe.
	for _, v := range all {
		track.restrict(v.at, layerLimits{temporal: 1})
	}
	now := time.Now()
	track.receive(datagram(1, 10, vp8Key), now)
	for _, v := range all {
		track.restrict(v.at, layerLimits{})
	}
	if track.restricted != len(all) {
		t.Errorf("%d restricted, want %d until the next keyframe", track.restricted, len(all))
	}
	track.receive(datagram(2, 20, vp8Key), now)
	if track.restricted != 0 {
		t.Errorf("%d restricted after a keyframe, want none", track.restricted)
	}
}
