package matroska

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

// normalize returns a movie as a finished file holds it, and its duration: every track has
// samples, and their times are distinct whole milliseconds.
func normalize(m *frames.Movie) (*frames.Movie, time.Duration, error) {
	if len(m.Samples) == 0 {
		return nil, 0, errors.New("matroska: movie has no samples")
	}
	out := &frames.Movie{Created: m.Created, Sources: m.Sources, Samples: slices.Clone(m.Samples)}
	tracks := make([][]*frames.Sample, len(m.Tracks))
	for i := range out.Samples {
		s := &out.Samples[i]
		if int(s.Track) >= len(tracks) || int(s.Source) >= len(m.Sources) || s.Time < 0 {
			return nil, 0, fmt.Errorf("matroska: sample %d: invalid track %d, source %d or time %s", i, s.Track, s.Source, s.Time)
		}
		tracks[s.Track] = append(tracks[s.Track], s)
	}
	var duration time.Duration
	for i, samples := range tracks {
		if len(samples) == 0 {
			continue
		}
		for _, s := range samples {
			s.Track = uint8(len(out.Tracks))
		}
		out.Tracks = append(out.Tracks, m.Tracks[i])
		duration = max(duration, round(samples))
	}
	return out, duration, nil
}

// round gives each sample of a track a distinct millisecond, preserving presentation
// order, and returns the end time of the track.
func round(samples []*frames.Sample) (end time.Duration) {
	slices.SortStableFunc(samples, func(a, b *frames.Sample) int { return cmp.Compare(a.Time, b.Time) })
	last := -time.Millisecond
	for _, s := range samples {
		s.Time = max(s.Time.Round(time.Millisecond), last+time.Millisecond)
		// The last frame lasts as long as the one before it, unless that was a pause.
		end, last = s.Time+min(s.Time-last, time.Second), s.Time
	}
	return end
}

// frameDurations returns the median duration of a frame for each video track. Without it ffmpeg
// estimates the frame rate from the first 40 frames, and warns of any long pause meanwhile.
func frameDurations(m *frames.Movie) map[int]time.Duration {
	times := make([][]time.Duration, len(m.Tracks))
	for _, s := range m.Samples {
		if m.Tracks[s.Track].Kind == "video" {
			times[s.Track] = append(times[s.Track], s.Time)
		}
	}
	const span = 3 // frames: at 24, 30 and 60 a second they last whole milliseconds
	durations := map[int]time.Duration{}
	for track, t := range times {
		if len(t) <= span {
			continue
		}
		slices.Sort(t)
		steps := make([]time.Duration, len(t)-span)
		for i := range steps {
			steps[i] = (t[i+span] - t[i]) / span
		}
		slices.Sort(steps)
		durations[track] = steps[len(steps)/2]
	}
	return durations
}
