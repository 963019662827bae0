//go:build e2e

package recording_test

import (
	"fmt"
	"image/jpeg"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// driftDuration is long enough for clocks to drift apart by 30 ms, or by 360 ms with
// SLUICE_LONG.
var driftDuration = testwait.Size(5*time.Minute, time.Hour)

// clips caches encoded clips. The tests of this package do not run in parallel.
var clips = make(map[string]*recordingtest.Clip)

func videoClip(t *testing.T, codec string, p recordingtest.Picture) *recordingtest.Clip {
	t.Helper()
	key := fmt.Sprint(codec, p)
	if clips[key] == nil {
		clips[key] = recordingtest.Video(t, codec, p)
	}
	return clips[key]
}

func audioClip(t *testing.T) *recordingtest.Clip {
	t.Helper()
	if clips["opus"] == nil {
		clips["opus"] = recordingtest.Audio(t, "opus")
	}
	return clips["opus"]
}

// checkPlayable checks that ffmpeg decodes every frame in the manifest without a
// warning.
func checkPlayable(t *testing.T, file string, p *recording.Part) {
	t.Helper()
	var want []int
	for _, track := range p.Tracks {
		want = append(want, track.Frames+track.Silence)
	}
	if got := recordingtest.Decode(t, file); !slices.Equal(got, want) {
		t.Errorf("ffmpeg decodes %v frames of %s, want %v", got, p.File, want)
	}
}

func offsets(t *testing.T, file string) []time.Duration {
	t.Helper()
	return recordingtest.Offsets(t, file)
}

func TestThumbnails(t *testing.T) {
	for _, codec := range []string{"H264", "VP8"} {
		runFixture(t, func(b *fixture, n *node) {
			n.publish(&sender{Clip: videoClip(b.T, codec, recordingtest.Picture{Width: 640, Height: 360, Kbps: 300}), To: 4 * second})
			id := n.start()
			b.until(5 * second)
			n.finish(id, 1)
			f, err := n.Thumbnail(b.Context(), id, 0)
			b.must(err)
			defer f.Close()
			img, err := jpeg.Decode(f)
			b.must(err)
			if size := img.Bounds().Size(); size.X != 480 || size.Y != 270 {
				b.Errorf("%s: got a thumbnail of %v", codec, size)
			}
		}, func(c *recording.Config) { c.FFmpeg = recordingtest.Program(t) })
	}
}
