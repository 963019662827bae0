package mix

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/base/rtptime"
)

func TestRingPlacesAudio(t *testing.T) {
	const start = 10 * ringSamples
	var r sampleRing
	write := func(value byte, block, drift int64) {
		r.write(bytes.Repeat([]byte{0, value}, blockSamples*channels), start+block*blockSamples+drift)
	}
	check := func(block int64, want int32) {
		t.Helper()
		sum := make([]int32, blockSamples*channels)
		r.addTo(sum, start+block*blockSamples)
		if slices.Min(sum) != want || slices.Max(sum) != want {
			t.Errorf("block %d: got %d to %d, want %d", block, slices.Min(sum), slices.Max(sum), want)
		}
	}
	check(0, 0)
	write(1, 0, 0)
	write(2, 1, 100) // a rounded timestamp
	write(4, 3, 0)   // after a lost packet
	for block, want := range []int32{1, 2, 0, 4, 0} {
		check(int64(block), want)
	}
	const lap = ringSamples / blockSamples
	check(lap, 0)
	write(5, lap+2, 0) // after a long silence
	check(lap+1, 0)
	check(lap+2, 5)
	check(2, 0)
}

func TestLimiterPreventsClipping(t *testing.T) {
	var l limiter
	last := func(value int32) int16 {
		pcm := l.appendBlock(nil, slices.Repeat([]int32{value}, blockSamples*channels))
		return int16(binary.BigEndian.Uint16(pcm[len(pcm)-2:]))
	}
	if got := last(-20000); got != -20000 {
		t.Errorf("got %d, want quiet audio unchanged", got)
	}
	for _, loudest := range []int32{maxSources * math.MaxInt16, maxSources * math.MinInt16, math.MaxInt16 + 1} {
		l = limiter{}
		if got := last(loudest); int64(got)*int64(loudest) < 0 || max(int(got), -int(got)) < math.MaxInt16-1 {
			t.Errorf("got %d for %d, want full scale", got, loudest)
		}
	}
	last(2 * math.MaxInt16)
	if got := last(1000); got > 550 {
		t.Errorf("got %d right after a peak, want about 500", got)
	}
	for range blockRate {
		last(1000)
	}
	if got := last(1000); got != 1000 {
		t.Errorf("got %d a second after a peak, want 1000", got)
	}
}

func TestDelayFollowsTheLaterTrack(t *testing.T) {
	var d playoutDelay
	var now, due time.Duration
	for _, c := range []struct {
		name               string
		length, late, want time.Duration
	}{
		{"punctual", 2 * time.Second, 20 * time.Millisecond, 0},
		{"a burst after a stall", 400 * time.Millisecond, 3 * time.Second, 0},
		{"punctual again", 400 * time.Millisecond, 20 * time.Millisecond, 0},
		{"late", 2 * time.Second, 300 * time.Millisecond, 300 * time.Millisecond},
		{"a little later", 2 * time.Second, 340 * time.Millisecond, 300 * time.Millisecond},
		{"too late", 2 * time.Second, 4 * time.Second, maxLateness},
		{"early", 2 * time.Second, -time.Second, 0},
	} {
		for end := now + c.length; now < end; now += 20 * time.Millisecond {
			due = d.schedule(audioKind, now, now) - now
			d.schedule(videoKind, now-c.late, now)
		}
		if got := due - jitterMargin; got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}

// A publisher's sender reports may put its media early or late by any constant time. ffmpeg's
// put it half a second early.
func TestSourcePlaysOnTimeWhateverItsClock(t *testing.T) {
	const block = time.Second / blockRate
	for _, skew := range []time.Duration{-4 * time.Second, -490 * time.Millisecond, 0, 3 * time.Second} {
		var s source
		sum, canvas := make([]int32, blockSamples*channels), newPicture(size{2, 2})
		for n := range 250 {
			now := time.Minute + time.Duration(n)*block
			s.putSamples(bytes.Repeat([]byte{0, byte(n)}, blockSamples*channels), now-skew, now)
			p := newPicture(canvas.size)
			p.captured, p.data[0] = now-skew, byte(n)
			s.putPicture(p, now)
			clear(sum)
			s.addSamples(sum, rtptime.Ticks(now, sampleRate))
			s.draw(canvas, rect{size: canvas.size}, now)
			want := n - int(jitterMargin/block) - 1
			if heard, seen := int(sum[0]), int(canvas.data[0]); n >= 200 && (heard != want || seen < want-2 || seen > want+2) {
				t.Errorf("%v late, at block %d: got audio %d and picture %d, want %d", skew, n, heard, seen, want)
				break
			}
		}
	}
}
