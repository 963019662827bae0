package recording_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/recording"
)

// The publisher sends from 0 to 8 s. It has a keyframe every second, except from quietFrom until quietTo.
func TestRecordingBeginsAtTheRequest(t *testing.T) {
	for name, c := range map[string]struct {
		isAuto, takesRequests bool
		earlier               []time.Duration // times of other keyframe requests
		quietFrom, quietTo    time.Duration
		start                 time.Duration
		frames                []int
		gaps                  []string
	}{
		"a browser":                    {takesRequests: true, quietFrom: second, quietTo: 4 * second, start: 3890 * ms, frames: []int{120, 205}},
		"a slow browser":               {takesRequests: true, quietFrom: second, quietTo: 4 * second, start: 2890 * ms, frames: []int{120, 255}},
		"auto is turned on":            {isAuto: true, takesRequests: true, quietFrom: second, quietTo: 4 * second, start: 3890 * ms, frames: []int{120, 205}},
		"an encoder takes no requests": {start: 3890 * ms, frames: []int{150, 205}},
		"an encoder ignores requests":  {takesRequests: true, start: 3190 * ms, frames: []int{150, 240}},
		"a browser that has answered before": {
			takesRequests: true, earlier: []time.Duration{900 * ms, 1900 * ms}, quietFrom: 3 * second, quietTo: 6 * second, start: 2990 * ms,
			frames: []int{60, 250}, gaps: []string{"video no-keyframe 0+3000"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			runFixture(t, func(b *fixture, n *node) {
				video, audio := b.avSenders(0, 8*second)
				video.Edit = during(c.quietFrom, c.quietTo, dropKeyframe)
				requests := make(chan struct{}, 100)
				if c.takesRequests {
					video.OnRequest = func() { requests <- struct{}{} }
				}
				n.publish(video, audio)
				follower, err := n.cfg.Rooms.Follow(room)
				b.must(err)
				defer follower.Close()
				for _, at := range c.earlier {
					b.until(at)
					for _, track := range follower.Offers()[0].Tracks {
						track.RequestKeyframe()
					}
				}
				b.until(c.start)
				before := len(requests)
				id := n.start(func(o *recording.Options) { o.Auto = c.isAuto })
				b.after(ms)
				if isAsked := len(requests) > before; isAsked != c.takesRequests {
					t.Errorf("got a keyframe request: %t, want %t", isAsked, c.takesRequests)
				}
				b.until(9 * second)
				b.wantPart(n.finish(id, 1).Parts[0], c.frames, c.gaps...)
			})
		})
	}
}

// A busy node may start an automatic recording well after the publisher that causes it.
func TestLateStartKeepsTheBeginning(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		const delay = 1400 * ms
		n.publish(b.avSenders(0, 4*second))
		b.until(delay)
		m, err := n.StartLate(recording.Options{Room: room, Auto: true}, delay)
		b.must(err)
		b.until(5 * second)
		b.wantPart(n.finish(m.ID, 1).Parts[0], []int{120, 200})
	})
}
