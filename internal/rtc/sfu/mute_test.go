package sfu

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
)

// avFixture is a publication with audio and video, and one viewer.
type avFixture struct {
	*publisher
	t            *testing.T
	rs           *Rooms
	audioSrc     *source
	a, v         *viewer
	s            *Subscription
	seqA, seqV   uint16
	ticksA, tick uint32
	padding      int // bytes added to video frames
}

// newAVFixture returns a live fixture that has sent a keyframe.
func newAVFixture(t *testing.T, rs *Rooms, name string) *avFixture {
	t.Helper()
	p := &avFixture{publisher: live(t, rs, "r", name, ClaimConfig{Session: "s-" + name, Identity: "ann"}), t: t, rs: rs, seqV: 100, tick: 1000}
	p.addAudio()
	p.s = subscribe(t, rs, "r")
	p.a, p.v = play(p.s)
	return p
}

func (p *avFixture) addAudio() {
	p.t.Helper()
	p.audioSrc = newSource(p.t)
	if _, err := p.AddTrack(TrackConfig{Kind: "audio", Codec: opus, SSRC: 8}, p.audioSrc); err != nil {
		p.t.Fatal(err)
	}
}

// run sends audio and video every 40 ms for the duration d. payload is the first video
// frame.
func (p *avFixture) run(d time.Duration, payload []byte) {
	for end := time.Now().Add(d); time.Now().Before(end); payload = append(vp8Delta[:3:3], make([]byte, p.padding)...) {
		time.Sleep(40 * time.Millisecond)
		p.seqA, p.seqV, p.ticksA, p.tick = p.seqA+1, p.seqV+1, p.ticksA+1920, p.tick+3600
		p.audioSrc.write(datagram(p.seqA, p.ticksA, []byte("audio")))
		b := datagram(p.seqV, p.tick, payload)
		b[1] |= 0x80
		p.src.write(b)
		synctest.Wait()
	}
}

func (p *avFixture) mute(m Muted) {
	p.t.Helper()
	info, err := p.rs.Mute("r", p.track.claim.publication.name, m)
	if err != nil || info.Muted != m {
		p.t.Fatalf("mute: got %+v, %v", info, err)
	}
}

// plis counts the keyframe requests that a source got.
func plis(src *source) (n int) {
	for _, packet := range src.sent() {
		if _, ok := packet.(*rtcp.PictureLossIndication); ok {
			n++
		}
	}
	return n
}

// counts returns the total numbers of packets that the viewer received.
func (p *avFixture) counts() (audioPackets, frames int) {
	p.a.mu.Lock()
	defer p.a.mu.Unlock()
	p.v.mu.Lock()
	defer p.v.mu.Unlock()
	return p.a.all, p.v.all
}

func withAVFixture(t *testing.T, f func(p *avFixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { f(newAVFixture(t, newRooms(t, Config{}), "main")) })
}

// Mute immediately stops the muted kinds and no others.
func TestMute(t *testing.T) {
	for _, m := range []Muted{{Audio: true}, {Video: true}, {Audio: true, Video: true}} {
		withAVFixture(t, func(p *avFixture) {
			t := p.t
			p.run(time.Second, vp8Delta)
			p.mute(m)
			audioPackets, frames := p.counts()
			p.run(time.Second, vp8Key)
			audioAfter, videoAfter := p.counts()
			if got := audioAfter == audioPackets; got != m.Audio {
				t.Errorf("%+v: got %d audio packets", m, audioAfter-audioPackets)
			}
			if got := videoAfter == frames; got != m.Video {
				t.Errorf("%+v: got %d video packets", m, videoAfter-frames)
			}
			if !p.a.bound() || !p.v.bound() {
				t.Errorf("%+v: a muted stream was unbound", m)
			}
		})
	}
}

// Audio resumes immediately, and video at the next keyframe, which is requested.
func TestUnmute(t *testing.T) {
	withAVFixture(t, func(p *avFixture) {
		t := p.t
		p.run(time.Second, vp8Delta)
		p.mute(Muted{Audio: true, Video: true})
		p.run(3*time.Second, vp8Key)
		requests := plis(p.src)
		p.mute(Muted{})
		p.run(40*time.Millisecond, vp8Delta)
		if got := p.a.seqs(); !slices.Equal(got, []uint16{p.seqA}) {
			t.Errorf("got audio %v, want %d", got, p.seqA)
		}
		if plis(p.src) != requests+1 {
			t.Errorf("%d keyframe requests, want 1", plis(p.src)-requests)
		}
		if got := p.v.seqs(); !slices.Equal(got, []uint16{p.seqV}) { // a real stream waits for a keyframe
			t.Errorf("got video %v, want %d", got, p.seqV)
		}
	})
}

// Across a mute, a viewer sees no sequence number gap and no end of stream. Timestamps
// advance by the elapsed time, and video resumes at a keyframe from after the mute.
func TestMuteKeepsStreamContinuous(t *testing.T) {
	withMixer(t, func(m *mixer) {
		t := m.t
		c := m.all[0]
		m.run(time.Second)
		before := len(m.wire.packets())
		mute := func(muted Muted) {
			t.Helper()
			if _, err := m.rs.Mute("r", "a", muted); err != nil {
				t.Fatal(err)
			}
		}
		reports := m.wire.reports()
		mute(Muted{Audio: true, Video: true})
		m.run(2 * time.Second)
		c.keys = 1 // must not be forwarded later
		m.run(time.Second)
		if got := len(m.wire.packets()); got != before {
			t.Errorf("got %d packets while muted", got-before)
		}
		wantTrouble(t, "viewer during the mute", m.sub.Diagnose(time.Now()), MutedMedia)
		if got := m.wire.reports() - reports; got < 2 || got > 4 {
			t.Errorf("%d sender reports in 3 s, want about one a second", got)
		}
		mute(Muted{})
		wantTrouble(t, "viewer after the mute", m.sub.Diagnose(time.Now()), "")
		m.run(200 * time.Millisecond)
		after := m.wire.packets()[before:]
		if len(after) == 0 {
			t.Fatal("got no packets after the mute")
		}
		first := map[uint32]*rtp.Packet{}
		for _, p := range after {
			if first[p.SSRC] == nil {
				first[p.SSRC] = p
			}
		}
		if _, key := origin(first[2]); !key {
			t.Error("video resumed without a keyframe")
		}
		m.checkGap(before, 3*time.Second, 3*time.Second+120*time.Millisecond)
	}, "a")
}

// A viewer that joins during a mute gets media once it ends, and none of the muted
// media.
func TestMuteAndJoin(t *testing.T) {
	withAVFixture(t, func(p *avFixture) {
		t := p.t
		p.run(time.Second, vp8Delta)
		p.mute(Muted{Audio: true, Video: true})
		p.run(time.Second, vp8Key)
		requests := plis(p.src)
		a, v := play(subscribe(t, p.rs, "r"))
		p.run(time.Second, vp8Delta)
		if len(a.packets()) != 0 || len(v.packets()) != 0 {
			t.Error("a new viewer got muted media")
		}
		if plis(p.src) != requests {
			t.Error("got keyframe requests while muted")
		}
		p.mute(Muted{Audio: true})
		p.run(time.Second, vp8Key)
		if len(a.packets()) != 0 || len(v.packets()) != 25 || !v.packets()[0].Key {
			t.Errorf("got %d audio and %d video packets, want 0 and 25", len(a.packets()), len(v.packets()))
		}
	})
}

// The mute state also applies to a publisher that reconnects or takes over.
func TestMuteOutlivesThePublisher(t *testing.T) {
	withAVFixture(t, func(p *avFixture) {
		t := p.t
		p.mute(Muted{Video: true})
		_, before := p.counts()
		for _, leaves := range []bool{true, false} {
			if leaves {
				p.leave()
				p.audioSrc.close()
			}
			time.Sleep(takeoverCooldown)
			p.publisher = live(t, p.rs, "r", "main", ClaimConfig{Identity: "ann"})
			p.seqV = 100
			p.addAudio()
			p.run(time.Second, vp8Key)
			if _, frames := p.counts(); frames != before {
				t.Errorf("got %d frames of a muted publication (left: %v)", frames-before, leaves)
			}
			if info, err := p.rs.Info("r"); err != nil || info.Publications[0].Muted != (Muted{Video: true}) {
				t.Errorf("got %+v, %v", info.Publications, err)
			}
		}
		p.mute(Muted{})
		p.run(time.Second, vp8Key)
		if _, frames := p.counts(); frames != before+25 {
			t.Errorf("got %d frames after the mute, want 25", frames-before)
		}
	})
}

// A layer that is selected during a mute is received after it.
func TestMuteAndLayers(t *testing.T) {
	withSimulcast(t, func(p *simulcast) {
		t := p.t
		p.run(time.Second, "a", "b", "c")
		s := subscribe(t, p.rs, "r")
		_, v := play(s)
		if _, err := p.rs.Mute("r", "main", Muted{Video: true}); err != nil {
			t.Fatal(err)
		}
		if err := s.Select(Selection{RID: "c"}); err != nil {
			t.Fatal(err)
		}
		p.run(time.Minute, "a", "b", "c")
		p.want(v, "c")
		if _, err := p.rs.Mute("r", "main", Muted{}); err != nil {
			t.Fatal(err)
		}
		p.key("c")
		p.want(v, "c")
		if got := v.packets(); len(got) != 1 || !got[0].Key {
			t.Errorf("got %d packets, want the keyframe", len(got))
		}
	})
}

// A mute discards the viewer's remaining backlog.
func TestMuteDiscardsBacklog(t *testing.T) {
	withAVFixture(t, func(p *avFixture) {
		t := p.t
		p.padding = 1100
		p.run(2*time.Second, vp8Delta)
		w := realViewer(t, subscribe(t, p.rs, "r"))
		synctest.Wait()
		p.mute(Muted{Video: true})
		got := len(w.packets())
		if got == 0 || got > 25 {
			t.Fatalf("got %d packets at once, want a part of 50", got)
		}
		p.run(time.Second, vp8Delta)
		for _, packet := range w.packets()[got:] {
			if packet.SSRC == 2 {
				t.Fatal("got video while muted")
			}
		}
	})
}

func TestMuteErrors(t *testing.T) {
	var events []Event
	rs := newRooms(t, Config{OnEvent: func(e Event) { events = append(events, e) }})
	_, err := rs.Mute("r", "main", Muted{Audio: true})
	wantErr(t, "no room", err, ErrRoomNotFound)
	if _, err := rs.Create("r", Settings{}); err != nil {
		t.Fatal(err)
	}
	_, err = rs.Mute("r", "main", Muted{Audio: true})
	wantErr(t, "no publication", err, ErrPublicationNotFound)
	p := publish(t, rs, "r", "main", ClaimConfig{Session: "s", Identity: "ann", Name: "Ann"})
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	for range 2 { // the second call emits no event
		if info, err := rs.Mute("r", "main", Muted{Audio: true}); err != nil || info.Session != "s" || !info.Muted.Audio {
			t.Errorf("got %+v, %v", info, err)
		}
	}
	p.leave()
	if info, err := rs.Mute("r", "main", Muted{}); err != nil || info.Name != "main" || info.Muted != (Muted{}) {
		t.Errorf("unmute after the publisher left: got %+v, %v", info, err)
	}
	want := []Event{
		{Type: PublicationMuted, Room: "r", Publication: "main", Session: "s", Identity: "ann", Name: "Ann", Muted: Muted{Audio: true}},
		{Type: PublicationMuted, Room: "r", Publication: "main"},
	}
	for i := range events {
		events[i].Time = time.Time{}
	}
	if !slices.Equal(events, want) {
		t.Errorf("got %+v, want %+v", events, want)
	}
	for i := range maxMuted {
		name := fmt.Sprintf("p%d", i)
		p := publish(t, rs, "r", name, ClaimConfig{})
		if _, err := rs.Mute("r", name, Muted{Video: true}); err != nil {
			t.Fatal(err)
		}
		p.leave()
	}
	publish(t, rs, "r", "more", ClaimConfig{})
	if info, err := rs.Mute("r", "more", Muted{Video: true}); err != nil || !info.Muted.Video {
		t.Errorf("after many names: got %+v, %v, want muted video", info.Muted, err)
	}
	relayed, err := rs.Publish("r", "relayed", ClaimConfig{Relayed: &Relayed{Path: []string{"n2"}}})
	if err != nil {
		t.Fatal(err)
	}
	relayed.Mute(Muted{Video: true})
	r := relayed.room
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.muted) != maxMuted || !r.muted["more"].Video || !r.muted["relayed"].Video {
		t.Errorf("got %d names, %+v and %+v, want %d with both publications muted", len(r.muted), r.muted["more"], r.muted["relayed"], maxMuted)
	}
}
