package sfu

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestNames(t *testing.T) {
	rs := newRooms(t, Config{})
	for name, ok := range map[string]bool{
		"a": true, "A-Z_0.9": true, "..": false, ".a": false, "a.": true, "": false, "a/b": false, "ä": false, "a b": false,
		strings.Repeat("x", 64): true, strings.Repeat("x", 65): false, "a%2F": false, "a\x00": false,
	} {
		if _, err := rs.Create(name, Settings{}); (err == nil) != ok {
			t.Errorf("room %q: got %v, want valid %v", name, err, ok)
		}
	}
	_, err := rs.Publish("a", ".x", ClaimConfig{})
	wantErr(t, "publication name", err, ErrName)
	_, err = rs.Subscribe("a", "x/", SubscriptionConfig{})
	wantErr(t, "subscribed name", err, ErrName)
}

func TestCreateUpdateDelete(t *testing.T) {
	rs := newRooms(t, Config{MaxRooms: 2})
	info, err := rs.Create("one", Settings{Wait: true})
	if err != nil || info.Name != "one" || !info.Explicit || !info.Settings.Wait || info.Live || info.Created.IsZero() {
		t.Fatalf("create: got %+v, %v", info, err)
	}
	_, err = rs.Create("one", Settings{})
	wantErr(t, "create again", err, ErrRoomExists)
	if _, err = rs.Create("two", Settings{}); err != nil {
		t.Fatal(err)
	}
	_, err = rs.Create("three", Settings{})
	wantErr(t, "room above the limit", err, ErrTooManyRooms)
	_, err = rs.Publish("three", "", ClaimConfig{})
	wantErr(t, "implicit room above the limit", err, ErrTooManyRooms)
	if info, err = rs.Update("one", Settings{Replace: true}); err != nil || info.Settings != (Settings{Replace: true}) {
		t.Errorf("update: got %+v, %v", info, err)
	}
	if list := rs.List(); len(list) != 2 || list[0].Name != "one" || list[1].Name != "two" {
		t.Errorf("list: got %+v", list)
	}
	if err := rs.Delete("one"); err != nil {
		t.Errorf("delete: %v", err)
	}
	_, err = rs.Info("one")
	wantErr(t, "info of a deleted room", err, ErrRoomNotFound)
	_, err = rs.Update("one", Settings{})
	wantErr(t, "update of a deleted room", err, ErrRoomNotFound)
	wantErr(t, "delete of a deleted room", rs.Delete("one"), ErrRoomNotFound)
}

func TestEmptyImplicitRoomIsRemoved(t *testing.T) {
	rs := newRooms(t, Config{})
	p := live(t, rs, "r", "", ClaimConfig{})
	s, err := rs.Subscribe("r", "", SubscriptionConfig{})
	if err != nil {
		t.Fatal(err)
	}
	p.Close()
	p.Close() // Close is idempotent
	if info, err := rs.Info("r"); err != nil || info.Explicit || info.Viewers != 1 || len(info.Publications) != 0 {
		t.Errorf("with a viewer left: got %+v, %v", info, err)
	}
	s.Close()
	s.Close()
	_, err = rs.Info("r")
	wantErr(t, "when empty", err, ErrRoomNotFound)
}

func TestStatsVisitOnlyOccupiedRooms(t *testing.T) {
	rs := newRooms(t, Config{})
	want := func(when string, rooms, occupied, sessions int) {
		t.Helper()
		if s, n := rs.Stats(), len(rs.occupiedRooms()); s.Rooms != rooms || n != occupied || s.Publications+s.Subscriptions != sessions {
			t.Errorf("%s: got %d occupied rooms and %+v", when, n, s)
		}
	}
	for _, name := range []string{"empty", "live", "waiting"} {
		if _, err := rs.Create(name, Settings{Wait: true}); err != nil {
			t.Fatal(err)
		}
	}
	p := live(t, rs, "live", "", ClaimConfig{})
	if _, err := rs.Subscribe("waiting", "", SubscriptionConfig{}); err != nil {
		t.Fatal(err)
	}
	want("at first", 3, 2, 2)
	p.Close()
	want("without the publisher", 3, 1, 1)
	wantErr(t, "delete", rs.Delete("waiting"), nil)
	want("after the deletion", 2, 0, 0)
}

func TestSubscribeNeedsMedia(t *testing.T) {
	rs := newRooms(t, Config{})
	_, err := rs.Subscribe("r", "", SubscriptionConfig{})
	wantErr(t, "no room", err, ErrRoomNotFound)
	p := publish(t, rs, "r", "", ClaimConfig{})
	_, err = rs.Subscribe("r", "", SubscriptionConfig{})
	wantErr(t, "claimed", err, ErrNotLive)
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	_, err = rs.Subscribe("r", "", SubscriptionConfig{})
	wantErr(t, "started", err, ErrNotLive)
	p.src.write(datagram(1, 1, vp8Key))
	p.src.sync()
	s, err := rs.Subscribe("r", "main", SubscriptionConfig{})
	wantErr(t, "live", err, nil)
	if c := s.Codecs(); len(c) != 1 || c[0].MimeType != vp8.MimeType {
		t.Errorf("codecs: got %v", c)
	}
	_, err = rs.Subscribe("r", "other", SubscriptionConfig{})
	wantErr(t, "another publication", err, ErrNotLive)
}

func TestLimits(t *testing.T) {
	rs := newRooms(t, Config{MaxPublications: 2, MaxViewers: 1})
	if _, err := rs.Create("r", Settings{Wait: true, MaxPublications: 1, MaxViewers: 2}); err != nil {
		t.Fatal(err)
	}
	publish(t, rs, "r", "one", ClaimConfig{})
	publish(t, rs, "r", "one", ClaimConfig{}) // the first claim is not live, so a second is allowed
	_, err := rs.Publish("r", "two", ClaimConfig{})
	wantErr(t, "publications of the room", err, ErrTooMany)
	for range 2 {
		s, err := rs.Subscribe("r", "", SubscriptionConfig{})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
	}
	_, err = rs.Subscribe("r", "", SubscriptionConfig{})
	wantErr(t, "viewers of the room", err, ErrTooMany)
	if _, err := rs.Update("r", Settings{Wait: true}); err != nil {
		t.Fatal(err)
	}
	publish(t, rs, "r", "two", ClaimConfig{})
	_, err = rs.Publish("r", "three", ClaimConfig{})
	wantErr(t, "publications of the node", err, ErrTooMany)
	_, err = rs.Subscribe("r", "", SubscriptionConfig{})
	wantErr(t, "viewers of the node", err, ErrTooMany)
}

func TestTakeover(t *testing.T) {
	cases := []struct {
		name     string
		settings Settings
		old, new string        // identities
		media    bool          // the old publisher sent media
		wait     time.Duration // after its last media
		want     error
	}{
		{"live", Settings{}, "", "", true, 0, ErrPublicationBusy},
		{"live, just under the limit", Settings{}, "", "", true, 2*time.Second - 1, ErrPublicationBusy},
		{"silent", Settings{}, "", "", true, 2 * time.Second, nil},
		{"never any media", Settings{}, "", "", false, 0, nil},
		{"same identity", Settings{}, "ann", "ann", true, 0, nil},
		{"other identity", Settings{}, "ann", "bob", true, 0, ErrPublicationBusy},
		{"no identity now", Settings{}, "ann", "", true, 0, ErrPublicationBusy},
		{"Replace is set", Settings{Replace: true}, "ann", "bob", true, 0, nil},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				rs := newRooms(t, Config{})
				if _, err := rs.Create("r", c.settings); err != nil {
					t.Fatal(err)
				}
				waiting := publish(t, rs, "r", "", ClaimConfig{Identity: c.new}) // claimed before the old one started
				old := publish(t, rs, "r", "", ClaimConfig{Identity: c.old, Session: "old"})
				if err := old.Start(); err != nil {
					t.Fatal(err)
				}
				if c.media {
					old.src.write(datagram(1, 1, vp8Key))
					synctest.Wait()
				}
				time.Sleep(c.wait)
				_, err := rs.Publish("r", "", ClaimConfig{Identity: c.new})
				wantErr(t, "publish", err, c.want)
				if info, _ := rs.Info("r"); info.Publications[0].Session != "old" {
					t.Errorf("publish disturbed the old one: %+v", info)
				}
				wantErr(t, "start", waiting.Start(), c.want)
				synctest.Wait()
				select {
				case reason := <-old.ended:
					if reason != EndReplaced {
						t.Errorf("got end reason %d, want %d", reason, EndReplaced)
					}
					wantErr(t, "old claim ended", c.want, nil)
					wantErr(t, "start of a replaced claim", old.Start(), ErrClosed)
					_, err := old.AddTrack(TrackConfig{Kind: "video"}, newSource(t))
					wantErr(t, "track of a replaced claim", err, ErrClosed)
				default:
					wantErr(t, "old claim not ended", c.want, ErrPublicationBusy)
				}
			})
		})
	}
}

func TestTakeoversDoNotFlap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rs := newRooms(t, Config{})
		live(t, rs, "r", "", ClaimConfig{Identity: "ann"})
		last := live(t, rs, "r", "", ClaimConfig{Identity: "ann"})
		_, v := play(subscribe(t, rs, "r"))
		if !v.bound() {
			t.Fatal("the new publisher is not live")
		}
		start := func() *publisher {
			p := publish(t, rs, "r", "", ClaimConfig{Identity: "ann"})
			wantErr(t, "start", p.Start(), nil)
			return p
		}
		first, second := start(), start()
		synctest.Wait()
		if v.from() != last.track || len(last.ended) != 0 {
			t.Error("got a takeover during the cooldown")
		}
		if len(first.ended)+len(second.ended) != 0 {
			t.Error("a waiting claim was ended")
		}
		// All keep sending.
		for n := range uint16(takeoverCooldown / time.Second) {
			if v.from() != last.track {
				t.Errorf("taken over again %d s later", n)
			}
			time.Sleep(time.Second)
			last.src.write(datagram(101+n, 1000, vp8Delta))
			second.src.write(datagram(100+n, 1000, vp8Key))
			synctest.Wait()
		}
		second.src.write(datagram(200, 1000, vp8Key))
		synctest.Wait()
		if v.from() != second.track || len(last.ended) != 1 || <-last.ended != EndReplaced {
			t.Error("got no takeover after the cooldown")
		}
		if len(first.ended) != 1 || <-first.ended != EndReplaced {
			t.Error("the older waiting claim was not ended")
		}
	})
}

// A waiting claim takes over as soon as the current publisher closes or goes silent.
func TestDelayedTakeoverAfterPublisherLeaves(t *testing.T) {
	for name, leave := range map[string]func(*publisher){
		"closed": (*publisher).leave,
		"silent": func(*publisher) { time.Sleep(takeoverSilence) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				rs := newRooms(t, Config{})
				live(t, rs, "r", "", ClaimConfig{Identity: "ann"})
				p := live(t, rs, "r", "", ClaimConfig{Identity: "ann"})
				next := publish(t, rs, "r", "", ClaimConfig{Identity: "ann", Session: "next"})
				wantErr(t, "start", next.Start(), nil)
				leave(p)
				synctest.Wait()
				if info, _ := rs.Info("r"); info.Publications[0].Session != "next" {
					t.Errorf("got %+v", info.Publications)
				}
				next.Close()
				wantErr(t, "start after Close", next.Start(), ErrClosed)
			})
		})
	}
}

// A waiting claim that closes does not take over.
func TestDelayedTakeoverCancelled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rs := newRooms(t, Config{})
		live(t, rs, "r", "", ClaimConfig{Identity: "ann"})
		p := live(t, rs, "r", "", ClaimConfig{Identity: "ann"})
		next := publish(t, rs, "r", "", ClaimConfig{Identity: "ann"})
		wantErr(t, "start", next.Start(), nil)
		next.leave()
		time.Sleep(2 * takeoverCooldown)
		synctest.Wait()
		if len(p.ended) != 0 {
			t.Error("replaced by a closed claim")
		}
	})
}

// The oldest waiting claim is evicted at the limit. If the newest closes, its
// predecessor takes over.
func TestWaitingClaimsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rs := newRooms(t, Config{})
		live(t, rs, "r", "", ClaimConfig{Identity: "ann"})
		last := live(t, rs, "r", "", ClaimConfig{Identity: "ann"})
		var all []*publisher
		for range maxWaiting + 1 {
			p := publish(t, rs, "r", "", ClaimConfig{Identity: "ann"})
			wantErr(t, "start", p.Start(), nil)
			wantErr(t, "start again", p.Start(), nil)
			all = append(all, p)
		}
		synctest.Wait()
		for i, p := range all {
			if ended := len(p.ended) != 0; ended != (i == 0) {
				t.Errorf("waiting claim %d: ended %t", i, ended)
			}
		}
		all[maxWaiting].leave()
		time.Sleep(takeoverCooldown)
		synctest.Wait()
		if len(last.ended) != 1 || !all[maxWaiting-1].is(claimStarted) {
			t.Error("the newest waiting claim did not take over")
		}
		for _, p := range all[1 : maxWaiting-1] {
			if len(p.ended) != 1 || <-p.ended != EndReplaced {
				t.Error("an older waiting claim was not ended")
			}
		}
	})
}

func TestLingerEndsViewers(t *testing.T) {
	for _, wait := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			rs := newRooms(t, Config{})
			if _, err := rs.Create("r", Settings{Wait: wait}); err != nil {
				t.Fatal(err)
			}
			p := live(t, rs, "r", "", ClaimConfig{})
			var ended atomic.Bool
			if _, err := rs.Subscribe("r", "", SubscriptionConfig{Ended: func() { ended.Store(true) }}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(5 * time.Minute)
			synctest.Wait()
			if ended.Load() {
				t.Fatal("ended although the publication is live")
			}
			p.src.close()
			p.Close()
			time.Sleep(59 * time.Second)
			p = live(t, rs, "r", "", ClaimConfig{}) // the clock starts again
			p.src.close()
			p.Close()
			time.Sleep(time.Minute - 1)
			synctest.Wait()
			if ended.Load() {
				t.Fatal("ended before the linger")
			}
			time.Sleep(time.Nanosecond)
			synctest.Wait()
			if ended.Load() == wait {
				t.Errorf("room waits %v: ended %v", wait, ended.Load())
			}
			if wait {
				time.Sleep(time.Hour)
				if _, err := rs.Update("r", Settings{}); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Minute)
				synctest.Wait()
				if !ended.Load() {
					t.Error("not ended after Wait was unset")
				}
			}
			if s := rs.Stats(); s.Subscriptions != 0 {
				t.Errorf("%d subscriptions left", s.Subscriptions)
			}
		})
	}
}

func TestDeleteEndsClaimsAndSubscriptions(t *testing.T) {
	rs := newRooms(t, Config{})
	p := live(t, rs, "r", "", ClaimConfig{})
	ended := make(chan struct{})
	s, err := rs.Subscribe("r", "", SubscriptionConfig{Ended: func() { close(ended) }})
	if err != nil {
		t.Fatal(err)
	}
	_, v := play(s)
	if err := rs.Delete("r"); err != nil {
		t.Fatal(err)
	}
	if reason := <-p.ended; reason != EndRoomEnded {
		t.Errorf("got end reason %d, want %d", reason, EndRoomEnded)
	}
	<-ended
	if v.bound() {
		t.Error("the viewer is still bound")
	}
	s.Close()
	p.Close()
	wantErr(t, "start", p.Start(), ErrClosed)
}

func TestProgram(t *testing.T) { synctest.Test(t, followProgram) }

func followProgram(t *testing.T) {
	t.Helper()
	var events []string
	rs := newRooms(t, Config{OnEvent: func(e Event) { events = append(events, string(e.Type)+" "+e.Publication) }})
	if _, err := rs.Create("r", Settings{Wait: true}); err != nil {
		t.Fatal(err)
	}
	s, err := rs.Subscribe("r", "", SubscriptionConfig{})
	if err != nil {
		t.Fatal(err)
	}
	_, v := play(s)
	program := func(want string, from *publisher) {
		t.Helper()
		synctest.Wait() // events are delivered on another goroutine
		if info, _ := rs.Info("r"); info.Program != want {
			t.Errorf("program: got %q, want %q", info.Program, want)
		}
		v.mu.Lock()
		defer v.mu.Unlock()
		if from == nil && v.source != nil || from != nil && v.source != from.track {
			t.Errorf("program %q: the viewer is bound to something else", want)
		}
	}
	program("", nil)
	one := live(t, rs, "r", "one", ClaimConfig{})
	program("one", one)
	two := live(t, rs, "r", "two", ClaimConfig{})
	program("one", one)
	m := live(t, rs, "r", "main", ClaimConfig{})
	program("main", m)
	two.Close()
	program("main", m)
	m.Close()
	program("one", one)
	one.Close()
	program("", nil)
	want := []string{
		"publication.started one", "program.changed one", "publication.started two",
		"publication.started main", "program.changed main", "publication.stopped two",
		"publication.stopped main", "program.changed one", "publication.stopped one", "program.changed ",
	}
	if !slices.Equal(events, want) {
		t.Errorf("events: got %q, want %q", events, want)
	}
}

func TestNamedSubscriptionStaysWithItsPublication(t *testing.T) {
	rs := newRooms(t, Config{})
	p := live(t, rs, "r", "cam", ClaimConfig{})
	s, err := rs.Subscribe("r", "cam", SubscriptionConfig{})
	if err != nil {
		t.Fatal(err)
	}
	_, v := play(s)
	live(t, rs, "r", "main", ClaimConfig{})
	p.Close()
	if v.bound() {
		t.Error("bound to another publication")
	}
	again := live(t, rs, "r", "cam", ClaimConfig{})
	if v.source != again.track || len(v.seqs()) != 1 {
		t.Errorf("not bound to the reconnected publisher: %v", v.seqs())
	}
}

func TestTakeoverFeedsTheSameViewers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rs := newRooms(t, Config{})
		live(t, rs, "r", "", ClaimConfig{Identity: "ann"})
		live(t, rs, "r", "side", ClaimConfig{})
		s, err := rs.Subscribe("r", "", SubscriptionConfig{})
		if err != nil {
			t.Fatal(err)
		}
		_, v := play(s)
		next := publish(t, rs, "r", "", ClaimConfig{Identity: "ann"})
		if err := next.Start(); err != nil {
			t.Fatal(err)
		}
		if info, _ := rs.Info("r"); info.Program != "main" || !info.Live {
			t.Errorf("the program moved between the publishers: %+v", info)
		}
		if v.bound() {
			t.Error("still bound to the old publisher")
		}
		next.src.write(datagram(9, 9, vp8Key))
		synctest.Wait()
		if v.source != next.track || !slices.Equal(v.seqs(), []uint16{9}) {
			t.Errorf("viewer got %v", v.seqs())
		}
		silent := publish(t, rs, "r", "", ClaimConfig{Identity: "ann"})
		if err := silent.Start(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(takeoverCooldown + handoverTimeout)
		synctest.Wait()
		if info, _ := rs.Info("r"); info.Program != "side" {
			t.Errorf("a successor without media keeps the program: %+v", info)
		}
	})
}

func TestUnsupportedViewerCodec(t *testing.T) {
	rs := newRooms(t, Config{})
	p := live(t, rs, "r", "", ClaimConfig{})
	s, err := rs.Subscribe("r", "", SubscriptionConfig{})
	if err != nil {
		t.Fatal(err)
	}
	v := &viewer{}
	s.start([kinds]sink{video: {out: v, format: plays("video/H264")}})
	if v.bound() || rs.Stats().Unplayable != 1 {
		t.Errorf("bound %v, unplayable %d", v.bound(), rs.Stats().Unplayable)
	}
	src := newSource(t) // another codec replaces the track
	if _, err := p.AddTrack(TrackConfig{Kind: "video", Codec: h264}, src); err != nil {
		t.Fatal(err)
	}
	if !v.bound() || v.format.PayloadType != 96 {
		t.Errorf("after the change: bound %v, %+v", v.bound(), v.format)
	}
	src.write(datagram(1, 1, []byte{0x65, 1}))
	src.sync()
	if !slices.Equal(v.seqs(), []uint16{1}) {
		t.Errorf("viewer got %v", v.seqs())
	}
}

func TestEndedTrackUnbindsViewers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rs := newRooms(t, Config{})
		p := live(t, rs, "r", "", ClaimConfig{})
		s, err := rs.Subscribe("r", "", SubscriptionConfig{})
		if err != nil {
			t.Fatal(err)
		}
		_, v := play(s)
		p.src.close()
		synctest.Wait()
		if v.bound() || len(s.Codecs()) != 0 {
			t.Error("bound to a track that has ended")
		}
		if got := rs.Stats(); got.Packets != 1 || got.Publications != 1 || got.Rooms != 1 {
			t.Errorf("stats: got %+v", got)
		}
	})
}

func TestClosed(t *testing.T) {
	rs := newRooms(t, Config{})
	p := live(t, rs, "r", "", ClaimConfig{})
	rs.Close()
	wantErr(t, "start", p.Start(), ErrClosed)
	_, err := rs.Publish("r", "", ClaimConfig{})
	wantErr(t, "publish", err, ErrClosed)
	_, err = rs.Create("r", Settings{})
	wantErr(t, "create", err, ErrClosed)
}

// After Yield, a new claim may replace a live publisher until yieldTimeout.
func TestYield(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rooms := NewRooms(DefaultConfig(), slog.New(slog.DiscardHandler))
		defer rooms.Close()
		first, err := rooms.Publish("r", "", ClaimConfig{})
		if err != nil {
			t.Fatal(err)
		}
		defer first.Close()
		if err := first.Start(); err != nil {
			t.Fatal(err)
		}
		tryPublish := func(want error) {
			t.Helper()
			first.lastMedia.Store(int64(time.Since(rooms.epoch)) + 1) // it is live
			c, err := rooms.Publish("r", "", ClaimConfig{})
			if !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
			if c != nil {
				c.Close()
			}
		}
		tryPublish(ErrPublicationBusy)
		first.Yield()
		tryPublish(nil)
		time.Sleep(yieldTimeout)
		tryPublish(ErrPublicationBusy)
	})
}
