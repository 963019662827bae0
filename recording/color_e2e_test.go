//go:build e2e

package recording_test

import (
	"bytes"
	"image/jpeg"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/media/bitstream"
	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/compose"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// changingColor returns a sender with a second of one color, and then three of another.
func changingColor(t *testing.T, codec string, from, to bitstream.Color) *sender {
	t.Helper()
	first, later := recordingtest.Swatch(t, codec, from), recordingtest.Swatch(t, codec, to)
	return &sender{Clip: later, To: 4 * second, Edit: func(at time.Duration, f *frame) {
		if at < second {
			f.Data = first.Frames[f.N]
		}
		if at == 0 {
			f.Color = first.Color
		}
	}}
}

// The color is only in the header extension, and changes at a keyframe.
func TestColor(t *testing.T) {
	for _, tt := range []struct {
		codec    string
		from, to bitstream.Color
	}{
		{"H264", recordingtest.Full709, recordingtest.Full709}, // ffmpeg warns when it converts full-range H264
		{"H265", recordingtest.Limited601, recordingtest.Limited709},
		{"VP8", recordingtest.Limited601, recordingtest.Full709},
		{"VP9", recordingtest.Limited601, recordingtest.Full709},
		{"AV1", recordingtest.Full601, recordingtest.Limited709},
	} {
		codec := tt.codec
		t.Run(codec, func(t *testing.T) {
			video := changingColor(t, codec, tt.from, tt.to)
			var spec recording.ComposeJob
			dir := t.TempDir()
			runFixture(t, func(b *fixture, n *node) {
				n.publish(video)
				id := n.start()
				b.until(5 * second)
				m := n.finish(id, 1)
				file := n.file(m, 0)
				if got := m.Parts[0].Tracks[0].Frames; got != 120 {
					b.Errorf("got %d frames, want 120", got)
				}
				checkFileColor(b.T, codec, file)
				thumbnail, err := n.Thumbnail(b.Context(), id, 0)
				b.must(err)
				defer thumbnail.Close()
				picture, err := jpeg.Decode(thumbnail)
				b.must(err)
				if err := recordingtest.SwatchError(picture); err != nil {
					b.Errorf("thumbnail: %v", err)
				}
				data, err := os.ReadFile(file)
				b.must(err)
				b.must(os.WriteFile(dir+"/"+m.Parts[0].File, data, 0o600))
				spec = recording.ComposeJob{Dir: dir, Parts: m.Parts, Layout: "grid", Progress: func(float64) {}, CheckSpace: func() error { return nil }}
				if codec == "VP9" && !bytes.Contains(data, []byte{8<<4 | 1<<1 | 1, 1, 1, 1, 0, 0}) {
					b.Error("got no vpcC with the full range and BT.709 in all fields")
				}
			}, func(c *recording.Config) { c.FFmpeg = recordingtest.Program(t) })
			if codec == "H264" || codec == "VP8" || codec == "VP9" {
				checkCompositeColor(t, spec)
			}
		})
	}
}

func checkFileColor(t *testing.T, codec, file string) {
	t.Helper()
	if codec == "VP8" { // ffmpeg's decoder would replace the container's color
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if want := "\x55\xb1\x81\x01\x55\xb9\x81\x02\x55\xba\x81\x01\x55\xbb\x81\x01"; !strings.Contains(string(data), want) {
			t.Errorf("got no Colour element %x, for the full range and BT.709", want)
		}
		return
	}
	for _, at := range []time.Duration{second / 2, 2 * second} {
		if err := recordingtest.SwatchError(recordingtest.Still(t, file, at)); err != nil {
			t.Errorf("at %v: %v", at, err)
		}
	}
}

func checkCompositeColor(t *testing.T, spec recording.ComposeJob) {
	t.Helper()
	for _, program := range []string{"/usr/bin/ffmpeg", recordingtest.Program(t)} {
		spec.Work = t.TempDir()
		composer := compose.Composer{FFmpeg: ffmpeg.New(program, slog.New(slog.DiscardHandler))}
		out, err := composer.Compose(t.Context(), spec)
		if err != nil || out.Omitted != nil {
			t.Fatalf("%s: got %v, and omitted %v", program, err, out.Omitted)
		}
		for _, at := range []time.Duration{second / 2, 2 * second} {
			if err := recordingtest.SwatchError(recordingtest.Still(t, out.Path, at)); err != nil {
				t.Errorf("the composite of %s at %v: %v", program, at, err)
			}
		}
	}
}
