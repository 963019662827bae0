package fidelity

import (
	"slices"
	"sort"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/bridge"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/recording/frames"
)

// slowPeriod is a time in which pictures have a longer interval.
type slowPeriod struct{ from, to, interval time.Duration }

func (p slowPeriod) intervalAt(at time.Duration) time.Duration {
	if at >= p.from && at < p.to {
		return p.interval
	}
	return frameInterval
}

// encodedAt returns when a frame leaves the encoder.
func (s *script) encodedAt(f *frame) time.Duration {
	if s.lookahead == 0 {
		return f.dts
	}
	pictures := s.tracks[video]
	next := sort.Search(len(pictures), func(i int) bool { return pictures[i].dts >= f.dts })
	return max(f.dts, pictures[min(next+s.lookahead, len(pictures)-1)].dts-time.Duration(s.lookahead)*frameInterval)
}

// At a low frame rate, B-frames and an encoder's lookahead put seconds between a picture's time and its arrival.
func TestLowFrameRates(t *testing.T) {
	const length, from, to = 30 * time.Second, 8 * time.Second, 20 * time.Second
	falling := slowPeriod{from, to, time.Second}
	for name, s := range map[string]scenario{
		"falling":                {slow: falling, bFrames: true},
		"1 fps":                  {slow: slowPeriod{0, length, time.Second}, bFrames: true},
		"2 fps":                  {slow: slowPeriod{0, length, time.Second / 2}, bFrames: true},
		"still":                  {slow: slowPeriod{from, to, to - from}, bFrames: true},
		"lookahead":              {slow: falling, lookahead: 10},
		"lookahead to the end":   {slow: slowPeriod{from, length, time.Second}, lookahead: 6, bFrames: true},
		"lookahead and B-frames": {slow: falling, lookahead: 12, bFrames: true},
	} {
		s.protocol, s.codec, s.length, s.gop = bridge.RTMP, [2]string{frames.H264, frames.AAC}, length, 24*time.Second
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T) {
				w := newWorld(t, s)
				w.play()
				if s.lookahead == 0 { // a live output cannot wait that long
					w.check(w.destination())
				}
				w.check(w.recording())
				var want []string
				if s.slow.interval > time.Second {
					want = []string{"paused"}
				}
				if !slices.Equal(w.gaps, want) {
					t.Errorf("got the gaps %q, want %q", w.gaps, want)
				}
			})
		})
	}
}
