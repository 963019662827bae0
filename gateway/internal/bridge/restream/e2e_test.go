//go:build e2e && linux

package restream

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/dial"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/srt"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// newShow publishes a flash and a beep each second, with x264's B-pyramid. It can reach only address.
func newShow(t *testing.T, address string) *studio {
	t.Helper()
	video := &stream{bFrames: true, gop: 25}
	r := frameio.NewFLVReader(strings.NewReader(recordingtest.FFmpeg(t, "-v", "error", "-f", "lavfi",
		"-i", "testsrc2=s=160x90:r=25:d=1,drawbox=c=white:t=fill:enable='between(n,13,15)'",
		"-c:v", "libx264", "-x264-params", "b-adapt=0:scenecut=0", "-f", "flv", "-flvflags", "no_duration_filesize", "-")))
	for p, err := r.Read(); !errors.Is(err, io.EOF); p, err = r.Read() {
		if err != nil {
			t.Fatal(err)
		}
		video.clip = append(video.clip, p.Data)
	}
	s := newStudio(t)
	allow, err := dial.ParseAllow([]string{strings.Replace(address, ":", "/32:", 1)})
	s.must(err)
	s.pusher.cfg.Dialer = dial.New(dial.Config{Allow: allow, OnlyAllowed: true})
	s.pusher.cfg.AAC = playout.NewAACPool(ffmpeg.New(recordingtest.Program(t), nil), slog.New(slog.DiscardHandler))
	beep := recordingtest.Audio(t, frames.Opus).Frames
	s.publish("main", video, &stream{codec: frames.Opus, clip: append(beep[49:], beep[:49]...)}) // both at 520 ms
	return s
}

func TestE2EPushToFFmpeg(t *testing.T) {
	t.Parallel()
	address, file := testenv.FreeAddress(t), filepath.Join(t.TempDir(), "out.flv")
	s, to := newShow(t, address), &url.URL{Scheme: "rtmp", Host: address, Path: "/live/key"}
	ctx, cancel := context.WithTimeout(t.Context(), 2*testwait.HangGuard)
	defer cancel()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, recordingtest.Program(t), "-nostdin", "-v", "error", "-listen", "1", "-i", to.String(), "-t", "6", "-c", "copy", file)
	cmd.Stderr = &stderr
	s.must(cmd.Start())
	testwait.Eventually(t, "ffmpeg listens", func() bool { // a trial would use up its only connection
		table, _ := os.ReadFile("/proc/net/tcp")
		return bytes.Contains(table, fmt.Appendf(nil, ":%04X 00000000:0000 0A", netip.MustParseAddrPort(address).Port()))
	})
	s.pushTo(bridge.Remote{URL: to}, "")
	if err := cmd.Wait(); err != nil || stderr.Len() > 0 {
		t.Fatalf("ffmpeg: %v\n%s", err, &stderr)
	}
	s.wantCause("unreachable")
	counts, offsets := recordingtest.Decode(t, file), recordingtest.Offsets(t, file)
	t.Logf("frames: %v; beeps after their flashes: %v", counts, offsets)
	if len(counts) != 2 || offsets[len(offsets)/2].Abs() > 45*time.Millisecond {
		t.Error("want two tracks within 45 ms")
	}
}

func TestE2EPushBySRT(t *testing.T) {
	t.Parallel()
	address := testenv.FreeAddress(t)
	s := newShow(t, address)
	l, err := srt.Listen(srt.Config{Address: address, Latency: time.Second, Log: s.pusher.cfg.Log})
	s.must(err)
	defer l.Close()
	s.wg.Go(func() { l.Serve(func(e bridge.Encoder) { s.serve(t.Context(), e) }) })
	s.pushTo(bridge.Remote{URL: &url.URL{Scheme: "srt", Host: address, RawQuery: "streamid=publish:live:" + streamKey}}, "")
	for _, muted := range []bool{false, true, false} {
		video, audio := len(s.track(true)), len(s.track(false))
		testwait.Eventually(t, "both tracks continue", func() bool { return len(s.track(true)) > video+25 && len(s.track(false)) > audio+50 })
		s.mute(!muted)
	}
	if sound := s.track(false); sound[0].Format.Codec != bridge.AAC || longestStep(sound) > 22*time.Millisecond {
		t.Errorf("got %s with a step of %v, want AAC without holes", sound[0].Format.Codec, longestStep(sound))
	}
}

func TestE2EAudioGetsAPicture(t *testing.T) {
	t.Parallel()
	s := newStudio(t)
	s.pusher.cfg.AAC = playout.NewAACPool(ffmpeg.New(recordingtest.Program(t), nil), slog.New(slog.DiscardHandler))
	s.publish("main", &stream{codec: frames.Opus, clip: recordingtest.Tone(t).Frames})
	s.push("rtmp", "")
	testwait.Eventually(t, "both tracks arrive", func() bool { return len(s.track(true)) > 16 && len(s.track(false)) > 50 })
	s.wantTrack(true, "black")
}
