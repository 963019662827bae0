package frames_test

import (
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

func TestWithEarlyPictures(t *testing.T) {
	samples := func(first time.Duration) []frames.Sample {
		return []frames.Sample{{Time: time.Second}, {Track: 1, Time: first}, {Track: 1, Time: time.Hour}}
	}
	for _, tc := range []struct {
		kind        string
		first, want time.Duration
	}{
		{"video", 5 * time.Second, 5 * time.Second},
		{"video", 5*time.Second + 1, time.Second},
		{"audio", time.Minute, time.Minute},
	} {
		m := &frames.Movie{Tracks: []frames.Track{{Kind: "audio"}, {Kind: tc.kind}, {Kind: "video"}}, Samples: samples(tc.first)}
		if got, want := m.WithEarlyPictures().Samples, samples(tc.want); !slices.Equal(got, want) {
			t.Errorf("%s at %s: got %v, want %v", tc.kind, tc.first, got, want)
		}
		if !slices.Equal(m.Samples, samples(tc.first)) {
			t.Errorf("%s at %s: the movie was changed", tc.kind, tc.first)
		}
	}
}
