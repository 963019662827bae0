package recording_test

import (
	"testing"
	"time"

	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// queue delays each frame by the given time.
func queue(by func(at time.Duration) time.Duration) func(time.Duration, *frame) {
	start := time.Now()
	return func(at time.Duration, _ *frame) { time.Sleep(time.Until(start.Add(at + by(at)))) }
}

// A recording may begin or end while the uplink is congested, so that the delay never recovers.
func TestCongestionIsNotRetimed(t *testing.T) {
	growing := func(from, divisor time.Duration) func(time.Duration, *frame) {
		return queue(func(at time.Duration) time.Duration { return max(0, at-from) / divisor })
	}
	for name, c := range map[string]struct {
		length time.Duration
		setup  func(video, audio *sender)
	}{
		"a queue drains at the start": {5 * second, func(video, _ *sender) {
			video.Edit = queue(func(at time.Duration) time.Duration { return second - at/5 })
		}},
		"a short stream is queued":   {5 * second, func(video, _ *sender) { video.Edit = growing(0, 3) }},
		"4 s are queued at the end":  {20 * second, func(video, _ *sender) { video.Edit = growing(12*second, 2) }},
		"after a slight clock drift": {40 * second, func(video, _ *sender) { video.Drift, video.Edit = -0.009, growing(34*second, 7) }},
		"audio in DTX shares a queue": {10 * second, func(video, audio *sender) {
			video.Edit = growing(0, 10)
			audio.Edit = func(at time.Duration, f *frame) {
				video.Edit(at, f)
				if at%(400*ms) != 0 {
					skipFrame(f)
				}
			}
		}},
		"the camera is off, without reports": {12 * second, func(video, audio *sender) {
			video.Edit, audio.Edit, audio.Reports = during(4*second, time.Hour, skipFrame), growing(5*second, 3), recordingtest.Never
		}},
	} {
		t.Run(name, func(t *testing.T) {
			runFixture(t, func(b *fixture, n *node) {
				video, audio := b.avSenders(0, c.length)
				c.setup(video, audio)
				n.publish(video, audio)
				id := n.start()
				b.until(c.length + 5*second)
				b.wantClocks(n.finish(id, 1).Parts[0], 0, 0)
			})
		})
	}
}

// Some publishers compute their sender reports from the wall clock, regardless of their
// frames' timestamps.
func TestWrongClockWithPlausibleReports(t *testing.T) {
	for speed, length := range map[float64]time.Duration{0.5: 5 * second, 0.8: 20 * second} {
		runFixture(t, func(b *fixture, n *node) {
			video, audio := b.avSenders(0, length)
			video.Edit = func(at time.Duration, f *frame) {
				f.Network = func(packets []*rtp.Packet) []*rtp.Packet {
					for _, p := range packets {
						p.Timestamp -= uint32(at.Seconds() * (1 - speed) * 90000)
					}
					return packets
				}
			}
			n.publish(video, audio)
			id := n.start()
			b.until(length + second)
			b.wantClocks(n.finish(id, 1).Parts[0], speed, 0)
		})
	}
}
