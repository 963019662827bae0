package sfu

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/media/bitstream"
)

func TestDeriveRefuses(t *testing.T) {
	withTranscoded(t, vp8, func(p *transcoded) {
		derive := func(from *Track, kind, rid string) error {
			_, err := from.Derive(TrackConfig{Kind: kind, Codec: vp8, RID: rid}, newSource(p.t))
			return err
		}
		f := p.derive("t240", h264, size240)
		wantErr(t, "no RID", derive(p.source.track, "video", ""), errDerivedTrack)
		wantErr(t, "the alias", derive(p.source.track, "video", SourceRID), errDerivedTrack)
		wantErr(t, "audio", derive(p.source.track, "audio", "a"), errDerivedTrack)
		wantErr(t, "from a derived track", derive(f.track, "video", "a"), errDerivedSource)
		for range maxRunningTracks - 1 {
			wantErr(t, "a replacement", derive(p.source.track, "video", "a"), nil)
		}
		wantErr(t, "too many", derive(p.source.track, "video", "a"), ErrTooMany)
		_, err := p.AddTrack(TrackConfig{Kind: "audio", Codec: opus}, newSource(p.t))
		wantErr(t, "the publisher's own track", err, nil)
	})
}

func TestDerivedLayerEndsWithSource(t *testing.T) {
	withTranscoded(t, vp8, func(p *transcoded) {
		f, w := p.derive("t720", h264, size720), p.watch("H264")
		p.source.close()
		p.want(w, "none")
		f.frame(p.timestamp, false)
		if offered, running := p.follow().Offers()[0].Tracks, *p.running.Load(); len(offered) != 0 || len(running) != 0 {
			t.Errorf("got %d tracks offered and %d running, want none", len(offered), len(running))
		}
		_, err := p.source.track.Derive(TrackConfig{Codec: vp8, RID: "a"}, newSource(p.t))
		wantErr(t, "derive", err, ErrClosed)
	})
}

func TestDerivedLayerIsNotThePublisher(t *testing.T) {
	withTranscoded(t, vp8, func(p *transcoded) {
		f := p.derive("t720", h264, size720)
		for range 100 { // more than the source's bitrate, with loss
			p.run(40 * time.Millisecond)
			f.seq++
			f.send(p.timestamp, append([]byte{0x41, 0x9a}, make([]byte, 1000)...))
		}
		wantTrouble(t, "a lossy derived layer", p.Diagnose(time.Now()), "")
		info, _ := p.rs.Info("r")
		track := info.Publications[0].Tracks[0]
		if l := track.Layers; track.Codec != "VP8" || len(l) != 2 || l[0].Derived || l[0].RID != "" || !l[1].Derived || l[1].Codec != "H264" || !l[1].Active {
			t.Errorf("got %+v", track)
		}
		if total := p.rs.Stats(); track.Stats.Packets != 101 || total.Packets != 101 || total.Lost != 0 {
			t.Errorf("got %+v and %+v, want the source's 101 packets", track.Stats, total.TrackStats)
		}

		p.source.stopped = true
		p.run(takeoverSilence)
		next, err := p.rs.Publish("r", "", ClaimConfig{})
		if err != nil {
			t.Fatalf("takeover from a silent publisher: %v", err)
		}
		defer next.Close()
		p.run(silenceTimeout)
		wantTrouble(t, "only the derived layer flows", p.Diagnose(time.Now()), Silent)
	})
}

// A derived track is late and has no sender reports, which must not affect the clocks.
func TestDerivedLayerKeepsLipSync(t *testing.T) {
	withTranscoded(t, vp8, func(p *transcoded) {
		source := p.source.track
		source.SenderReport(1<<32, p.timestamp+9000, time.Now()) // 100 ms from the arrival times
		p.run(6 * time.Second)
		start := time.Now()
		before, _ := source.Clock(start)
		f := p.add("t240", h264, size240)
		p.derived = nil
		for i := range 100 {
			p.run(40 * time.Millisecond)
			f.frame(p.timestamp-45000, i == 0)
			now := time.Now()
			clock, _ := source.Clock(now)
			derived, _ := f.track.Clock(now)
			moment, reported, _ := f.track.Moment(now)
			if want := before + uint32(now.Sub(start)/time.Millisecond)*90; clock != want || derived != want || moment != want || !reported {
				t.Fatalf("got the clocks %d and %d and the moment %d (%t), want %d", clock, derived, moment, reported, want)
			}
		}
	})
}

func TestKeyframeRequestsGoToSource(t *testing.T) {
	withTranscoded(t, vp8, func(p *transcoded) {
		f := p.derive("t240", webrtc.RTPCodecCapability{MimeType: "video/H264", ClockRate: 90000}, size240)
		p.run(time.Second)
		for range 100 {
			f.track.RequestKeyframe()
		}
		p.run(200 * time.Millisecond)
		p.frame(true)
		p.run(3 * time.Second)
		if got := plis(p.source.source); got != 1 {
			t.Errorf("got %d requests to the publisher, want 1", got)
		}
	})
}

func TestFallbackAndReturn(t *testing.T) {
	for name, want := range map[string]Selection{"hint": {MaxHeight: 480}, "pinned": {RID: "t480"}} {
		fallback := map[string]string{"hint": "t240", "pinned": ""}[name]
		withTranscoded(t, vp8, func(p *transcoded) {
			f, w := p.derive("t480", h264, size480), p.watch("VP8", "H264")
			p.derive("t240", h264, size240)
			p.choose(w, want)
			p.want(w, "t480")

			f.close()
			p.want(w, fallback)
			if _, pinned := w.allocation.Ladder(time.Now()); pinned {
				t.Errorf("%s: the fallback does not adapt", name)
			}
			p.run(time.Second)
			if len(w.packets()) == 0 {
				t.Errorf("%s: got no video from the fallback", name)
			}
			f = p.derive("t480", h264, size480)
			p.want(w, "t480")

			f.stopped = true
			p.run(layerTimeout + 2*layerCheckInterval)
			p.want(w, fallback)
			f.stopped = false
			f.frame(p.timestamp, true)
			p.want(w, "t480")
		})
	}
}

// A transcoder has no output while its source is static, and lags when it resumes.
func TestStaticSourceMovesNoViewer(t *testing.T) {
	withTranscoded(t, vp8, func(p *transcoded) {
		f, small, full := p.derive("t240", h264, size240), p.watch("VP8", "H264"), p.watch("VP8", "H264")
		p.choose(small, Selection{MaxHeight: 240})
		binds := small.binds + full.binds
		for i := range time.Duration(40) {
			time.Sleep(500*time.Millisecond + i*53*time.Millisecond)
			p.timestamp += 90000
			p.source.frame(p.timestamp, true)
			time.Sleep(300 * time.Millisecond)
			f.frame(p.timestamp, true)
		}
		if got := small.binds + full.binds - binds; got != 0 {
			t.Errorf("got %d switches, want none", got)
		}
	})
}

func TestMuteWithholdsDerivedLayers(t *testing.T) {
	withTranscoded(t, vp8, func(p *transcoded) {
		f, w := p.derive("t240", h264, size240), p.watch("VP8", "H264")
		p.choose(w, Selection{MaxHeight: 240})
		p.muteVideo(true)
		sent := w.all
		late := p.derive("t480", h264, size480) // it starts during the mute
		p.frame(true)
		f.stopped, late.stopped = true, true // the transcoder gets no input
		p.run(5 * time.Second)
		p.want(w, "t240")
		wantTrouble(t, "muted", w.Diagnose(time.Now()), MutedMedia)

		last := p.timestamp
		p.muteVideo(false)
		p.run(3 * time.Second) // until the publisher's next keyframe
		p.want(w, "t240")
		f.stopped, late.stopped = false, false
		for _, f := range p.derived { // output for frames from before the end of the mute
			f.frame(last-3600, true)
			f.frame(last, false)
		}
		joined := p.watch("H264")
		for _, f := range p.derived {
			var resumed, fresh viewer
			f.track.Feed(&resumed, f.track.newest-2)()
			f.track.Feed(&fresh, f.track.Before(time.Now().Add(-time.Minute)))()
			if got := w.all - sent + joined.all + resumed.all + fresh.all; got != 0 {
				t.Errorf("%s: got %d packets from the mute, want none", f.track.cfg.RID, got)
			}
		}
		p.frame(true)
		if got := w.packets(); len(got) != 1 || !got[0].Key || joined.all != 1 {
			t.Errorf("got %d and %d packets after the mute, want a keyframe each", len(got), joined.all)
		}
	})
}

// On an edge, the upstream node describes the layers and sends only those that are wanted.
func TestRelayedDerivedLayers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rs := newRooms(t, Config{})
		c, err := rs.Publish("r", "", ClaimConfig{Video: true, Relayed: &Relayed{Path: []string{"owner"}}})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		p := &transcoded{Claim: c, t: t, rs: rs}
		add := func(rid string, codec webrtc.RTPCodecCapability, size bitstream.Size) *videoFeed {
			f := &videoFeed{source: newSource(t), size: size}
			f.track, err = c.AddTrack(TrackConfig{Kind: "video", Codec: codec, RID: rid, Derived: rid != ""}, numberedFeed{f})
			if err != nil {
				t.Fatal(err)
			}
			if rid != "" {
				f.track.Describe(LayerInfo{RID: rid, Width: size.Width, Height: size.Height, Active: true})
			}
			return f
		}
		p.source = add("", h264, size720)
		small, same := add("t240", h264, size240), add("t720", h264, size720)
		wantErr(t, "start", c.Start(), nil)
		p.frame(true)
		w := p.watch("H264")
		p.wantListed(w, "source", "t240")
		if offered := p.follow().Offers()[0].Tracks; !slices.Equal(offered, []*Track{p.source.track, same.track, small.track}) || !same.track.Offer().Layer.Derived {
			t.Errorf("got %v and %+v", offered, same.track.Offer())
		}

		p.source.track.SenderReport(1<<32, p.timestamp, time.Now())
		same.frame(p.timestamp-45000, true)
		for _, what := range []string{"before", "after"} {
			want, _ := p.source.track.Clock(time.Now())
			if got, _ := same.track.Clock(time.Now()); got != want {
				t.Errorf("%s its first report: got the clock %d, want %d", what, got, want)
			}
			same.track.SenderReport(1<<32, p.timestamp, time.Now())
		}

		p.source.track.DescribeBFrames(true)
		p.want(w, "t720")
		p.source.stopped, p.derived = true, []*videoFeed{same}
		p.run(silenceTimeout)
		wantTrouble(t, "the source has stopped", w.Diagnose(time.Now()), Silent)
		p.source.track.Describe(LayerInfo{Width: 1280, Height: 720, Active: true})
		p.frame(true)
		p.run(videoStallTimeout + time.Second)
		wantTrouble(t, "the source is not relayed", w.Diagnose(time.Now()), "")
		p.want(w, "t720")
		if p.source.track.Wanted() || small.track.Wanted() {
			t.Error("a layer without viewers is wanted")
		}
	})
}

// A viewer must not be moved up to a layer that only seems to fit its link.
func TestLaggingDerivedLayerKeepsItsCost(t *testing.T) {
	withTranscoded(t, vp8, func(p *transcoded) {
		steady, lagging := p.derive("v360", vp8, bitstream.Size{Width: 640, Height: 360}), p.derive("v180", vp8, bitstream.Size{Width: 320, Height: 180})
		for i := range 100 {
			lagging.stopped = i%3 != 0
			p.run(time.Millisecond)
		}
		now := time.Now()
		if got, want := lagging.track.wireRate(now), steady.track.wireRate(now); got < want*9/10 || got > want*11/10 {
			p.t.Errorf("got %d bit/s, want about %d", got, want)
		}
	})
}
