package frames

import (
	"cmp"
	"slices"
	"time"
)

// maxVideoDelay is less than the five seconds that ffmpeg reads to detect a file's
// pixel format.
const maxVideoDelay = 4 * time.Second

// WithEarlyPictures returns a movie in which a video track that begins more than four
// seconds after the earliest sample shows its first frame from that sample on. All
// other samples keep their times, and m is not changed.
func (m *Movie) WithEarlyPictures() *Movie {
	if len(m.Samples) == 0 {
		return m
	}
	begin := slices.MinFunc(m.Samples, func(a, b Sample) int { return cmp.Compare(a.Time, b.Time) }).Time
	out := *m
	for track, t := range m.Tracks {
		first := -1 // in presentation order
		for i, s := range m.Samples {
			if int(s.Track) == track && (first < 0 || s.Time < m.Samples[first].Time) {
				first = i
			}
		}
		if t.Kind == "video" && first >= 0 && m.Samples[first].Time-begin > maxVideoDelay {
			out.Samples = slices.Clone(out.Samples)
			out.Samples[first].Time = begin
		}
	}
	return &out
}
