//go:build e2e && long && linux

package transcode_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// ladderSettle is the time in which a new viewer's jitter buffer adapts.
const ladderSettle = 3 * time.Second

// ladderViewing is what a page has shown in a period.
type ladderViewing struct {
	rate       float64 // of decoded frames
	pictures   int     // different ones of the expected width
	otherWidth int     // frames
	freeze     time.Duration
}

// observeLadder watches pages at the same time. They are given by their expected widths.
func observeLadder(t *testing.T, period time.Duration, pages map[int]*gatewaytest.Page) map[int]ladderViewing {
	t.Helper()
	before, from := make(map[int]gatewaytest.Report), time.Now()
	for width, page := range pages {
		before[width] = page.Report()
	}
	harness.Pause(t, period)
	until, all := time.Now(), make(map[int]ladderViewing)
	for width, page := range pages {
		v, last := ladderViewing{rate: harness.WindowBetween(before[width], page.Report()).Rate()}, -1
		var shown []gatewaytest.Shown
		for _, f := range page.Frames() {
			switch {
			case f.At.Before(from) || f.At.After(until):
			case f.Width != width:
				v.otherWidth++
			case f.Number >= 0 && f.Number != last:
				shown, last = append(shown, gatewaytest.Shown{At: f.At}), f.Number
			}
		}
		v.pictures, v.freeze = len(shown), gatewaytest.NewViewing(shown, from, until).Freeze()
		all[width] = v
	}
	return all
}

// The control plays the source, so it depends neither on the link nor on ffmpeg. The source is
// small, because pages that decode and paint 720p take the CPU from ffmpeg, whose priority is lower.
func TestE2EControlTranscodeWeakLinkAgainstTheSource(t *testing.T) {
	const margin = 500 * time.Millisecond // the limit of 700 ms, less three frames
	file := harness.LadderFileAt(t, "640x360", 800, 15)
	ladderVersions(t, func(t *testing.T, program string) {
		_, weak, strong := watchOverWeakLink(t, file, 640, ladderFlags(program, "--transcode-ladder", "90:200k"))
		harness.Pause(t, ladderSettle)
		var got, control []time.Duration
		for range realtime.Pairs {
			seen := observeLadder(t, 2*time.Second, map[int]*gatewaytest.Page{160: weak, 640: strong})
			got, control = append(got, seen[160].freeze), append(control, seen[640].freeze)
		}
		realtime.Compare(t, "longest freeze", got, control, margin)
	})
}
