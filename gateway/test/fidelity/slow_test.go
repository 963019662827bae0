package fidelity

import (
	"fmt"
	"slices"
	"sort"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/test/sim"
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
	// An earlier wait would put seconds between the first picture and the first audio. SRT and RTSP hold that picture back.
	if s.bursts && (f.dts > 2*time.Second || s.protocol != bridge.RTMP) {
		return f.pts
	}
	if s.lookahead == 0 {
		return f.dts
	}
	pictures := s.tracks[video]
	next := sort.Search(len(pictures), func(i int) bool { return pictures[i].dts >= f.dts })
	return max(f.dts, pictures[min(next+s.lookahead, len(pictures)-1)].dts-time.Duration(s.lookahead)*frameInterval)
}

// TestOpeningBurst sends the start of a stream before a destination can have noticed its tracks.
func TestOpeningBurst(t *testing.T) {
	for _, protocol := range []string{bridge.RTMP, bridge.SRT, bridge.RTSP} {
		for _, lasts := range []time.Duration{time.Second, 3 * time.Second} {
			s := scenario{
				protocol: protocol, codec: [2]string{frames.H264, frames.AAC}, length: 10 * time.Second, gop: 4 * time.Second,
				incident: stall, lasts: lasts, burstFactor: 100,
			}
			t.Run(fmt.Sprint(protocol, "/", lasts), s.test)
		}
	}
}

// TestSlideshow has no audio, so the publisher leaves right after its last picture.
func TestSlideshow(t *testing.T) {
	const length = 20 * time.Second
	s := scenario{protocol: bridge.RTMP, codec: [2]string{frames.H264}, length: length, gop: 6 * time.Second, slow: slowPeriod{0, length, 3 * time.Second}}
	t.Run(s.protocol, s.test)
}

func (s scenario) testSlow(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		w := newWorld(t, s)
		w.play()
		w.check(w.destination())
		w.check(w.playlist())
		w.check(w.clip())
		w.check(w.recording())
		var want []string
		for at := s.slow.from; at < s.slow.to && s.slow.interval > time.Second; at += s.slow.interval {
			want = append(want, "paused")
		}
		if !slices.Equal(w.gaps, want) {
			t.Errorf("got the gaps %q, want %q", w.gaps, want)
		}
	})
}
