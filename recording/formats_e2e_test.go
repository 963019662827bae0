//go:build e2e

package recording_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/media/mp4"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

func TestOpusPacketsGrow(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		_, audio := b.avSenders(0, 6*second)
		audio.Edit = func(at time.Duration, f *frame) {
			f.Data = []byte{0xf8, 0xff, 0xfe}
			if at >= 3*second {
				f.Data = []byte{0xfb, 3, 0xff, 0xfe, 0xff, 0xfe, 0xff, 0xfe} // three frames of 20 ms
				if at%(60*ms) != 0 {
					skipFrame(f)
				}
			}
		}
		n.publish(audio)
		id := n.start()
		b.until(7 * second)
		m := n.finish(id, 1)
		pcm := recordingtest.FFmpeg(b.T, "-v", "error", "-i", n.file(m, 0), "-ac", "1", "-f", "u8", "-")
		if got := m.Parts[0].Tracks[0].Silence; len(pcm) != 6*48000 || got != 0 {
			b.Errorf("got %d samples and %d silent frames, want 6 s without any", len(pcm), got)
		}
	})
}

// entrySizes returns the frame size of each sample entry of the first track.
func entrySizes(file []byte) (sizes []string) {
	stsd := file[bytes.Index(file, []byte("stsd"))+8:]
	for n, entry := binary.BigEndian.Uint32(stsd), stsd[4:]; n > 0; n, entry = n-1, entry[binary.BigEndian.Uint32(entry):] {
		sizes = append(sizes, fmt.Sprintf("%d,%d", binary.BigEndian.Uint16(entry[32:]), binary.BigEndian.Uint16(entry[34:])))
	}
	return sizes
}

func TestSampleEntryPerConfiguration(t *testing.T) {
	ffprobe := filepath.Join(filepath.Dir(recordingtest.Program(t)), "ffprobe")
	for _, codec := range []string{"H264", "H265", "VP9", "AV1"} {
		t.Run(codec, func(t *testing.T) {
			runFixture(t, func(b *fixture, n *node) {
				upright := videoClip(b.T, codec, recordingtest.Picture{Width: 128, Height: 160, Kbps: 100})
				n.publish(&sender{
					Clip: videoClip(b.T, codec, recordingtest.Small), To: 3 * second,
					Edit: during(second, 2*second, func(f *frame) { f.Data = upright.Frames[f.N] }),
				})
				id := n.start()
				b.until(4 * second)
				name := n.file(n.finish(id, 1), 0)
				file, err := os.ReadFile(name)
				b.must(err)
				if got, want := entrySizes(file), []string{"160,96", "128,160"}; !slices.Equal(got, want) {
					b.Errorf("got the sample entries %q, want %q", got, want)
				}
				for from, want := range map[string][]string{"0": {"160,96", "128,160", "160,96"}, "1.5": {"128,160", "160,96"}} {
					out, err := exec.CommandContext(b.Context(), ffprobe, "-v", "warning", "-read_intervals", from, "-of", "csv=p=0",
						"-show_entries", "frame=width,height,sample_aspect_ratio", name).CombinedOutput()
					b.must(err)
					got := slices.Compact(strings.Fields(strings.NewReplacer(",1:1,", "", ",1:1", "").Replace(string(out))))
					if !slices.Equal(got, want) {
						b.Errorf("from %s s: ffprobe decodes %q, want %q with square pixels", from, got, want)
					}
				}
				if codec == "H265" {
					b.wantNoH265Sets(file)
				}
			})
		})
	}
}

func (b *fixture) wantNoH265Sets(file []byte) {
	b.Helper()
	movie, err := mp4.Read(bytes.NewReader(file), int64(len(file)))
	b.must(err)
	for _, s := range movie.Samples {
		for data := file[s.Offset:][:s.Size]; len(data) > 0; data = data[4+binary.BigEndian.Uint32(data):] {
			if kind := data[4] >> 1; kind >= 32 && kind <= 34 {
				b.Fatalf("the sample at %v has a parameter set of type %d", s.Time, kind)
			}
		}
	}
}
