//go:build !e2e

package recording_test

import (
	"bytes"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/media/mp4"
	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// driftDuration is long enough for clocks to drift apart by 30 ms.
const driftDuration = 5 * time.Minute

func videoClip(_ *testing.T, codec string, p recordingtest.Picture) *recordingtest.Clip {
	return recordingtest.FakeVideo(codec, p)
}

func audioClip(*testing.T) *recordingtest.Clip { return recordingtest.FakeAudio() }

// eachFrame calls do for each frame of an MP4 file. n is the frame's index in its clip.
func eachFrame(t *testing.T, file string, do func(kind string, n int, at time.Duration)) {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	movie, err := mp4.Read(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range movie.Samples {
		do(movie.Tracks[s.Track].Kind, int(data[s.Offset+int64(s.Size)-1]-0x80), s.Time)
	}
}

// checkPlayable checks that each video frame is a keyframe or follows the frame that it
// depends on.
func checkPlayable(t *testing.T, file string, p *recording.Part) {
	t.Helper()
	if p.Format != "mp4" {
		return // only ffmpeg can read the other formats
	}
	last := -1
	eachFrame(t, file, func(kind string, n int, at time.Duration) {
		if kind != "video" {
			return
		}
		if n != 0 && n != last+1 {
			t.Errorf("frame %d at %v follows frame %d", n, at, last)
		}
		last = n
	})
}

// offsets returns the audio-video offsets in the middle of each second, in ascending
// order.
func offsets(t *testing.T, file string) (all []time.Duration) {
	t.Helper()
	marks := make(map[string][]time.Duration)
	eachFrame(t, file, func(kind string, n int, at time.Duration) {
		if kind == "video" && n == 15 || kind == "audio" && n == 25 {
			marks[kind] = append(marks[kind], at)
		}
	})
	for _, flash := range marks["video"] {
		if i, _ := slices.BinarySearch(marks["audio"], flash-second/2); i < len(marks["audio"]) && marks["audio"][i] < flash+second/2 {
			all = append(all, marks["audio"][i]-flash)
		}
	}
	slices.Sort(all)
	return all
}
