//go:build e2e

package frames_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/packet"
)

const (
	x264 = testVideo + "libx264 -preset veryfast -x264-params scenecut=0:b-adapt=0"
	x265 = testVideo + "libx265 -preset ultrafast -tag:v hvc1 -x265-params log-level=error:info=0:pools=none"
	vp8  = testVideo + "libvpx -deadline realtime"
	vp9  = testVideo + "libvpx-vp9 -deadline realtime -cpu-used 8"
	aom  = testVideo + "libaom-av1 -flags +global_header -usage realtime -cpu-used 8"
)

// Our files decode to the same frames at the same times as ffmpeg's own, even after a
// lost packet.
func TestE2EVideo(t *testing.T) {
	for name, tc := range map[string]struct{ codec, options string }{
		"H264 slices":   {frames.H264, x264 + ":slices=3 -profile:v baseline"},
		"H264 B-frames": {frames.H264, x264 + ":bframes=3"},
		"H264 open GOP": {frames.H264, x264 + ":bframes=3:open-gop=1"},
		"H265 open GOP": {frames.H265, x265},
		"H265 10 bits":  {frames.H265, x265 + ":open-gop=0:temporal-layers=2 -pix_fmt yuv422p10le"},
		"VP8":           {frames.VP8, vp8},
		"VP9":           {frames.VP9, vp9},
		"VP9 10 bits":   {frames.VP9, vp9 + " -pix_fmt yuv444p10le -colorspace bt709 -color_range pc"},
		"AV1":           {frames.AV1, aom},
		"AV1 12 bits":   {frames.AV1, aom + " -pix_fmt yuv422p12le"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, reference := encode(t, tc.codec, tc.options)
			units := c.run(t, c.send())
			if !slices.EqualFunc(units, c.frames, func(u frames.Unit, p clipFrame) bool { return u.Key == p.key }) {
				t.Fatalf("got %s, want the encoder's frames and keyframes", outline(units))
			}
			checkTrack(t, units[0].Track, read(t, reference))
			files := finish(t, movie(units))
			lossy := withData(c.run(t, slices.DeleteFunc(c.send(), func(p *packet.Packet) bool { return p.Seq == units[5].Last })))
			all := files
			// H.264 has no BLA picture: after a gap, ffmpeg warns that a recovery point releases
			// reference pictures that it never had.
			if name != "H264 open GOP" {
				all = slices.Concat(files, finish(t, movie(lossy)))
			}
			streams := decode(t, append(all, reference)...)
			want := streams[len(all)]
			for i, got := range streams[:len(all)] {
				count := 30
				if i >= len(files) {
					count = max(len(lossy), 25)
				}
				if len(got) != count || slices.ContainsFunc(got, func(r row) bool { return !slices.Contains(want, r) }) {
					t.Errorf("%s: got %d: %v, want %d of %v", all[i], len(got), got, count, want)
				}
			}
		})
	}
}

// checkTrack compares the configuration record with that in ffmpeg's MP4 file.
func checkTrack(t *testing.T, track *frames.Track, file []byte) {
	t.Helper()
	var want []byte
	if box := configBoxes[track.Codec]; box != "" {
		file = file[bytes.LastIndex(file, []byte(box))-4:]
		want = file[8:binary.BigEndian.Uint32(file)]
	}
	if track.Codec == frames.VP9 {
		want = want[4:] // version and flags
	}
	if track.Width != 130 || track.Height != 74 || !bytes.Equal(track.Config, want) {
		t.Errorf("got %dx%d, want 130x74; record:\n got %x\nwant %x", track.Width, track.Height, track.Config, want)
	}
}

// A tone followed by Silence decodes to the right number of samples, loud and then quiet.
func TestE2EAudio(t *testing.T) {
	for codec, tc := range map[string]struct {
		encoder string
		rate    int
	}{
		frames.Opus: {"libopus", 48000}, frames.PCMU: {"pcm_mulaw", 8000}, frames.PCMA: {"pcm_alaw", 8000}, frames.G722: {"g722", 16000},
	} {
		t.Run(codec, func(t *testing.T) {
			t.Parallel()
			c, _ := encode(t, codec, fmt.Sprintf(testTone, tc.rate, tc.rate/50, tc.encoder))
			for i := 50; i < len(c.frames); i++ {
				c.frames[i].sent = frames.Silence(codec)
			}
			for _, file := range finish(t, movie(c.run(t, c.send()))) {
				pcm := ffmpeg(t, "-i", file, "-ac", "1", "-f", "s16le", "-")
				if got, want := len(pcm)/2, len(c.frames)*tc.rate/50; got != want {
					t.Fatalf("%s: got %d samples, want %d", file, got, want)
				}
				// The tone has an eighth of full scale; 64 is -54 dBFS: G.722 has no code for zero.
				if tone, rest := peak(pcm[tc.rate:2*tc.rate]), peak(pcm[3*tc.rate:]); tone < 3800 || tone > 4400 || rest > 64 {
					t.Errorf("%s: got peaks of %d and %d, want about 4096 and 0", file, tone, rest)
				}
			}
		})
	}
}

func peak(pcm []byte) (p int) {
	for b := range slices.Chunk(pcm, 2) {
		v := int(int16(binary.LittleEndian.Uint16(b)))
		p = max(p, v, -v)
	}
	return p
}

func TestE2EIrregularTimes(t *testing.T) {
	tone, _ := encode(t, frames.Opus, fmt.Sprintf(testTone, 48000, 960, "libopus"))
	audioUnits := tone.run(t, tone.send())
	delay := func(track uint8, from, by time.Duration) func(*frames.Sample) {
		return func(s *frames.Sample) {
			if s.Track == track && s.Time >= from {
				s.Time += by
			}
		}
	}
	for codec, options := range map[string]string{frames.H264: x264 + ":bframes=3", frames.VP9: vp9} {
		c, _ := encode(t, codec, options)
		videoUnits := c.run(t, c.send())
		for name, change := range map[string]func(*frames.Sample){
			"close video": delay(0, 80*time.Millisecond, time.Microsecond-40*time.Millisecond),
			"close audio": delay(1, 80*time.Millisecond, time.Microsecond-20*time.Millisecond),
			"late video":  delay(0, 0, time.Minute),
			"late audio":  delay(1, 0, time.Minute),
			"video pause": delay(0, 400*time.Millisecond, 7*time.Hour),
			"audio pause": delay(1, time.Second, time.Hour),
		} {
			t.Run(codec+" "+name, func(t *testing.T) {
				t.Parallel()
				m := movie(videoUnits, audioUnits)
				var last [2]time.Duration
				for i := range m.Samples {
					s := &m.Samples[i]
					change(s)
					last[s.Track] = max(last[s.Track], s.Time)
				}
				files := finish(t, m)
				for i, got := range decode(t, files...) {
					want := []int{len(videoUnits), len(audioUnits)}[i%2]
					if end := got[len(got)-1].at; len(got) != want || (end-last[i%2]).Abs() > time.Millisecond {
						t.Errorf("%s, track %d: got %d frames until %s, want %d until %s", files[i/2], i%2, len(got), end, want, last[i%2])
					}
				}
			})
		}
	}
}
