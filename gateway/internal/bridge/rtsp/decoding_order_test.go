package rtsp

import (
	"slices"
	"testing"
	"time"
)

func TestDecodingOrder(t *testing.T) {
	for name, c := range map[string]struct {
		interval time.Duration
		pts, dts []time.Duration // in intervals; dts lacks the last picture
	}{
		"slow B-frames":       {time.Second, []time.Duration{0, 1, 4, 2, 3, 7, 5, 6}, []time.Duration{0, 1, 2, 2, 3, 4, 5}},
		"jump":                {time.Second / 25, []time.Duration{0, 100, 101, 102}, []time.Duration{0, 100, 101}},
		"jump among B-frames": {time.Second / 25, []time.Duration{0, 3, 1, 2, 106, 104, 105, 109}, []time.Duration{0, 3, 1, 2, 106, 104, 105}},
		"jump back":           {time.Second / 25, []time.Duration{0, 1, -100, -99, -98}, []time.Duration{0, 1, -100, -99}},
	} {
		var o decodingOrder
		var got []time.Duration
		for i, pts := range c.pts {
			o.next(pts*c.interval, time.Unix(0, 0).Add(time.Duration(i)*c.interval))
			if i > 0 {
				got = append(got, c.pts[i-1]-o.lead(c.pts[i-1]*c.interval)/c.interval)
			}
		}
		if !slices.Equal(got, c.dts) {
			t.Errorf("%s: got %d, want %d", name, got, c.dts)
		}
	}
}
