//go:build e2e && linux

package encoder_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/encoder"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// forEachFFmpeg runs a test with both versions, or in the short tier with the newer one.
func forEachFFmpeg(t *testing.T, test func(*testing.T, *ffmpeg.Tool)) {
	t.Helper()
	for _, path := range gatewaytest.FFmpegs(t)[testwait.Size(1, 0):] {
		t.Run(path, func(t *testing.T) { test(t, ffmpeg.New(path, nil)) })
	}
}

func newLocal(t *testing.T, tool *ffmpeg.Tool, cfg encoder.Config) *encoder.Local {
	t.Helper()
	l, err := encoder.New(tool, cfg)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// generate returns a noisy 160x90 clip at 15 fps.
func generate(t *testing.T, n int, options string) []byte {
	t.Helper()
	args := fmt.Sprintf("-v error -f lavfi -i testsrc2=s=160x90:r=15,noise=alls=30:allf=t -frames:v %d %s", n, options)
	file := filepath.Join(t.TempDir(), "clip") // Matroska with AV1 needs to seek
	if out, err := exec.Command(gatewaytest.FFmpegs(t)[0], append(strings.Fields(args), file)...).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", args, err, out)
	}
	clip, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return clip
}

// h264Source returns n frames from 10 s on, with keyframes 0, 7 and 29.
func h264Source(t *testing.T, n int) (track frames.Track, packets []frameio.Packet) {
	t.Helper()
	r := frameio.NewFLVReader(bytes.NewReader(generate(t, n,
		"-c:v libx264 -preset ultrafast -x264-params scenecut=0:keyint=infinite -forced-idr 1 -force_key_frames expr:eq(n,7)+eq(n,29) -f flv")))
	for range n {
		p, err := r.Read()
		if err != nil {
			t.Fatal(err)
		}
		p.Millis += 10_000
		packets = append(packets, p)
	}
	return frames.Track{Kind: "video", Codec: frames.H264, Width: 160, Height: 90, Config: r.Config()}, packets
}

// transcode writes one frame at a time, and reads all its rungs before the next. A job
// that holds a frame back therefore hangs.
func transcode(t *testing.T, l *encoder.Local, s encoder.Spec, source []frameio.Packet) [][]frameio.Packet {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*testwait.HangGuard)
	defer cancel()
	job, err := l.Start(ctx, s)
	if err != nil {
		t.Fatal(err)
	}
	defer job.Close()
	rungs := make([][]frameio.Packet, len(s.Rungs))
	pending := 0
	for i, p := range source {
		if err := job.Write(p.Millis, p.Key, p.Data); err != nil {
			t.Fatal(err)
		}
		if p.Millis >= s.Start {
			pending += len(rungs)
		}
		for ; i >= 2 && pending > 0; pending-- { // ffmpeg may need the first frames to start
			rung, p, err := job.Read()
			if err != nil {
				t.Fatalf("frame %d: %v", i, err)
			}
			rungs[rung] = append(rungs[rung], p)
		}
	}
	return rungs
}

func TestE2ERungsKeepTimesAndKeyframes(t *testing.T) {
	track, source := h264Source(t, 60)
	forEachFFmpeg(t, func(t *testing.T, tool *ffmpeg.Tool) {
		t.Helper()
		l := newLocal(t, tool, encoder.Config{})
		for _, codec := range []string{frames.H264, frames.VP8} {
			for _, tc := range []struct {
				first, interval int
				keys            map[string][]int
			}{
				{0, 0, map[string][]int{frames.H264: {0, 7, 29}, frames.VP8: {0, 7, 29}}},
				// x264 counts the interval from the last keyframe, and libvpx from the first.
				{3, 20, map[string][]int{frames.H264: {3, 7, 27, 29, 49}, frames.VP8: {3, 7, 23, 29, 43}}},
			} {
				s := encoder.Spec{
					Source: track, FPS: 15, Codec: codec, Rungs: []encoder.Rung{{160, 90, 150_000}, {128, 72, 60_000}},
					KeyInterval: tc.interval, Start: source[tc.first].Millis,
				}
				for i, rung := range transcode(t, l, s, source) {
					var keys []int
					bits := 0
					for n, p := range rung {
						if want := source[tc.first+n].Millis; p.Millis != want {
							t.Fatalf("%s rung %d: frame %d is at %d ms, want %d", codec, i, n, p.Millis, want)
						}
						bits += 8 * len(p.Data)
						if p.Key {
							keys = append(keys, tc.first+n)
						}
					}
					if !slices.Equal(keys, tc.keys[codec]) {
						t.Errorf("%s rung %d: got keyframes %v, want %v", codec, i, keys, tc.keys[codec])
					}
					if got, want := bits*15/len(rung), s.Rungs[i].Bitrate; got < want*6/10 || got > want*14/10 {
						t.Errorf("%s rung %d: got %d bit/s, want about %d", codec, i, got, want)
					}
				}
			}
			speed, _ := l.Known(codec)
			t.Logf("%s: %.0f pixels/s encoded and %.0f decoded per core", codec, speed.Encode, speed.Decode)
			if speed.Encode <= 0 || speed.Decode <= 0 || speed.Device != 0 {
				t.Errorf("%s: got the speed %+v", codec, speed)
			}
		}
		if n := tool.Running(); n != 0 {
			t.Errorf("%d children are left", n)
		}
	})
}

func TestE2EDecodesNewerCodecs(t *testing.T) {
	clips := map[string][]byte{
		frames.H265: generate(t, 3, "-c:v libx265 -preset ultrafast -tune zerolatency -f matroska"),
		frames.VP9:  generate(t, 3, "-c:v libvpx-vp9 -deadline realtime -cpu-used 8 -f matroska"),
		frames.AV1:  generate(t, 3, "-c:v libaom-av1 -cpu-used 8 -f matroska"),
	}
	forEachFFmpeg(t, func(t *testing.T, tool *ffmpeg.Tool) {
		t.Helper()
		l := newLocal(t, tool, encoder.Config{MaxPixels: 160 * 90})
		for codec, clip := range clips {
			source := frames.Track{Kind: "video", Codec: codec, Width: 160, Height: 90}
			args, err := l.Args(t.Context(), encoder.Spec{Source: source, FPS: 15, Codec: frames.H264, Rungs: []encoder.Rung{{160, 90, 100_000}}})
			if err != nil {
				t.Fatal(err)
			}
			p, err := tool.Start(t.Context(), ffmpeg.Command{Name: codec, Args: args, Inputs: 1, Outputs: 1})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(p.Kill)
			_, _ = io.Copy(p.In[0], bytes.NewReader(clip))
			p.In[0].Close()
			r := frameio.NewFLVReader(p.Out[0])
			for i := range 3 {
				if _, err := r.Read(); err != nil {
					t.Fatalf("%s frame %d: %v, %v", codec, i, err, p.Wait())
				}
			}
		}
	})
}

func TestE2ETrialNamesTheFault(t *testing.T) {
	forEachFFmpeg(t, func(t *testing.T, tool *ffmpeg.Tool) {
		t.Helper()
		for _, tc := range []struct {
			cfg  encoder.Config
			want error
			text string
		}{
			{encoder.Config{Encoder: "h264_none"}, encoder.ErrNoEncoder, "h264_none"},
			{encoder.Config{Encoder: "h264_vaapi", Args: "-vaapi_device " + t.TempDir() + "/gpu"}, encoder.ErrEncoderFailed, "gpu"},
			{encoder.Config{Encoder: "flv"}, encoder.ErrEncoderFailed, "not H264"},
			{encoder.Config{Args: "-preset warp"}, encoder.ErrEncoderFailed, "warp"},
			{encoder.Config{Args: "-profile:v main -bf 2 -x264-params b-adapt=0"}, encoder.ErrEncoderFailed, "B-frames"},
			{encoder.Config{Args: "-force_key_frames 0"}, encoder.ErrEncoderFailed, "keyframe"},
		} {
			l := newLocal(t, tool, tc.cfg)
			if _, err := l.Speed(t.Context(), frames.H264); !errors.Is(err, tc.want) || !strings.Contains(err.Error(), tc.text) {
				t.Errorf("%+v: got %v, want %v about %q", tc.cfg, err, tc.want, tc.text)
			}
			if _, err := l.Known(frames.H264); !errors.Is(err, tc.want) {
				t.Errorf("%+v: the result was not kept: got %v", tc.cfg, err)
			}
		}
	})
}
