package transcode

import (
	"slices"
	"testing"

	"github.com/sluicemedia/sluice/internal/rtc/frameio"
)

func TestTimeline(t *testing.T) {
	const step = 3003 // 29.97 fps, which is no whole number of milliseconds
	for _, c := range []struct {
		name    string
		bFrames bool
		in      []int64 // times in frames, in decoding order; the first and the last are keyframes
		out     []int   // the inputs whose times the encoder returns
		want    []int64
	}{
		{"in order", false, []int64{0, 1, 2, 3}, []int{0, 1, 2, 3}, []int64{0, 1, 2, 3}},
		{"a frame is not decoded", false, []int64{0, 1, 2, 3}, []int{0, 2, 3}, []int64{0, 2, 3}},
		{"presentation times", true, []int64{0, 3, 1, 2, 4}, []int{0, 3, 1, 4}, []int64{0, 2, 3, 4}},
		{"decoding times, shuffled", true, []int64{0, 1, 2, 3, 4}, []int{0, 2, 3, 1, 4}, []int64{0, 1, 2, 3, 4}},
		{"decoding times, repeated", true, []int64{0, 1, 2, 3, 4}, []int{0, 2, 3, 3, 4}, []int64{0, 1, 2, 3, 4}},
		{"decoding times and a loss", true, []int64{0, 1, 2, 3, 4}, []int{0, 3, 3, 4}, []int64{0, 1, 2, 4}},
		{"decoding times and an extra frame", true, []int64{0, 1, 2}, []int{0, 1, 1, 2}, []int64{0, 1, 1, 2}},
		{"the clock jumps back", false, []int64{0, 1, -9000, -8999}, []int{0, 1, 2, 3}, []int64{0, 1, -9000, -8999}},
		{"the clock jumps ahead", false, []int64{0, 1, 500_000, 500_001}, []int{0, 1, 2, 3}, []int64{0, 1, 500_000, 500_001}},
	} {
		const base = 1<<32 - 2*step // the timestamps wrap
		line := timeline{origin: origin, bFrames: c.bFrames, rungs: make([]rungTimeline, 1)}
		var stamps []stamp
		for i, n := range c.in {
			s := line.convert(frameio.Frame{Time: base + n*step, Key: i == 0 || i == len(c.in)-1})
			if s.millis < origin || s.millis > origin+1000 {
				t.Errorf("%s: got %d ms for frame %d, want a time just after the origin", c.name, s.millis, i)
			}
			line.expect(s)
			stamps = append(stamps, s)
		}
		var got []int64
		for _, i := range c.out {
			s := line.take(0, frameio.Packet{Millis: stamps[i].millis, Key: stamps[i].key})
			got = append(got, int64(int32(s.timestamp-base))/step)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}
