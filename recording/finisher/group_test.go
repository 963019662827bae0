package finisher

import (
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/recording/spool"
)

// Two nodes record a room that moves, so both may have a change of format.
func TestFormatChangesDuringAMove(t *testing.T) {
	const high, low = "\x11\x90", "\x12\x10" // stereo at 48 and 44.1 kHz
	file := func(leg int, config string, from, to time.Duration) *spool.File {
		s := &spool.Stream{
			Kind: spool.Audio, Track: &frames.Track{Kind: spool.Audio, Codec: frames.AAC, Config: []byte(config)},
			Frames: make([]spool.Frame, 1), Syncs: []spool.Sync{{Wall: from * time.Second}, {Wall: to * time.Second}},
		}
		return &spool.File{Publication: "main", Leg: leg, Streams: []*spool.Stream{s}}
	}
	files := []*spool.File{file(0, high, 0, 10), file(0, low, 10, 11), file(1, high, 9, 10), file(1, low, 10, 20), file(1, high, 20, 30)}
	want := [][]*spool.File{{files[0], files[2]}, {files[1], files[3]}, {files[4]}}
	if got := group(files, time.Minute); !slices.EqualFunc(got, want, slices.Equal) {
		t.Errorf("got the parts %v, want %v", got, want)
	}
}
