package finisher

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/recording/spool"
)

// continuousSegment lasts 20 s. Its second half arrives late, and the reports show a step there.
func continuousSegment(kind string, late, reported time.Duration) *segment {
	s := &segment{spacing: 20 * time.Millisecond}
	s.Kind, s.Continuous, s.Track = kind, true, &frames.Track{Rate: 1000}
	for at := time.Duration(0); at < 20*time.Second; at += s.spacing {
		arrived, wall := time.Hour+at, time.Hour+at
		if at >= 10*time.Second {
			arrived, wall = arrived+late, wall+reported
		}
		s.samples, s.arrivals, s.lengths = append(s.samples, frames.Sample{Time: at}), append(s.arrivals, arrived), append(s.lengths, s.spacing)
		s.Syncs = append(s.Syncs, spool.Sync{Wall: wall, Clock: at.Milliseconds(), Reported: true})
	}
	return s
}

func TestContinuousTracksStepTogether(t *testing.T) {
	const pause = 3 * time.Second
	for videoLate, want := range map[time.Duration]time.Duration{pause: pause, pause + 100*time.Millisecond: pause, pause / 2: 0, 0: 0} {
		audio, video := continuousSegment(spool.Audio, pause, pause), continuousSegment(spool.Video, videoLate, pause)
		last := len(audio.samples) - 1
		before := audio.samples[last].Time
		correctSteps([]*segment{audio}, []*segment{video})
		if a, v := audio.samples[last].Time-before, video.samples[last].Time-before; a != want || v != want {
			t.Errorf("video late by %v: moved audio by %v and video by %v, want %v", videoLate, a, v, want)
		}
	}
}

func TestOnlyAHandoverContinuesTheTimestamps(t *testing.T) {
	const ms = time.Millisecond
	newSegment := func(session string, wire uint32, wall time.Duration) *segment { // of 400 ms
		s := &segment{head: spool.Head{Session: session}, spacing: 20 * ms, to: 20}
		s.Kind, s.Continuous, s.Track = spool.Video, true, &frames.Track{Rate: 1000}
		s.Syncs = []spool.Sync{{Wall: time.Hour + wall}}
		for i := range s.to {
			s.samples, s.wires = append(s.samples, frames.Sample{Time: time.Duration(i) * s.spacing}), append(s.wires, wire+uint32(20*i))
		}
		return s
	}
	for name, c := range map[string]struct {
		wire       uint32
		wall, want time.Duration
	}{
		"handover":         {400, 170 * ms, 400 * ms},
		"with an overlap":  {300, 500 * ms, 300 * ms},
		"reconnection":     {0, 500 * ms, 500 * ms},
		"other timestamps": {9000, 500 * ms, 500 * ms},
	} {
		before, next := newSegment("a", 0, 0), newSegment("b", c.wire, c.wall)
		place(nil, []*segment{before, next})
		if got := next.first() - before.first(); got != c.want {
			t.Errorf("%s: got the second session after %v, want %v", name, got, c.want)
		}
	}
}
