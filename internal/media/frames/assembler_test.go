package frames_test

import (
	"bytes"
	"testing"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

func clips(t testing.TB) []*clip {
	t.Helper()
	return []*clip{
		h264Clip(t, "../../rtc/sfu/testdata/gop300.h264"),
		h264Clip(t, "../../rtc/sfu/testdata/bframes.h264"),
		syntheticClip(frames.H264),
		syntheticClip(frames.H265),
		syntheticClip(frames.VP8),
		syntheticClip(frames.VP9),
		syntheticClip(frames.AV1),
		syntheticClip(frames.Opus),
		syntheticClip(frames.PCMU),
		syntheticClip(frames.PCMA),
		syntheticClip(frames.G722),
	}
}

// Every frame is returned exactly as encoded, once and in order.
func TestRoundTrip(t *testing.T) {
	for _, c := range clips(t) {
		t.Run(c.name, func(t *testing.T) {
			packets := c.send()
			units := c.run(t, packets)
			if len(units) != len(c.frames) {
				t.Fatalf("got %d units, want %d", len(units), len(c.frames))
			}
			next := packets[0].Seq
			for i, u := range units {
				p := c.frames[i]
				if !bytes.Equal(u.Data, p.want) || u.Key != p.key {
					t.Fatalf("frame %d: got %d bytes, key %t; want %d, key %t", i, len(u.Data), u.Key, len(p.want), p.key)
				}
				if want := int64(1<<32) + int64(i-5)*int64(c.step); u.Time != want {
					t.Errorf("frame %d: time %d, want %d", i, u.Time, want)
				}
				if u.First != next || u.Last < u.First || u.Missing != nil || u.Dropped != 0 || (u.Track != nil) != (i == 0) {
					t.Errorf("frame %d: %+v", i, u)
				}
				next = u.Last + 1
			}
			if last := packets[len(packets)-1].Seq; next != last+1 {
				t.Errorf("the last packet was %d, want %d", next-1, last)
			}
		})
	}
}
