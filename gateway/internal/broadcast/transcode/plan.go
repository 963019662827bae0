package transcode

import (
	"cmp"
	"math"
	"slices"
	"strconv"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/encoder"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

const (
	// keyframeSeconds is the keyframe interval of Want.Keyframes.
	keyframeSeconds = 2
	// A rung of the source's size gets at most sameSizeRate bit/s for each pixel, or
	// minSameSizeLimit if that is more. Further bits would cost CPU and show nothing.
	sameSizeRate     = 6
	minSameSizeLimit = 1_000_000
)

// size is a picture size in pixels.
type size struct{ width, height int }

func (s size) side() int { return min(s.width, s.height) }

// even rounds both sides down to even numbers, which 4:2:0 encoders need.
func (s size) even() size { return size{s.width &^ 1, s.height &^ 1} }

// scale returns the even size with the same aspect ratio and the given shorter side.
func (s size) scale(side int) size {
	long := 2 * int(math.Round(float64(max(s.width, s.height))*float64(side)/float64(s.side())/2))
	if s.width < s.height {
		return size{side, long}
	}
	return size{long, side}
}

// squared returns the largest size within s that has its shape with square pixels. aspect is that of source.
func (s size) squared(aspect float64) size {
	shrink := func(n int, by float64) int { return min(n, max(2, 2*int(math.Round(float64(n)*by/2)))) }
	switch {
	case aspect > 1:
		s.height = shrink(s.height, 1/aspect)
	case aspect > 0 && aspect < 1:
		s.width = shrink(s.width, aspect)
	}
	return s
}

// source describes the video to transcode.
type source struct {
	size
	aspect    float64 // the width of a pixel relative to its height; 0 if unknown
	fps       float64
	bitrate   int // recent, in bit/s
	peak      int // the highest bitrate so far
	simulcast bool
	bFrames   bool
}

// demand says which rungs of one codec are needed.
type demand struct {
	viewers   bool // viewers that can play the source, too
	complete  bool // someone depends on the smaller rungs, whatever layers the source has
	sameSize  bool
	keyframes bool
}

// plan is what one job makes.
type plan struct {
	source    source
	rungs     []encoder.Rung // largest first
	keyframes bool
}

// plan chooses the rungs for a source. None is larger or has a higher bit rate than the
// source. Apart from the one of the same size, each has at most 3/4 of the source's
// shorter side, and 3/4 of the bit rate of the source and of the rung above. Their pixels
// are square, because VP8 and WebRTC viewers know no others.
func (l Ladder) plan(src source, d demand) plan {
	p := plan{source: src, keyframes: d.keyframes}
	largest := src.squared(src.aspect).even()
	displayed := size{int(math.Round(float64(src.width) * cmp.Or(src.aspect, 1))), src.height}
	if largest.side() < minSide {
		return p
	}
	rate, peak := src.bitrate, src.peak // of the layer above
	add := func(s size, limit int) {
		rate, peak = min(rate, limit), min(peak, limit)
		p.rungs = append(p.rungs, encoder.Rung{Width: s.width, Height: s.height, Bitrate: rate})
	}
	if d.sameSize {
		add(largest, min(maxRate, max(minSameSizeLimit, sameSizeRate*src.width*src.height)))
	}
	if !d.complete && !d.sameSize && (!d.viewers || src.simulcast) {
		return p
	}
	for i, s := range l {
		// A step with less than half of its bit rate looks worse than the next one. The
		// peak decides, so that rungs do not come and go with the scene.
		starved := peak*3/4 < s.Bitrate/2 && i < len(l)-1
		if 4*s.Side > 3*src.side() || s.Side >= largest.side() || starved || rate*3/4 < minRate {
			continue
		}
		rate, peak = rate*3/4, peak*3/4
		add(displayed.scale(s.Side), s.Bitrate)
	}
	return p
}

// fits reports whether the rungs can be made from a source of another squared size, without
// distortion and without scaling up.
func (p plan) fits(s size) bool {
	own := p.source.squared(p.source.aspect)
	ratio := float64(s.width*own.height) / float64(s.height*own.width)
	return math.Abs(ratio-1) <= 0.02 && s.width >= p.rungs[0].Width && s.height >= p.rungs[0].Height
}

// hasSameRungs reports whether two plans differ in their rates at most.
func (p plan) hasSameRungs(o plan) bool {
	return p.keyframes == o.keyframes && slices.EqualFunc(p.rungs, o.rungs, func(a, b encoder.Rung) bool {
		return a.Width == b.Width && a.Height == b.Height
	})
}

// hasSimilarRates reports whether a job for p can stand in for one for want, which has
// the same rungs. An encoder divides its bit rate by the frame rate that it was told.
// The lower bound for bit rates keeps a smaller rung from exceeding the source.
func (p plan) hasSimilarRates(want plan) bool {
	if ratio := want.source.fps / p.source.fps; ratio < 0.75 || ratio > 1.25 {
		return false
	}
	return slices.EqualFunc(p.rungs, want.rungs, func(have, want encoder.Rung) bool {
		return 4*want.Bitrate >= 3*have.Bitrate && 2*want.Bitrate <= 3*have.Bitrate
	})
}

// spec returns the job for the plan.
func (p plan) spec(codec string, track frames.Track) encoder.Spec {
	s := encoder.Spec{Source: track, FPS: p.source.fps, Codec: codec, Rungs: p.rungs}
	if p.keyframes {
		s.KeyInterval = int(math.Round(keyframeSeconds * p.source.fps))
	}
	return s
}

// ridOf returns the RID of a rung: t360 for H264, v360 for VP8.
func ridOf(codec string, r encoder.Rung) string {
	prefix := "t"
	if codec == frames.VP8 {
		prefix = "v"
	}
	return prefix + strconv.Itoa(min(r.Width, r.Height))
}
