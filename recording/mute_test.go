package recording_test

import (
	"strings"
	"testing"
	"time"

	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/recording"
)

func (n *node) mute(at time.Duration, m sfu.Muted) {
	n.b.until(at)
	_, err := n.cfg.Rooms.Mute(room, "main", m)
	n.b.must(err)
}

func TestMute(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		n.publish(b.avSenders(0, 40*second))
		id := n.start()
		n.mute(2990*ms, sfu.Muted{Audio: true, Video: true})
		n.mute(32290*ms, sfu.Muted{})
		n.mute(37990*ms, sfu.Muted{Audio: true})
		b.until(41 * second)
		m := n.finish(id, 1)
		b.wantPart(m.Parts[0], []int{300, 435}, "video muted 3000+30000", "audio muted 3000+29300", "audio muted 38000+2000")
		b.wantInSync(n.file(m, 0))
		if !m.Complete {
			b.Error("got an incomplete recording, want a complete one")
		}
	})
}

// A resumed recording starts at the last keyframe, but never includes muted media.
func TestMutedMediaIsNotRecorded(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		n.publish(b.avSenders(0, 4*second))
		n.mute(second, sfu.Muted{Audio: true})
		n.mute(2590*ms, sfu.Muted{})
		b.until(2900 * ms)
		m, err := n.Resume(recording.Manifest{ID: strings.Repeat("a", 26), Room: room, Nodes: []string{"n0"}})
		b.must(err)
		b.until(5 * second)
		b.wantPart(n.finish(m.ID, 1).Parts[0], []int{60, 70})
	})
}

func TestLateMutedKeyframe(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		v, _ := b.avSenders(0, 4*second)
		var held []*rtp.Packet
		v.Edit = func(at time.Duration, f *frame) {
			switch at.Milliseconds() {
			case 2000:
				f.Network = func(p []*rtp.Packet) []*rtp.Packet { held = p[:1:1]; return p[1:] }
			case 2400:
				f.Network = func(p []*rtp.Packet) []*rtp.Packet { return append(held, p...) }
			}
		}
		n.publish(v)
		n.mute(500*ms, sfu.Muted{Video: true})
		n.mute(2390*ms, sfu.Muted{})
		b.until(2800 * ms)
		id := n.start()
		b.until(5 * second)
		if p := n.finish(id, 1).Parts[0]; 2800+p.Start < 2390 {
			b.Errorf("muted until 2390, file begins at %d, %d frames", 2800+p.Start, p.Tracks[0].Frames)
		}
	})
}

func TestLateMutedAudio(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		_, v := b.avSenders(0, 4*second)
		var held []*rtp.Packet
		v.Edit = func(at time.Duration, f *frame) {
			switch at.Milliseconds() {
			case 2300:
				f.Network = func(p []*rtp.Packet) []*rtp.Packet { held = p; return nil }
			case 2400:
				f.Network = func(p []*rtp.Packet) []*rtp.Packet { return append(held, p...) }
			}
		}
		n.publish(v)
		id := n.start()
		n.mute(490*ms, sfu.Muted{Audio: true})
		n.mute(2390*ms, sfu.Muted{})
		b.until(5 * second)
		b.wantPart(n.finish(id, 1).Parts[0], []int{105}, "audio muted 500+1900")
	})
}

func TestNoKeyframeAfterAMute(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		v, a := b.avSenders(0, 60*second)
		v.Edit = during(2*second, time.Hour, dropKeyframe)
		n.publish(v, a)
		id := n.start()
		n.mute(1500*ms, sfu.Muted{Video: true})
		n.mute(2500*ms, sfu.Muted{})
		b.until(61 * second)
		b.wantComplete(n.finish(id, 1), false)
	})
}
