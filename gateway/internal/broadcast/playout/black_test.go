package playout

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/nalu"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

func TestBlackPicturesDecode(t *testing.T) {
	t.Parallel()
	const pictures = blackGOP + 2
	for _, s := range []size{{16, 16}, {16, 64}, {64, 16}, {854, 482}} {
		black := NewBlack(frames.Track{Codec: frames.H264, Width: s.width, Height: s.height})
		var stream []byte
		for n := range pictures {
			data, _ := black.Picture(n)
			for unit, rest, ok := nalu.Cut(data); ok; unit, rest, ok = nalu.Cut(rest) {
				stream = append(append(stream, nalu.StartCode...), unit...)
			}
		}
		file := filepath.Join(t.TempDir(), "black.h264")
		if err := os.WriteFile(file, stream, 0o600); err != nil {
			t.Fatal(err)
		}
		got := recordingtest.FFmpeg(t, "-v", "warning", "-err_detect", "explode", "-f", "h264", "-i", file, "-f", "rawvideo", "-")
		want := strings.Repeat(strings.Repeat("\x10", s.width*s.height)+strings.Repeat("\x80", s.width*s.height/2), pictures)
		if got != want {
			t.Errorf("%v: got %d bytes, want %d that are black", s, len(got), len(want))
		}
	}
}
