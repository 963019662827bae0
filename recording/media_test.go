package recording_test

import (
	"slices"
	"testing"
	"time"

	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// wantInSync checks that the flashes and beeps coincide.
func (b *fixture) wantInSync(file string) {
	b.Helper()
	all := offsets(b.T, file)
	median, spread := all[len(all)/2], all[len(all)-1]-all[0]
	b.Logf("%d flashes: audio %v after video, spread %v", len(all), median, spread)
	if median.Abs() >= 20*ms || spread >= 10*ms {
		b.Error("want less than 20 ms, and a spread below 10 ms")
	}
}

func TestLipSync(t *testing.T) {
	for _, c := range []struct {
		name                  string
		length, late, reports time.Duration
		drift                 float64
		sync                  string
	}{
		{"on time", 10 * second, 0, 0, 0, "reports"},
		{"video 300 ms late", 10 * second, 300 * ms, 0, 0, "reports"},
		{"and reports after 5 s", 10 * second, 300 * ms, 5 * second, 0, "reports"},
		{"a clock 100 ppm off", driftDuration, 0, 0, 100e-6, "reports"},
		{"no reports", 10 * second, 0, recordingtest.Never, 0, "arrival"},
	} {
		t.Run(c.name, func(t *testing.T) {
			runFixture(t, func(b *fixture, n *node) {
				video, audio := b.avSenders(0, c.length)
				video.Late, video.Reports, audio.Reports, video.Drift = c.late, c.reports, c.reports, c.drift
				n.publish(video, audio)
				id := n.start()
				b.until(c.length + second)
				m := n.finish(id, 1)
				p := m.Parts[0]
				b.wantPart(p, []int{video.Sent(), audio.Sent()})
				b.wantInSync(n.file(m, 0))
				if !m.Complete || p.Sync != c.sync || (time.Duration(p.AVOffset)*ms-c.late).Abs() > 2*ms || (time.Duration(m.Duration)*ms-c.length).Abs() > 5*ms {
					b.Errorf("got complete %v, sync %s, A/V offset %d ms, duration %d ms", m.Complete, p.Sync, p.AVOffset, m.Duration)
				}
			})
		})
	}
}

// TestIrregularPublishers records ten seconds with one irregularity in each case.
func TestIrregularPublishers(t *testing.T) {
	type edit = func(time.Duration, *frame)
	var held []*rtp.Packet
	jump := func(by uint32) edit { return during(4300*ms, time.Hour, func(f *frame) { f.Offset = by }) }
	for _, c := range []struct {
		name         string
		video, audio edit
		frames       []int
		gaps         []string
		incomplete   bool
	}{
		{name: "timestamps jump ahead", video: jump(1 << 30), audio: jump(1 << 29), frames: []int{300, 500}},
		{name: "timestamps jump back", video: jump(3 << 30), frames: []int{300, 500}},
		{name: "sequence numbers jump", video: during(4*second, 4010*ms, func(f *frame) { f.Skip = 20000 }), frames: []int{300, 500}},
		{name: "packets are duplicated and reversed", frames: []int{300, 500}, video: during(2*second, 8*second, func(f *frame) {
			f.Network = func(p []*rtp.Packet) (out []*rtp.Packet) {
				held = append(held, p...)
				if f.N%10 == 9 {
					out, held = slices.Repeat(held, 2), nil
				}
				slices.Reverse(out)
				return out
			}
		})},
		{name: "a video frame is lost", video: during(4500*ms, 4510*ms, losePackets), frames: []int{285, 500}, gaps: []string{"video loss 4500+500"}, incomplete: true},
		{name: "a video frame in the last GOP is lost", video: during(9500*ms, 9510*ms, losePackets), frames: []int{285, 500}, gaps: []string{"video loss 9500+500"}, incomplete: true},
		{name: "an audio packet is lost", audio: during(3*second, 3010*ms, losePackets), frames: []int{300, 499}, gaps: []string{"audio loss 3000+20"}, incomplete: true},
		{
			name: "network outage", video: during(3*second, 6*second, losePackets), audio: during(3*second, 6*second, losePackets),
			frames: []int{210, 350}, gaps: []string{"video loss 3000+3000", "audio loss 3000+3000"}, incomplete: true,
		},
		{name: "the first keyframe is not sent", video: during(0, ms, skipFrame), frames: []int{270, 500}, gaps: []string{"video no-keyframe 0+1000"}, incomplete: true},
		{name: "no keyframe is sent", frames: []int{500}, gaps: []string{"video no-keyframe 0+10000"}, incomplete: true, video: during(0, time.Hour, dropKeyframe)},
		{name: "the camera pauses", video: during(3*second, 7*second, skipFrame), frames: []int{180, 500}, gaps: []string{"video paused 3000+4000"}},
		{name: "the camera starts late", video: during(0, 6*second, skipFrame), frames: []int{120, 500}},
		{name: "the microphone starts late", audio: during(0, 6*second, skipFrame), frames: []int{300, 200}},
		{name: "the microphone ends early", audio: during(6*second, time.Hour, skipFrame), frames: []int{300, 300}, gaps: []string{"audio paused 6000+4000"}},
		{name: "DTX", frames: []int{300, 500 - 6*35}, audio: during(2*second, 8*second, func(f *frame) {
			if f.N > 0 && f.N < 20 || f.N > 33 {
				skipFrame(f)
			}
		})},
		{name: "audio only", video: during(0, time.Hour, skipFrame), frames: []int{500}},
		{name: "video only", audio: during(0, time.Hour, skipFrame), frames: []int{300}},
	} {
		t.Run(c.name, func(t *testing.T) {
			runFixture(t, func(b *fixture, n *node) {
				video, audio := b.avSenders(0, 10*second)
				video.Edit, audio.Edit = c.video, c.audio
				n.publish(video, audio)
				id := n.start()
				b.until(11 * second)
				m := n.finish(id, 1)
				b.wantPart(m.Parts[0], c.frames, c.gaps...)
				if m.Complete == c.incomplete || m.Duration < 9995 || m.Duration > 10005 {
					b.Errorf("got complete %v, duration %d ms", m.Complete, m.Duration)
				}
				if len(c.frames) == 2 {
					b.wantInSync(n.file(m, 0))
				}
			})
		})
	}
}

func TestLostPacketRanges(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		var sent []uint16
		_, audio := b.avSenders(0, 3*second)
		audio.Edit = during(second, 1060*ms, func(f *frame) {
			f.Network = func(p []*rtp.Packet) []*rtp.Packet { sent = append(sent, p[0].SequenceNumber); return nil }
		})
		n.publish(audio)
		id := n.start()
		b.until(4 * second)
		p := n.finish(id, 1).Parts[0]
		if r := p.Missing[0].Ranges; len(r) != 1 || uint16(r[0][0]) != sent[0] || uint16(r[0][1]) != sent[2] {
			b.Errorf("got ranges %v, want packets %v", r, sent)
		}
		if got := p.Tracks[0]; got.Lost != 3 || got.Packets != 147 || got.Silence != 3 {
			b.Errorf("got %+v", got)
		}
	})
}

func TestEncoderStartsWithItsLastKeyframe(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		n.publish(b.avSenders(0, 0))
		b.until(5700 * ms)
		id := n.start(func(o *recording.Options) { o.Auto = false })
		b.until(7990 * ms)
		m := n.finish(id, 1)
		b.wantPart(m.Parts[0], []int{90, 115})
		if got := m.Parts[0].Start; got != -700 || !m.Complete {
			b.Errorf("got start %d ms and complete %v, want -700 and true", got, m.Complete)
		}
	})
}

func TestStopWithinAFrame(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		n.publish(&sender{Clip: videoClip(b.T, "H264", recordingtest.Large), Edit: during(2*second, 3*second, func(f *frame) {
			f.Network = func(p []*rtp.Packet) []*rtp.Packet { return p[:len(p)-1] }
		})})
		id := n.start()
		b.until(2001 * ms)
		b.wantPart(n.finish(id, 1).Parts[0], []int{60})
	})
}

func TestSizeChanges(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		video, audio := b.avSenders(0, 6*second)
		large := videoClip(b.T, "H264", recordingtest.Large)
		video.Edit = during(2*second, 4*second, func(f *frame) { f.Data = large.Frames[f.N] })
		n.publish(video, audio)
		id := n.start()
		b.until(7 * second)
		p := n.finish(id, 1).Parts[0]
		b.wantPart(p, []int{180, 300})
		b.wantWidths(p, 160, 320, 160)
		if got := p.Tracks[0]; got.Width != 320 || got.Epochs[1].At != 2000 {
			b.Errorf("got %+v", got)
		}
	})
}

// wantWidths checks the width of each video epoch.
func (b *fixture) wantWidths(p recording.Part, want ...int) {
	b.Helper()
	var got []int
	for _, e := range p.Tracks[0].Epochs {
		got = append(got, e.Width)
	}
	if !slices.Equal(got, want) {
		b.Errorf("part %d: got widths %v, want %v", p.N, got, want)
	}
}

func TestSSRCChange(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		video, audio := b.avSenders(0, 3*second)
		video2, audio2 := b.avSenders(3*second, 6*second)
		n.publish(video, audio, video2, audio2)
		id := n.start()
		b.until(7 * second)
		m := n.finish(id, 1)
		b.wantPart(m.Parts[0], []int{180, 300})
		b.wantInSync(n.file(m, 0))
		if e := m.Parts[0].Tracks[0].Epochs; len(e) != 2 || e[1].At != 3000 || e[0].SSRC == e[1].SSRC {
			b.Errorf("got the epochs %+v", e)
		}
	})
}

func TestSimulcast(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		low, audio := b.avSenders(0, 15*second)
		low.RID = "q"
		n.publish(low, audio, &sender{Clip: videoClip(b.T, "H264", recordingtest.Large), RID: "f", To: 15 * second, Edit: during(4400*ms, 10*second, skipFrame)})
		b.until(900 * ms)
		best, all := n.start(), n.start(func(o *recording.Options) { o.Layers = recording.AllLayers })
		b.until(14990 * ms)
		m := n.finish(best, 1)
		b.wantPart(m.Parts[0], []int{450, 750})
		b.wantWidths(m.Parts[0], 320, 160, 320)
		b.wantInSync(n.file(m, 0))
		m = n.finish(all, 2)
		b.wantPart(m.Parts[0], []int{282, 750}, "video paused 4400+5600")
		b.wantPart(m.Parts[1], []int{450, 750})
		if m.Parts[0].RID != "f" || m.Parts[1].RID != "q" {
			b.Errorf("got the layers %s and %s", m.Parts[0].RID, m.Parts[1].RID)
		}
	})
}

func TestPublisherReturns(t *testing.T) {
	for _, c := range []struct {
		name, codec, identity string
		parts                 int
	}{
		{"same publisher", "H264", "", 1},
		{"with another codec", "VP8", "", 2},
		{"another identity", "H264", "bob", 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			runFixture(t, func(b *fixture, n *node) {
				n.publish(b.avSenders(0, 5*second))
				id := n.start()
				b.until(15 * second)
				video, audio := b.avSenders(15*second, 20*second)
				video.Clip, video.Late = videoClip(b.T, c.codec, recordingtest.Small), 400*ms // audio is written before the codec is known
				b.publish("main", c.identity, []*node{n}, video, audio)
				b.until(21 * second)
				m := n.finish(id, c.parts)
				if !m.Complete || m.Duration != 20000 {
					b.Errorf("got complete %v, duration %d ms", m.Complete, m.Duration)
				}
				b.wantInSync(n.file(m, 0))
				if c.parts == 1 {
					b.wantPart(m.Parts[0], []int{300, 500}, "video off-air 5000+10000", "audio off-air 5000+10000")
					return
				}
				b.wantPart(m.Parts[0], []int{150, 250})
				b.wantPart(m.Parts[1], []int{150, 250})
				if p := m.Parts[1]; p.Start != 15000 || p.Identity != c.identity || (p.Format == "webm") != (c.codec == "VP8") {
					b.Errorf("got %+v", p)
				}
			})
		})
	}
}

func TestScreenAndCamera(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		share := func(from time.Duration) {
			b.until(from)
			screen, _ := b.avSenders(from, from+2*second)
			b.publish("screen", "", []*node{n}, screen)
		}
		share(0)
		all := n.start()
		b.until(second)
		n.publish(b.avSenders(second, 50*second))
		one := n.start(func(o *recording.Options) { o.Publication = "main" })
		share(45 * second) // after the rejoin time
		b.until(51 * second)
		b.wantPart(n.finish(one, 1).Parts[0], []int{1470, 2450})
		m := n.finish(all, 3)
		for i, want := range []struct {
			publication string
			start       int64
		}{{"main", 1000}, {"screen", 0}, {"screen", 45000}} {
			if p := m.Parts[i]; p.Publication != want.publication || p.Start != want.start || len(p.Missing) > 0 {
				b.Errorf("part %d is %+v, want %v", i, p, want)
			}
		}
	})
}

// Timestamps that race ahead must not turn seconds of packets into hours of silence.
func TestSilenceIsBounded(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		_, audio := b.avSenders(0, 10*second)
		audio.Edit = func(at time.Duration, f *frame) { f.Offset = uint32(at/(20*ms)) * 9 * 48000 }
		n.publish(audio)
		id := n.start()
		b.until(11 * second)
		if got := n.finish(id, 1).Parts[0].Tracks[0]; got.Frames != 500 || got.Silence > 100*50 {
			b.Errorf("got %+v", got)
		}
	})
}

func TestOutageResemblingSequenceReset(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		v, _ := b.avSenders(0, 12*second)
		v.Edit = during(3*second, 9*second, func(f *frame) { losePackets(f); f.Skip = 19 }) // 600 packets/s
		n.publish(v)
		id := n.start()
		b.until(13 * second)
		b.wantComplete(n.finish(id, 1), false)
	})
}

func TestStartWithoutACachedKeyframe(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		v, a := b.avSenders(0, 25*second)
		v.Edit = during(second, 21*second, dropKeyframe)
		n.publish(v, a)
		b.until(20890 * ms)
		id := n.start(func(o *recording.Options) { o.Auto = false })
		b.until(26 * second)
		b.wantComplete(n.finish(id, 1), true)
	})
}

func TestFutureTimestampsKeepNextSession(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		v, a := b.avSenders(0, 10*second)
		v.Edit = during(8*second, time.Hour, func(f *frame) { f.Offset = 8 * 90000 })
		n.publish(v, a)
		id := n.start()
		b.until(11 * second)
		n.publish(b.avSenders(11*second, 17*second))
		b.until(18 * second)
		if m := n.finish(id, 1); m.Parts[0].Tracks[0].Frames != 480 {
			b.Errorf("got %+v, want all 480 frames", m.Parts[0].Tracks[0])
		}
	})
}
