package playout

import (
	"slices"
	"testing"
	"time"
)

func TestDecodeTimes(t *testing.T) {
	type frame struct{ at, media time.Duration } // in milliseconds
	for name, c := range map[string]struct {
		frames []frame
		shown  []time.Duration
		depth  int
	}{
		"in order":                   {[]frame{{1000, 0}, {1040, 40}, {1080, 80}}, []time.Duration{1000, 1040, 1080}, 0},
		"B-frames":                   {[]frame{{1000, 0}, {1120, 120}, {1040, 40}, {1080, 80}}, []time.Duration{1000, 1120, 1040, 1080}, 1},
		"a pyramid":                  {[]frame{{1000, 0}, {1160, 160}, {1080, 80}, {1040, 40}, {1120, 120}}, []time.Duration{1000, 1160, 1080, 1040, 1120}, 2},
		"an open GOP":                {[]frame{{1080, 80}, {1040, 40}}, []time.Duration{1080, 1040}, 1},
		"a correction within a pair": {[]frame{{1000, 0}, {1080, 80}, {1540, 40}}, []time.Duration{1000, 1080, 1040}, 1},
		"a correction before a pair": {[]frame{{1000, 0}, {1200, 80}, {1160, 40}}, []time.Duration{1000, 1200, 1100}, 1},
		"times that are taken":       {[]frame{{1000, 0}, {500, 80}, {460, 40}, {580, 160}}, []time.Duration{1000, 1008, 1004, 1016}, 1},
		"equal timestamps":           {[]frame{{1000, 0}, {1000, 0}}, []time.Duration{1000, 1002}, 0},
		"timestamps that jump back":  {[]frame{{1000, 5000}, {1040, 5040}, {1080, 0}, {1120, 40}}, []time.Duration{1000, 1040, 1080, 1120}, 0},
	} {
		d := DecodeTimes{Step: time.Millisecond, Rush: 10}
		var shown []time.Duration
		for i, f := range c.frames {
			at, _ := d.Add(Picture{f.at * time.Millisecond, f.media * time.Millisecond}, i > 0)
			shown = append(shown, at)
			c.shown[i] *= time.Millisecond
		}
		if !slices.Equal(shown, c.shown) || !slices.Equal(d.Times, slices.Sorted(slices.Values(shown))) || d.Depth != c.depth {
			t.Errorf("%s: got %v, decoded at %v with the depth %d, want %v and %d", name, shown, d.Times, d.Depth, c.shown, c.depth)
		}
	}
}
