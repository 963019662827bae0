//go:build e2e

package rtmp

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// clip has ten video frames.
const clip = "-f lavfi -i testsrc2=s=160x90:r=25:d=0.4 -f lavfi -i sine=r=48000:d=0.4 -threads 1 "

// eachFFmpeg cannot use gatewaytest.FFmpegs, whose package imports this one.
func eachFFmpeg(t *testing.T, test func(t *testing.T, ffmpeg string, enhanced bool)) {
	t.Helper()
	t.Run("system", func(t *testing.T) { test(t, testenv.Tool(t, "/usr/bin/ffmpeg"), false) })
	t.Run("new", func(t *testing.T) { test(t, testenv.Tool(t, "ffmpeg"), true) })
}

// start runs ffmpeg and returns a function that waits for its output.
func start(t *testing.T, ffmpeg, args string) func() string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testwait.HangGuard)
	wait := sync.OnceValue(func() string {
		defer cancel()
		var log strings.Builder // apart from the output, whose lines it would interrupt
		cmd := exec.CommandContext(ctx, ffmpeg, strings.Fields("-nostdin -v error "+args)...)
		cmd.Stderr = &log
		out, _ := cmd.Output()
		return string(out) + log.String()
	})
	go wait()
	t.Cleanup(func() { wait() })
	return wait
}

// accept returns the connection that ffmpeg makes to HOST.
func accept(t *testing.T, ffmpeg, args string) (c net.Conn, output func() string) {
	t.Helper()
	ln := must(net.Listen("tcp", "127.0.0.1:0"))
	output = start(t, ffmpeg, strings.Replace(args, "HOST", ln.Addr().String(), 1))
	go func() { output(); ln.Close() }()
	c, err := ln.Accept()
	if err != nil {
		t.Fatal(output())
	}
	return c, output
}

func encode(t *testing.T, ffmpeg, options string) []bridge.Frame {
	t.Helper()
	c, output := accept(t, ffmpeg, clip+options+" -f flv rtmp://HOST/room")
	all, err := readAll(must(must(Handshake(c)).Accept()))
	if !errors.Is(err, io.EOF) || len(all) == 0 {
		t.Fatalf("%s: got %d frames and %v\n%s", options, len(all), err, output())
	}
	return all
}

func ofKind(all []bridge.Frame, video bool) []bridge.Frame {
	return slices.DeleteFunc(slices.Clone(all), func(f bridge.Frame) bool { return f.Format.Video != video })
}

func TestE2ECodecs(t *testing.T) {
	eachFFmpeg(t, func(t *testing.T, ffmpeg string, enhanced bool) {
		t.Helper()
		cases := map[string]string{
			"-c:v flv -c:a libmp3lame":                                    "Sorenson H263 0, MP3 48000/1",
			"-c:v libx264 -c:a aac -af aformat=channel_layouts=6.1":       "H264 2, AAC 48000/7",
			"-c:v libx264 -c:a pcm_alaw -ar 8000 -output_ts_offset 16777": "H264 2, PCMA 8000/1",
			"-c:v libx264 -c:a aac -ar 44100 -output_ts_offset 2147483.4": "H264 2, AAC 44100/1",
		}
		if enhanced {
			cases["-c:v libx265 -preset ultrafast -c:a libopus -ac 2"] = "H265 3, opus 48000/2"
			cases["-c:v libaom-av1 -usage realtime -cpu-used 8 -c:a libopus -ac 6"] = "AV1 1, multistream Opus 48000/6"
			cases["-c:v libvpx-vp9 -deadline realtime -c:a ac3"] = "VP9 0, AC-3 0/0"
			cases["-map 0 -map 0 -map 1 -map 1 -c:v libx264 -c:a aac -ac:a:1 2"] = "H264 2, AAC 48000/1"
		}
		for options, want := range cases {
			all := encode(t, ffmpeg, options)
			video, audio := ofKind(all, true), ofKind(all, false)
			if len(video) != 10 || len(audio) == 0 {
				t.Fatalf("%s: got %d video and %d audio frames, want 10 and some", options, len(video), len(audio))
			}
			v, a := video[9].Format, audio[len(audio)-1].Format
			got := fmt.Sprintf("%s %d, %s %d/%d", v.Codec, len(v.ParameterSets), a.Codec, a.Rate, a.Channels)
			if span := video[9].DTS - video[0].DTS; got != want || span != 360*time.Millisecond || !video[0].Key || video[1].Key {
				t.Errorf("%s: got %s for %v, want %s for 360ms from one keyframe", options, got, span, want)
			}
		}
	})
}

func TestE2EURLsAndRefusals(t *testing.T) {
	certified := httptest.NewTLSServer(nil)
	certified.Close()
	long := strings.Repeat("k", 8000)
	eachFFmpeg(t, func(t *testing.T, ffmpeg string, _ bool) {
		t.Helper()
		for address, want := range map[string][3]string{
			"rtmp://HOST/room":                                  {"room"},
			"rtmp://HOST/room/" + long[:1000]:                   {"room", "", long[:1000]},
			"-tls_verify 0 rtmps://HOST/room/pub/key":           {"room", "pub", "key"},
			"rtmp://HOST/room?token=a/b+c":                      {"room", "", "a/b+c"},
			"rtmp://HOST/room/pub?token=key":                    {"room", "pub", "key"},
			"-rtmp_playpath " + long + " rtmp://HOST/room/pub/": {"room", "pub", long},
		} {
			c, output := accept(t, ffmpeg, clip+"-f flv "+address)
			if strings.Contains(address, "rtmps:") {
				c = tls.Server(c, certified.TLS)
			}
			e := must(Handshake(c))
			if r := e.Request(); [3]string{r.Room, r.Publication, r.Key} != want {
				t.Errorf("%.50s: got %.50v, want %.50q", address, r, want)
			}
			e.Refuse(http.StatusUnauthorized, "The key is wrong.")
			if !strings.Contains(output(), "The key is wrong.") {
				t.Errorf("got %q, want the refusal", output())
			}
		}
		c, output := accept(t, ffmpeg, "-i rtmp://HOST/room/key -f null -")
		if _, err := Handshake(c); !errors.Is(err, errPlay) || !strings.Contains(output(), "only for publishing") {
			t.Errorf("got %v and %q, want a refusal to play", err, output())
		}
	})
}

func TestE2EPush(t *testing.T) {
	eachFFmpeg(t, func(t *testing.T, ffmpeg string, enhanced bool) {
		t.Helper()
		codecs := []string{"aac", "pcm_mulaw -ar 8000 -output_ts_offset 20000"}
		if enhanced {
			codecs = append(codecs, "libopus")
		}
		for _, codec := range codecs {
			all := encode(t, ffmpeg, "-c:v libx264 -x264-params b-adapt=0 -c:a "+codec)
			video, audio := ofKind(all, true), ofKind(all, false)
			address := testenv.FreeAddress(t)
			output := start(t, ffmpeg, "-listen 1 -i rtmp://"+address+"/live/key -map 0:v -map 0:a -f framecrc -")
			var d dialer
			testwait.Eventually(t, "ffmpeg listens", func() bool {
				d.conn, _ = net.Dial("tcp", address)
				return d.conn != nil
			})
			writeAll(t, must(Push(t.Context(), &d, remote("rtmp://"+address+"/live/key", ""), audio[0].Format, video[0].Format)), all...)
			if out := output(); strings.Count(out, "\n0,") != len(video) || strings.Count(out, "\n1,") != len(audio) || strings.Contains(out, "[h264") {
				t.Errorf("%s: got\n%s\nwant %d video and %d audio frames", codec, out, len(video), len(audio))
			}
		}
	})
}

func TestE2EExplanationReachesTheEncoder(t *testing.T) {
	eachFFmpeg(t, func(t *testing.T, ffmpeg string, _ bool) {
		t.Helper()
		c, output := accept(t, ffmpeg, "-re -f lavfi -i color=s=160x90 -f flv rtmp://HOST/demo")
		r := must(must(Handshake(c)).Accept())
		must(r.Read())
		r.(bridge.Explainer).Explain("Use H264.")
		_, _ = readAll(r) // until the encoder has left
		if got := output(); !strings.Contains(got, "Use H264.") {
			t.Errorf("got %q, want the explanation", got)
		}
	})
}
