//go:build e2e

package packager

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/frameio"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// pauseBetween leaves out the frames of whole seconds, so that the clip continues where it stopped.
func pauseBetween(from, to time.Duration) func(time.Duration, *recordingtest.Frame) {
	return func(at time.Duration, f *recordingtest.Frame) {
		if at >= from && at < to {
			f.Data = nil
		}
	}
}

// save ends the room, writes the stream to files and returns the multivariant playlist's.
func (s *studio) save(dir string) string {
	s.t.Helper()
	if err := s.rooms.Delete(testRoom); err != nil {
		s.t.Fatal(err)
	}
	<-s.packager.done
	s.observe()
	write := func(name string, data []byte) {
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o600); err != nil {
			s.t.Fatal(err)
		}
	}
	for name, o := range s.window.objects {
		if o.part < 0 {
			write(name, o.bytes())
		}
	}
	for name, text := range s.window.playlists {
		write(name, text)
	}
	write("index.m3u8", bytes.ReplaceAll(s.window.multivariant, []byte(s.window.generation+"/"), nil))
	return filepath.Join(dir, "index.m3u8")
}

// ffmpegs returns both versions of ffmpeg in the long tier, and otherwise the nth.
func ffmpegs(t *testing.T, n int) []string {
	t.Helper()
	all := []string{"/usr/bin/ffmpeg", recordingtest.Program(t)} // package gatewaytest imports this one
	return []string{all[n%2], all[(n+1)%2]}[:testwait.Size(1, 2)]
}

// output runs a program, which must not complain.
func output(t *testing.T, program string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, append([]string{"-v", "error"}, args...)...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil || stderr.Len() > 0 {
		t.Fatalf("%s: %v\n%.2000s", cmd, err, &stderr)
	}
	return string(out)
}

// decode returns the checksums of a stream's pictures, and the number of audio frames.
func decode(t *testing.T, ffmpeg, index string) (pictures []string, audio int) {
	t.Helper()
	for line := range strings.Lines(output(t, ffmpeg, "-threads", "1", "-i", index, "-map", "0:v", "-map", "0:a?",
		"-fps_mode", "passthrough", "-enc_time_base:v", "1:90000", "-f", "framecrc", "-")) {
		switch fields := strings.Split(line, ","); fields[0] {
		case "0":
			pictures = append(pictures, strings.TrimSpace(fields[5]))
		case "1":
			audio++
		}
	}
	return pictures, audio
}

func distinct(pictures ...[]string) int {
	return len(slices.Compact(slices.Sorted(slices.Values(slices.Concat(pictures...)))))
}

// TestE2EDecode pauses and mutes a clip of 30 pictures. A decoder that the filler disturbed
// would show more than those and black.
func TestE2EDecode(t *testing.T) {
	t.Parallel()
	opus := recordingtest.Audio(t, "opus")
	for i, codec := range videoCodecs[:testwait.Size(1, 4)] {
		t.Run(codec, func(t *testing.T) {
			clip, dir := recordingtest.Video(t, codec, recordingtest.Small), t.TempDir()
			var index string
			synctest.Test(t, func(t *testing.T) {
				s := newStudio(t)
				p := s.publish("main", true)
				p.play(&recordingtest.Sender{Clip: opus})
				p.play(&recordingtest.Sender{Clip: clip, Edit: pauseBetween(2100*time.Millisecond, 3100*time.Millisecond)})
				time.Sleep(100 * time.Millisecond)
				if got := s.start().Variants[0]; got.Resolution != "160x96" || got.Codecs[0][:4] != []string{"avc1", "hvc1", "vp09", "av01"}[i] {
					t.Errorf("got %+v", got)
				}
				s.run(2500 * time.Millisecond)
				s.mute(sfu.Muted{Video: true})
				s.run(time.Second)
				s.mute(sfu.Muted{})
				s.run(2 * time.Second)
				index = s.save(dir)
			})
			for _, ffmpeg := range ffmpegs(t, i) {
				want := strings.ToLower(strings.Replace(codec, "H265", "hevc", 1))
				probed := output(t, filepath.Join(filepath.Dir(ffmpeg), "ffprobe"), "-show_entries", "stream=codec_name", "-of", "csv", index)
				if !strings.Contains(probed, want) || !strings.Contains(probed, "opus") {
					t.Errorf("%s: got the streams %q", ffmpeg, probed)
				}
				if pictures, audio := decode(t, ffmpeg, index); distinct(pictures) != distinct(pictures[:30])+1 || audio < 7*50 {
					t.Errorf("%s: got %d different pictures and %d audio frames, want %d and 7 s", ffmpeg, distinct(pictures), audio, distinct(pictures[:30])+1)
				}
			}
		})
	}
}

// bFrameClip returns one second of High profile H264 with B-frames as a stream's frames. They
// pause between two frame numbers.
func bFrameClip(t *testing.T, from, to int) func(int) ([]byte, int) {
	t.Helper()
	r := frameio.NewFLVReader(strings.NewReader(recordingtest.FFmpeg(t, "-v", "error", "-f", "lavfi", "-i", "testsrc2=s=192x108:r=25:d=1",
		"-c:v", "libx264", "-preset", "veryfast", "-x264-params", "bframes=3:b-adapt=0:scenecut=0", "-threads", "1", "-f", "flv", "-")))
	var packets [25]frameio.Packet
	for i := range packets {
		var err error
		packets[i], err = r.Read()
		if err != nil {
			t.Fatal(err)
		}
	}
	return func(n int) ([]byte, int) {
		if n >= from && n < to {
			return nil, n
		}
		return packets[n%25].Data, n/25*25 + int(packets[n%25].Millis-packets[0].Millis)/40
	}
}

// TestE2EBFramesAndSizeChange replaces a publisher of B-frames by one of another size.
func TestE2EBFramesAndSizeChange(t *testing.T) {
	t.Parallel()
	first, second, dir := bFrameClip(t, 59, 84), recordingtest.Video(t, "H264", recordingtest.Small), t.TempDir()
	var index string
	synctest.Test(t, func(t *testing.T) {
		s := newStudio(t)
		p := s.publish("main", true)
		p.send(&stream{frames: first})
		time.Sleep(100 * time.Millisecond)
		s.start()
		s.run(3 * time.Second)
		p.stop()
		s.publish("main", true).play(&recordingtest.Sender{Clip: second})
		s.run(3 * time.Second)
		index = s.save(dir)
	})
	for _, ffmpeg := range ffmpegs(t, 0) {
		pictures, _ := decode(t, ffmpeg, index)
		if got, want := distinct(pictures), distinct(pictures[:25], pictures[len(pictures)-30:]); got != want || got < 50 {
			t.Errorf("%s: got %d different pictures, want the clips' %d", ffmpeg, got, want)
		}
	}
}

func TestE2EBFramesInDecodingOrderAreRepaired(t *testing.T) {
	clip := bFrameClip(t, 0, 0)
	inStudio(t, func(t *testing.T, s *studio) {
		source := &stream{gop: 25, frames: func(n int) ([]byte, int) {
			data, _ := clip(n)
			return data, n
		}}
		p, _ := s.onAir(source)
		s.transcode(p, source)
		checkVariants(t, s.start(), "t160 320x160 avc1.42e01f,opus; t80 160x80 avc1.42e01f,opus")
	})
}

func TestE2ERotation(t *testing.T) {
	t.Parallel()
	clip, dir := bFrameClip(t, 0, 0), t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		s := newStudio(t)
		s.publish("main", true).send(&stream{frames: clip}).source.SetRotation(90)
		time.Sleep(1500 * time.Millisecond)
		s.start()
		h := s.of("source")
		if err := os.WriteFile(filepath.Join(dir, "0.mp4"), slices.Concat(h.segments[0].init, h.segments[0].data), 0o600); err != nil {
			t.Fatal(err)
		}
	})
	ffprobe := filepath.Join(filepath.Dir(ffmpegs(t, 0)[0]), "ffprobe")
	if got := output(t, ffprobe, "-show_streams", filepath.Join(dir, "0.mp4")); !strings.Contains(got, "rotation=-90") {
		t.Errorf("want a quarter turn clockwise, which ffprobe calls -90:\n%s", got)
	}
}
