//go:build e2e && long

package recording_test

import (
	"fmt"
	"image"
	"image/jpeg"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/finisher"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// turning makes a sender state a rotation for each frame, in quarter turns.
func (b *fixture) turning(s *sender, quarters func(frame int) byte) *sender {
	s.Edit = func(at time.Duration, f *frame) {
		f.Network = func(packets []*rtp.Packet) []*rtp.Packet {
			b.must(packets[len(packets)-1].SetExtension(orientationID, []byte{quarters(int(at/second)*30 + f.N)}))
			return packets
		}
	}
	return s
}

// thumbnails returns the thumbnail of a part from each version of ffmpeg.
func thumbnails(t *testing.T, job recording.ComposeJob, n int) (all []image.Image) {
	t.Helper()
	for _, program := range gatewaytest.FFmpegs(t) {
		if err := finisher.Thumbnail(t.Context(), program, 0, job.Dir, &job.Parts[n]); err != nil {
			t.Fatal(err)
		}
		data, err := os.ReadFile(filepath.Join(job.Dir, job.Parts[n].Thumbnail))
		if err != nil {
			t.Fatal(err)
		}
		picture, err := jpeg.Decode(strings.NewReader(string(data)))
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, picture)
	}
	return all
}

// Every frame is upright, however briefly an orientation lasts.
func TestComposeFollowsTurns(t *testing.T) {
	// One digit for each frame. Frames 15 to 17 of each second are white.
	const turns = "000000011111111111111111111111" + "111112301222111111111111122222" + "222222222222222222222222222333" +
		"322222222222222222220022222222" + "222221122222222222222222222220"
	for _, codec := range []string{"H264", "VP8"} {
		t.Run(codec, func(t *testing.T) {
			job := recordParts(t, func(b *fixture, n *node) (*node, string) {
				n.join("a", b.turning(b.plain(codec, "red", 0, 5*second), func(frame int) byte { return turns[frame] - '0' }))
				id := n.start()
				b.until(6 * second)
				return n, id
			})
			if codec == "H264" {
				job.Parts[0].Tracks[0].Keyframes = 0 // the scenes then read a copy
			}
			eachFFmpeg(t, job, func(c composite) {
				const width, height = 128, 72
				pixels := recordingtest.FFmpeg(c, "-v", "error", "-i", c.Path, "-s", fmt.Sprint(width, "x", height), "-pix_fmt", "rgba", "-f", "rawvideo", "-")
				got := []byte(turns)
				for n := range got {
					if n%30 >= 15 && n%30 <= 17 {
						continue
					}
					still := &image.RGBA{Pix: []byte(pixels[n*4*width*height:]), Stride: 4 * width, Rect: image.Rect(0, 0, width, height)}
					got[n] = '?'
					for quarters, corner := range []image.Point{{8, 4}, {81, 4}, {120, 67}, {46, 64}} {
						if recordingtest.ColorAt(still, corner.X, corner.Y) == "yellow" {
							got[n] = '0' + byte(quarters)
						}
					}
				}
				if string(got) != turns {
					c.Errorf("got the turns\n%s, want\n%s", got, turns)
				}
			})
			for _, picture := range thumbnails(t, job, 0) { // of the frame after a third
				if size := picture.Bounds().Size(); size != image.Pt(144, 256) || recordingtest.ColorAt(picture, 138, 8) != "yellow" {
					t.Errorf("got a thumbnail of %v, want 144x256 with a yellow top right corner", size)
				}
			}
		})
	}
}

// The pictures are stored as 5:4 and displayed as 16:9.
func TestComposeKeepsThePixelAspect(t *testing.T) {
	stored, half := recordingtest.Picture{Width: 180, Height: 144, Kbps: 100}, recordingtest.Picture{Width: 90, Height: 72, Kbps: 50}
	for name, c := range map[string]struct {
		video, audio string
		later        func(b *fixture, codec string) *recordingtest.Clip // from the second second on
		wantLater    []string
	}{
		"H264":     {video: "H264", audio: "opus"},
		"Matroska": {video: "H265", audio: "PCMU"},
		"H265 shrinks": {video: "H265", audio: "opus", wantLater: []string{"lime 3 50", "lime 97 50"}, later: func(b *fixture, codec string) *recordingtest.Clip {
			return b.plainClip(codec, half, "lime:sar=64/45")
		}},
		"pixels become square": {video: "H264", audio: "opus", wantLater: []string{"dark 12 50", "lime 17 50"}, later: func(b *fixture, codec string) *recordingtest.Clip {
			return b.plainClip(codec, half, "lime")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			job := recordParts(t, func(b *fixture, n *node) (*node, string) {
				camera := &sender{Clip: b.plainClip(c.video, stored, "red:sar=64/45"), To: 1400 * ms}
				if c.later != nil {
					later := c.later(b, c.video)
					camera.Edit = during(second, time.Hour, func(f *frame) { f.Data = later.Frames[f.N] })
				}
				n.join("a", camera, &sender{Clip: recordingtest.Audio(b.T, c.audio), To: 1400 * ms})
				id := n.start()
				b.until(2 * second)
				return n, id
			})
			eachFFmpeg(t, job, func(out composite) {
				out.wantColors(200*ms, "red 3 50", "red 97 50", "red 50 3")
				if c.later != nil {
					out.wantColors(1200*ms, c.wantLater...)
				}
			})
			for _, picture := range thumbnails(t, job, 0) {
				if got := picture.Bounds().Size(); got != image.Pt(256, 144) {
					t.Errorf("got a thumbnail of %v, want 256x144", got)
				}
			}
			if name == "pixels become square" {
				return // ffmpeg takes one aspect ratio for a file
			}
			listing := recordingtest.FFmpeg(t, "-v", "error", "-i", filepath.Join(job.Dir, job.Parts[0].File), "-an", "-frames:v", "1", "-f", "framecrc", "-")
			if !strings.Contains(listing, "#sar 0: 64/45") {
				t.Errorf("got the part\n%s\nwant the aspect ratio 64/45", listing)
			}
		})
	}
}

// One publisher's video and another's audio begin after their other track.
func TestComposeLateTracks(t *testing.T) {
	job := recordParts(t, func(b *fixture, n *node) (*node, string) {
		camera := b.plain("H264", "red", 0, 2*second)
		camera.Edit = during(0, second, skipFrame)
		silence := &recordingtest.Clip{Codec: audioClip(b.T).Codec, Frames: slices.Repeat([][]byte{{0xf8, 0xff, 0xfe}}, 50)}
		n.join("a", camera, &sender{Clip: silence, To: 2 * second})
		id := n.start()
		n.join("b", b.plain("VP8", "lime", 0, 2*second), b.beeps(second, 2*second))
		b.until(3 * second)
		return n, id
	})
	// Parts that begin at the same instant are listed, and so get their tiles, in either order.
	slices.SortFunc(job.Parts, func(a, b recording.Part) int { return strings.Compare(a.Publication, b.Publication) })
	eachFFmpeg(t, job, func(c composite) {
		c.wantColors(200*ms, "dark 10 40", "lime 75 50")
		c.wantColors(1200*ms, "red 25 50", "lime 75 50")
		c.wantInSync(25, 50, 1)
	})
	for _, picture := range thumbnails(t, job, slices.IndexFunc(job.Parts, func(p recording.Part) bool { return p.Publication == "a" })) {
		if got := recordingtest.ColorAt(picture, 128, 72); got != "red" {
			t.Errorf("got a %s thumbnail, want red", got)
		}
	}
}
