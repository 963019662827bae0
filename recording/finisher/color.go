package finisher

import (
	"github.com/sluicemedia/sluice/internal/media/bitstream"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

// setDominantColor gives a track the outer color of most frames. Players use one for a whole file.
func setDominantColor(t *frames.Track, segments []*segment) {
	counts := make(map[bitstream.Color]int)
	var dominant bitstream.Color
	add := func(c bitstream.Color, count int) {
		counts[c] += count
		if counts[c] > counts[dominant] {
			dominant = c
		}
	}
	for _, s := range segments {
		color, from := s.Track.OuterColor(), s.from
		for _, size := range s.Sizes {
			to := min(max(size.From, from), s.to)
			add(color, to-from)
			color, from = size.Color, to
		}
		add(color, s.to-from)
	}
	if t.Codec == frames.VP8 { // its configuration has nothing else
		t.Config = nil
	}
	t.SetOuterColor(dominant)
}

// epochColor returns the Epoch.Color of a track's frames that have the outer color c.
func epochColor(t *frames.Track, c bitstream.Color) bitstream.Color {
	if t.Codec != frames.VP8 {
		return bitstream.Color{}
	}
	return c
}
