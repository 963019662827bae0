package recording_test

import (
	"cmp"
	"math"
	"testing"
	"time"

	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// wantClocks compares the measured rate of each track's clock, as a multiple of the negotiated
// rate. Zero means that the clock is not reported as wrong.
func (b *fixture) wantClocks(p recording.Part, video, audio float64) {
	b.Helper()
	for i, want := range []float64{video * 90000, audio * 48000} {
		if got := float64(p.Tracks[i].WrongClock); math.Abs(got-want) > want/25 {
			b.Errorf("%s: got a wrong clock of %v Hz, want %v", p.Tracks[i].Kind, got, want)
		}
	}
}

// stall holds back the packets of a period and sends them in a burst at its end.
func stall(from, to time.Duration) func(time.Duration, *frame) {
	var held []*rtp.Packet
	return func(at time.Duration, f *frame) {
		f.Network = func(p []*rtp.Packet) (out []*rtp.Packet) {
			held = append(held, p...)
			if at < from || at >= to {
				out, held = held, nil
			}
			return out
		}
	}
}

func TestWrongClock(t *testing.T) {
	for _, c := range []struct {
		name         string
		video, audio float64 // speed of the clock; 0: correct
		reports      time.Duration
		start        time.Duration
		edit         func() func(time.Duration, *frame)
		frames       []int
		gaps         []string
	}{
		{name: "video at half speed", video: 0.5, reports: recordingtest.Never},
		{name: "video at double speed, with reports", video: 2},
		{name: "video in milliseconds", video: 1. / 90},
		{name: "video 8 percent slow", video: 0.92},
		{name: "audio at 8 kHz", audio: 1. / 6, reports: recordingtest.Never},
		{name: "audio at 90 kHz", audio: 1.875},
		{name: "both at half speed", video: 0.5, audio: 0.5},
		{name: "from the keyframe cache", video: 0.5, start: 900 * ms},
		{name: "with a burst", video: 3, audio: 0.5, edit: func() func(time.Duration, *frame) { return stall(3*second, 5*second) }},
		{
			name: "with a real pause", video: 0.5, audio: 2, frames: []int{210, 350},
			edit: func() func(time.Duration, *frame) { return during(3*second, 6*second, skipFrame) },
			gaps: []string{"video paused 3000+3000", "audio paused 3000+3000"},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			runFixture(t, func(b *fixture, n *node) {
				video, audio := b.avSenders(0, 10*second)
				video.Drift, audio.Drift, video.Reports, audio.Reports = cmp.Or(c.video, 1)-1, cmp.Or(c.audio, 1)-1, c.reports, c.reports
				if c.edit != nil {
					video.Edit, audio.Edit = c.edit(), c.edit()
				}
				n.publish(video, audio)
				b.until(c.start)
				id := n.start()
				b.until(11 * second)
				m := n.finish(id, 1)
				if c.frames == nil {
					c.frames = []int{300, 500}
				}
				b.wantPart(m.Parts[0], c.frames, c.gaps...)
				b.wantClocks(m.Parts[0], c.video, c.audio)
				b.wantInSync(n.file(m, 0))
				if !m.Complete || m.Duration < 9980 || m.Duration > 10020 {
					b.Errorf("got complete %v and %d ms, want true and about 10000 ms", m.Complete, m.Duration)
				}
			})
		})
	}
}

// A camera that uses a fixed timestamp step lowers its frame rate in low light.
func TestTemporarilyWrongClock(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		video, audio := b.avSenders(0, 24*second)
		video.Edit = func(at time.Duration, f *frame) {
			f.Offset = -uint32(min(max(at-8*second, 0), 8*second).Seconds() * 45000)
		}
		n.publish(video, audio)
		id := n.start()
		b.until(25 * second)
		m := n.finish(id, 1)
		b.wantPart(m.Parts[0], []int{720, 1200})
		b.wantClocks(m.Parts[0], 20./24, 0)
		b.wantInSync(n.file(m, 0))
	})
}

// Timestamps that are correct are kept, however unevenly the packets arrive.
func TestBurstsAreNotRetimed(t *testing.T) {
	for name, c := range map[string]struct {
		edit     func() func(time.Duration, *frame)
		audioToo bool
	}{
		"a late burst":     {edit: func() func(time.Duration, *frame) { return stall(5*second, 9900*ms) }},
		"a burst at first": {edit: func() func(time.Duration, *frame) { return stall(0, 900*ms) }},
		"a queue that grows": {edit: func() func(time.Duration, *frame) {
			return queue(func(at time.Duration) time.Duration { return at / 10 })
		}},
		"a backlog at three times the speed": {edit: func() func(time.Duration, *frame) {
			return queue(func(at time.Duration) time.Duration { return max(0, 3*second-at*2/3) })
		}},
		"a queue that grows and drains": {edit: func() func(time.Duration, *frame) {
			return queue(func(at time.Duration) time.Duration { return min(at/2, max(0, 9*second-at)) })
		}},
		"a sender slower than real time": {audioToo: true, edit: func() func(time.Duration, *frame) {
			return queue(func(at time.Duration) time.Duration { return at * 2 / 5 })
		}},
	} {
		t.Run(name, func(t *testing.T) {
			runFixture(t, func(b *fixture, n *node) {
				video, audio := b.avSenders(0, 10*second)
				video.Edit = c.edit()
				if c.audioToo {
					audio.Edit, audio.Reports, video.Reports = c.edit(), recordingtest.Never, recordingtest.Never
				}
				n.publish(video, audio)
				id := n.start()
				b.until(15 * second)
				m := n.finish(id, 1)
				b.wantPart(m.Parts[0], []int{300, 500})
				b.wantClocks(m.Parts[0], 0, 0)
				b.wantInSync(n.file(m, 0))
			})
		})
	}
}

func TestNoPauseWhileFramesArrive(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		video, audio := b.avSenders(0, 10*second)
		video.Edit = during(9*second, time.Hour, func(f *frame) { f.Offset = 3 * 90000 })
		n.publish(video, audio)
		id := n.start()
		b.until(11 * second)
		m := n.finish(id, 1)
		b.wantPart(m.Parts[0], []int{300, 500}, "video jump 9000+0")
		b.wantComplete(m, true)
	})
}

// The frames around a pause may arrive together after a stall.
func TestPauseWithinABurst(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		video, audio := b.avSenders(0, 6*second)
		pause, burst := during(2*second, 4*second, skipFrame), stall(1500*ms, 4100*ms)
		video.Edit = func(at time.Duration, f *frame) { pause(at, f); burst(at, f) }
		n.publish(video, audio)
		id := n.start()
		b.until(7 * second)
		b.wantPart(n.finish(id, 1).Parts[0], []int{120, 300}, "video paused 2000+2000")
	})
}
