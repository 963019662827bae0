package sfu

import (
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/media/bitstream"
)

// deriveAll adds H264 and VP8 layers of three sizes, in no useful order.
func (p *transcoded) deriveAll() {
	p.derive("t240v", vp8, size240)
	p.derive("t720", h264, size720)
	p.derive("t480v", vp8, size480)
	p.derive("t240", h264, size240)
	p.derive("t720v", vp8, size720)
	p.derive("t480", h264, size480)
	p.run(time.Second)
}

func TestOptionsFollowTheOffer(t *testing.T) {
	withTranscoded(t, vp8, func(p *transcoded) {
		p.deriveAll()
		for _, c := range []struct {
			codecs, listed []string
			best           string
		}{
			{[]string{"VP8", "H264"}, []string{"source", "t480", "t240"}, ""},
			{[]string{"VP8"}, []string{"source", "t480v", "t240v"}, ""},
			{[]string{"H264"}, []string{"t720", "t480", "t240"}, "t720"},
			{[]string{"AV1"}, nil, "none"},
		} {
			w := p.watch(c.codecs...)
			p.want(w, c.best)
			p.wantListed(w, c.listed...)
			if rungs, _ := w.allocation.Ladder(time.Now()); len(rungs) != len(c.listed) {
				t.Errorf("%v: got %d rungs to adapt to, want %d", c.codecs, len(rungs), len(c.listed))
			}
			for _, rid := range []string{"source", "t720", "t720v", "t480", "t480v"} {
				var want error
				if !slices.Contains(c.listed, rid) {
					want = ErrNoLayer
				}
				wantErr(t, "select "+rid, w.Select(Selection{RID: rid}), want)
			}
		}
	})
}

// Whatever happens to the layers, a viewer's ladder has only its codecs, and one layer of
// each size.
func TestOptionsUnderChurn(t *testing.T) {
	withTranscoded(t, vp8, func(p *transcoded) {
		rng := rand.New(rand.NewPCG(1, 2))
		codecs := [][]string{{"VP8"}, {"H264"}, {"VP8", "H264"}}
		viewers := []watcher{p.watch(codecs[0]...), p.watch(codecs[1]...), p.watch(codecs[2]...)}
		running := map[string]*videoFeed{}
		for range 150 {
			codec, size := []webrtc.RTPCodecCapability{vp8, h264}[rng.IntN(2)], []bitstream.Size{size720, size480, size240}[rng.IntN(3)]
			rid := codec.MimeType + string(rune('a'+size.Height/240))
			switch f := running[rid]; {
			case f == nil:
				running[rid] = p.derive(rid, codec, size)
			case rng.IntN(2) == 0:
				f.stopped = !f.stopped
			default:
				f.close()
				delete(running, rid)
				p.derived = slices.DeleteFunc(p.derived, func(o *videoFeed) bool { return o == f })
			}
			_ = viewers[rng.IntN(3)].Select(Selection{MaxHeight: 240 * rng.IntN(4)}) // it fails if no layer is that small
			p.frame(rng.IntN(2) == 0)
			p.run(time.Duration(rng.IntN(400)) * time.Millisecond)
			for i, w := range viewers {
				if track, ok := w.from().(*Track); ok && (!slices.Contains(codecs[i], track.codecName()) || i != 1 && track.cfg.Derived && track.frameSize() == size720) {
					t.Fatalf("a viewer of %v receives %s", codecs[i], track.cfg.RID)
				}
				top := w.allocation.ceiling.Load()
				if top == nil {
					continue
				}
				area := size720.Area() + 1
				for _, r := range top.options.ladders.get(time.Now()).renditions {
					if !slices.Contains(codecs[i], r.track.codecName()) || r.track.frameSize().Area() >= area {
						t.Fatalf("a viewer of %v may adapt to %s, after an area of %d", codecs[i], r.track.cfg.RID, area)
					}
					area = r.track.frameSize().Area()
				}
			}
		}
	})
}

func TestSwitchBetweenCodecs(t *testing.T) {
	withTranscoded(t, vp8, func(p *transcoded) {
		p.deriveAll()
		w := p.watch("VP8", "H264")
		p.choose(w, Selection{MaxHeight: 480})
		p.want(w, "t480")
		if got := w.packets(); w.format.PayloadType != 97 || len(got) != 1 || !got[0].Key {
			t.Errorf("got the format %+v and %d packets, want a keyframe with the payload type of H264", w.format, len(got))
		}
		binds := w.binds
		for range 5 {
			p.run(time.Second)
			p.frame(true)
		}
		if w.binds != binds {
			t.Errorf("got %d more switches, want none", w.binds-binds)
		}
		p.choose(w, Selection{RID: SourceRID})
		p.want(w, "")
		r, _ := w.Reception()
		if _, selected := w.Layers(); selected != SourceRID || r.RID != "" || w.format.PayloadType != 96 {
			t.Errorf("got the layer %q, %+v and %+v", selected, r, w.format)
		}
	})
}

// The alias selects the best simulcast layer, unless a layer has that name. Derived layers
// start below the smallest one.
func TestSimulcastWithDerivedLayers(t *testing.T) {
	for small, want := range map[string]string{"l": "h", SourceRID: SourceRID} {
		synctest.Test(t, func(t *testing.T) {
			rs := newRooms(t, Config{})
			s := publishLayers(t, rs, map[string]bitstream.Size{"h": size720, small: size480}, small, "h")
			s.run(time.Second, small, "h")
			p := &transcoded{Claim: s.Claim, t: t, rs: rs, source: &videoFeed{track: s.layers["h"].track}}
			p.derive("t480", h264, size480)
			p.derive("t240", h264, size240)
			w := p.watch("VP8", "H264")
			p.wantListed(w, "h", small, "t240")
			wantErr(t, "select", w.Select(Selection{RID: SourceRID}), nil)
			s.key(small)
			p.want(w, want)

			wantErr(t, "select", w.Select(Selection{RID: "t240"}), nil)
			if rid, needed := p.Demand(); rid != "h" || !needed {
				t.Errorf("got the advice %q, %t, want the transcoder's source", rid, needed)
			}
		})
	}
}

func TestViewerWaitsForItsCodec(t *testing.T) {
	withTranscoded(t, h264, func(p *transcoded) {
		w := p.watch("VP8")
		check := func(what string, want Trouble) { wantTrouble(t, what, w.Diagnose(time.Now()), want) }
		p.run(transcoderStartTimeout - time.Second)
		check("starting", "")
		p.run(time.Second)
		check("missing", CodecRefused)
		wantTrouble(t, "no codec to convert to", p.watch("AV1").Diagnose(time.Now()), CodecRefused)
		f := p.add("t720v", vp8, size720)
		check("no keyframe yet", CodecRefused)
		f.frame(p.timestamp, true)
		p.want(w, "t720v")
		if got := w.packets(); len(got) != 1 || !got[0].Key {
			t.Errorf("got %d packets, want the first keyframe", len(got))
		}
		check("serving", "")
		f.stopped = true
		p.run(transcoderStartTimeout)
		check("restarting", "")
		p.frame(true)
		p.run(2 * time.Second)
		check("stalled", CodecRefused)
		f.close()
		p.want(w, "none")
		check("ended", CodecRefused)
		p.muteVideo(true)
		check("muted", MutedMedia)
	})
}

func TestBFramesAreRepaired(t *testing.T) {
	withTranscoded(t, h264, func(p *transcoded) {
		w, follower := p.watch("H264", "VP8"), p.follow()
		p.clip = readClip(t, "bframes.h264")
		p.timestamp = uint32(len(p.clip)-1) * 3600
		p.run(2 * time.Second)
		p.want(w, "none")
		if o := follower.Offers()[0]; o.Demand != (Demand{H264: NeedAll}) || !o.Tracks[0].Offer().BFrames {
			t.Errorf("got %+v and %+v", o.Demand, o.Tracks[0].Offer())
		}
		wantTrouble(t, "starting", w.Diagnose(time.Now()), "")
		p.run(transcoderStartTimeout)
		wantTrouble(t, "missing", w.Diagnose(time.Now()), BFrames)

		p.derive("same", vp8, p.source.track.frameSize())
		p.run(time.Second)
		p.want(w, "same")
		p.wantListed(w, "same")
		wantTrouble(t, "serving", w.Diagnose(time.Now()), "")
		wantTrouble(t, "publisher", p.Diagnose(time.Now()), BFrames)

		p.clip, p.source.size = nil, size720
		p.frame(true)
		p.run(recurrenceWindow)
		wantTrouble(t, "in order again", p.Diagnose(time.Now()), "")
		p.frame(true)
		p.want(w, "")
	})
}

// H265 with B-frames is forwarded until a derived layer replaces it.
func TestH265BFramesAreRepaired(t *testing.T) {
	withTranscoded(t, webrtc.RTPCodecCapability{MimeType: "video/H265", ClockRate: 90000}, func(p *transcoded) {
		w, only := p.watch("H265", "H264"), p.watch("H265")
		p.source.track.DescribeBFrames(true)
		p.want(w, "")
		if got := p.follow().Offers()[0].Demand; got != (Demand{H264: NeedAll}) {
			t.Errorf("got %+v", got)
		}
		p.derive("t720", h264, size720)
		p.want(w, "t720")
		p.want(only, "")
	})
}

// A viewer keeps the old program until the new one has a layer that it can play.
func TestProgramSwitchWaitsForTranscoder(t *testing.T) {
	for _, starts := range []bool{true, false} {
		withTranscoded(t, vp8, func(p *transcoded) {
			next, w := publishTranscoded(p.t, p.rs, "next", h264, ClaimConfig{}), p.watch("VP8")
			wantErr(t, "put", p.rs.Put("r", Settings{Transcode: true, Program: "next"}), nil)
			p.run(transcoderStartTimeout - time.Second)
			p.want(w, "")
			if starts {
				next.frame(true)
				next.derive("t720v", vp8, size720)
				p.want(w, "t720v")
			} else {
				p.run(2 * time.Second)
				p.want(w, "none")
			}
		})
	}
}

func TestCodecsWithTranscoding(t *testing.T) {
	withTranscoded(t, webrtc.RTPCodecCapability{MimeType: "video/AV1", ClockRate: 90000}, func(p *transcoded) {
		s := subscribe(t, p.rs, "r")
		for transcode, want := range map[bool][]string{true: {"video/AV1", "video/H264", "video/VP8"}, false: {"video/AV1"}} {
			wantErr(t, "put", p.rs.Put("r", Settings{Transcode: transcode}), nil)
			var got []string
			for _, c := range s.Codecs() {
				got = append(got, c.MimeType)
			}
			if !slices.Equal(got, want) {
				t.Errorf("transcode %t: got %v, want %v", transcode, got, want)
			}
		}
	})
}

// Adaptation asks for every viewer's ladder several times a second.
func TestLadderDoesNotAllocate(t *testing.T) {
	withTranscoded(t, vp8, func(p *transcoded) {
		p.deriveAll()
		a, b, now := p.watch("VP8"), p.watch("H264"), time.Now()
		if got := testing.AllocsPerRun(100, func() { a.allocation.Ladder(now); b.allocation.Ladder(now) }); got != 0 {
			t.Errorf("got %v allocations, want none", got)
		}
	})
}

// A viewer whose offer lacks an uncommon H264 profile gets the source only until a derived
// layer replaces it. Every decoder plays High, whatever it offers.
func TestUncommonProfileIsConverted(t *testing.T) {
	for profile, want := range map[byte]string{244: "t720", 100: ""} {
		withTranscoded(t, h264, func(p *transcoded) {
			pub := publishCodec(p.t, p.rs, "r", "next", h264, ClaimConfig{})
			wantErr(t, "start", pub.Start(), nil)
			p.Close()
			p.Claim, p.source = pub.Claim, &videoFeed{source: pub.src, track: pub.track, size: size720}
			p.frame(false)
			capable, w := p.watch("H264"), watcher{subscribe(p.t, p.rs, "r"), &viewer{}}
			w.start([kinds]sink{video: {out: w.viewer, format: plays("video/H264"), lacksProfile: func(c webrtc.RTPCodecCapability) bool {
				return announcedH264Profile(c.SDPFmtpLine) != 66
			}}})
			p.source.send(p.timestamp+3600, []byte{24, 0, 4, 0x67, profile, 0, 0x1f, 0, 2, 0x68, 0xce, 0, 2, 0x65, 0x88})
			p.want(w, "")
			if got := p.follow().Offers()[0].Demand; (got.H264 == NeedAll) != (want != "") {
				t.Errorf("profile %d: got %+v", profile, got)
			}
			p.derive("t720", h264, size720)
			p.want(w, want)
			p.want(capable, "")
		})
	}
}
