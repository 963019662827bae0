//go:build e2e

package thumbnail

import (
	"bytes"
	"image/jpeg"
	"testing"

	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

func TestE2EThumbnailKeepsTheColor(t *testing.T) {
	for _, codec := range []string{"VP8", "VP9"} {
		clip := recordingtest.Swatch(t, codec, recordingtest.Full709)
		for _, program := range []string{"/usr/bin/ffmpeg", recordingtest.Program(t)} {
			s := newService(t, program, 0)
			p := publish(t, s, "main", clip.Codec.MimeType)
			p.SetColor(clip.Color)
			p.send(clip.Frames[:3]...)
			var data []byte
			testwait.Eventually(t, "there is a thumbnail", func() bool {
				data, _ = s.Get(t.Context(), "room", "main")
				return data != nil
			})
			picture, err := jpeg.Decode(bytes.NewReader(data))
			if err == nil {
				err = recordingtest.SwatchError(picture)
			}
			if err != nil {
				t.Errorf("%s with %s: %v", codec, program, err)
			}
		}
	}
}
