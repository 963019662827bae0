//go:build e2e && linux

package srt

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/test/frametest"
	"github.com/sluicemedia/sluice/internal/base/udp"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/internal/test/testlog"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func withFFmpegs(t *testing.T, test func(t *testing.T, ffmpeg string)) {
	t.Helper()
	for i, ffmpeg := range []string{"/usr/bin/ffmpeg", testenv.Tool(t, "ffmpeg")} {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()
			if _, err := os.Stat(ffmpeg); err != nil {
				testenv.Missing(t, ffmpeg)
			}
			test(t, ffmpeg)
		})
	}
}

// start runs ffmpeg, at most until the test ends.
func start(t *testing.T, ffmpeg, args string) (stdout, stderr *testlog.Buffer, wait func() error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testwait.HangGuard)
	cmd := exec.CommandContext(ctx, ffmpeg, strings.Fields("-nostdin -v error "+args)...)
	stdout, stderr, wait = new(testlog.Buffer), new(testlog.Buffer), sync.OnceValue(cmd.Wait)
	cmd.Stdout, cmd.Stderr = stdout, stderr
	t.Cleanup(func() { cancel(); _ = wait(); t.Log(stderr) })
	wantError(t, cmd.Start(), nil)
	return stdout, stderr, wait
}

// encode returns a second of MPEG-TS.
func encode(t *testing.T, ffmpeg, codecs string) []byte {
	t.Helper()
	out, _, wait := start(t, ffmpeg, "-f lavfi -i testsrc2=s=160x90:r=25:d=1 -f lavfi -i sine=d=1 "+codecs+" -f mpegts -")
	wantError(t, wait(), nil)
	return []byte(out.String())
}

// lossyProxy returns an address that leads one client to a server, and drops 5 % in each direction.
// It passes the server's handshakes, because ffmpeg may stop listening before it could repeat one.
func lossyProxy(t *testing.T, server string) string {
	t.Helper()
	conn, target := must(net.ListenPacket("udp", "127.0.0.1:0")), must(net.ResolveUDPAddr("udp", server))
	wantError(t, udp.SetBuffers(conn.(*net.UDPConn), socketBuffer), nil)
	var wg sync.WaitGroup
	t.Cleanup(func() { conn.Close(); wg.Wait() })
	wg.Go(func() {
		var client net.Addr
		b, random := make([]byte, mtu), rand.New(rand.NewPCG(1, 2))
		for n, from, err := conn.ReadFrom(b); err == nil; n, from, err = conn.ReadFrom(b) {
			to := client
			if from.String() != server {
				client, to = from, target
			}
			if p, ok := parsePacket(b[:n]); ok && to == client && isHandshake(p) || random.IntN(20) != 0 {
				_, _ = conn.WriteTo(b[:n], to)
			}
		}
	})
	return conn.LocalAddr().String()
}

func TestFFmpegCodecs(t *testing.T) { withFFmpegs(t, testCodecs) }

func testCodecs(t *testing.T, ffmpeg string) {
	t.Helper()
	for _, c := range []struct {
		args, video, audio      string
		rate, channels, samples int
	}{
		{"-c:v libx264 -c:a aac -ac 6 -output_ts_offset 95442", frames.H264, bridge.AAC, 44100, 6, 1024},
		{"-c:v libx265 -x265-params log-level=none -c:a libopus", frames.H265, frames.Opus, 48000, 1, 960},
		{"-c:v libx264 -omit_video_pes_length 0 -muxrate 1M -c:a aac -mpegts_flags latm", frames.H264, bridge.AAC, 44100, 1, 1024},
		{"-c:v mpeg4 -c:a libmp3lame -ar 22050", "MPEG-4", bridge.MP3, 22050, 1, 576},
		{"-map 0 -map 1 -map 1 -c:a:1 aac", "MPEG-2", bridge.MP3, 44100, 1, 1152},
		{"-c:a ac3", "MPEG-2", "AC-3", 0, 0, 0},
		{"-c:v mjpeg -c:a aac -ac 4 -aac_pce 1", "unknown video", "AAC with a custom channel layout", 0, 0, 0},
	} {
		all := must(demux(encode(t, ffmpeg, c.args)))
		video, audio := frametest.OfKind(all, true), frametest.OfKind(all, false)
		if len(video) != 25 || len(audio) == 0 || len(audio)*c.samples < c.rate {
			t.Fatalf("%s: got %d video and %d audio frames, want a second", c.args, len(video), len(audio))
		}
		v, a := video[0], audio[0]
		if v.Format.Codec != c.video || v.Key != (v.Data != nil) || a.Format.Codec != c.audio || a.Format.Rate != c.rate || a.Format.Channels != c.channels {
			t.Errorf("got %v, key=%t and %v, want %v", v.Format, v.Key, a.Format, c)
		}
		if length, offset := video[24].DTS-v.DTS, a.PTS-v.PTS; length != 960*time.Millisecond || offset.Abs() > 60*time.Millisecond {
			t.Errorf("%s: got %v of video and audio at %v, want 960ms and about 0", c.args, length, offset)
		}
		for i := 1; i < len(audio) && c.rate > 0; i++ {
			got, want := audio[i].PTS-audio[i-1].PTS, time.Duration(c.samples)*time.Second/time.Duration(c.rate)
			if (got-want).Abs() > time.Millisecond || audio[i].Format != a.Format {
				t.Errorf("%s: got audio frame %d after %v, want %v and one format", c.args, i, got, want)
			}
		}
	}
}

func TestFFmpegPublishes(t *testing.T) { withFFmpegs(t, testPublishes) }

func testPublishes(t *testing.T, ffmpeg string) {
	t.Helper()
	file, source := filepath.Join(t.TempDir(), "in.ts"), encode(t, ffmpeg, "-c:v libx264 -crf 1 -c:a aac")
	wantError(t, os.WriteFile(file, source, 0o600), nil)
	l, encoders := must(Listen(Config{Address: "127.0.0.1:0", Latency: maxLatency, Passphrase: passphrase})), make(chan bridge.Encoder, 4)
	serve(t, l, func(e bridge.Encoder) { encoders <- e; <-t.Context().Done() })
	publish := func(address, query string) (bridge.Encoder, *testlog.Buffer, func() error) {
		_, log, wait := start(t, ffmpeg, "-re -stream_loop -1 -i "+file+" -c copy -f mpegts srt://"+address+"?connect_timeout=30000&passphrase="+passphrase+"&"+query)
		testwait.Eventually(t, "a request", func() bool { return len(encoders) > 0 })
		e := <-encoders
		if r := e.Request(); r.Room != "a" || r.Publication != "b" || r.Key != "k" || !r.Remote.IsLoopback() {
			t.Errorf("%s: got %+v, want a/b with key k", query, r)
		}
		return e, log, wait
	}
	for query, address := range map[string]string{
		"streamid=%23!::m=publish,r=a%2Fb,s=k":                                 lossyProxy(t, l.Addr().String()),
		"streamid=publish:a/b:k&pbkeylen=32&kmrefreshrate=50&kmpreannounce=20": l.Addr().String(),
	} {
		e, _, wait := publish(address, query)
		r, all := must(e.Accept()), must(demux(source))
		for want := map[bool][]bridge.Frame{true: frametest.OfKind(all, true), false: frametest.OfKind(all, false)}; len(want[true])+len(want[false]) > 0; {
			f := must(r.Read())
			if rest := want[f.Format.Video]; len(rest) > 0 {
				want[f.Format.Video] = rest[1:]
				if !bytes.Equal(f.Data, rest[0].Data) {
					t.Fatalf("%s: the %s frame at %v differs", query, f.Format.Codec, f.PTS)
				}
			}
		}
		r.Close()
		_ = wait()
	}
	e, log, wait := publish(l.Addr().String(), "streamid=#!::m=publish,r=a/b,s=k")
	e.Refuse(409, "")
	if wait() == nil || !log.Contains("Application-defined rejection") {
		t.Errorf("got %q, want a code that libsrt knows", log)
	}
}

func TestFFmpegReceives(t *testing.T) { withFFmpegs(t, testReceives) }

func testReceives(t *testing.T, ffmpeg string) {
	t.Helper()
	for _, codec := range []string{"aac", "libopus"} {
		all, address := must(demux(encode(t, ffmpeg, "-c:v libx264 -crf 1 -c:a "+codec))), testenv.FreeAddress(t)
		out, log, _ := start(t, ffmpeg, "-analyzeduration 500000 -threads 1 -i srt://"+address+"?mode=listener&tlpktdrop=0&pbkeylen=24&passphrase="+passphrase+
			" -fps_mode passthrough -flush_packets 1 -f framecrc -")
		testwait.Eventually(t, "ffmpeg listens", func() bool { // its start must not count towards the timeout of Push
			return bytes.Contains(must(os.ReadFile("/proc/net/udp")), fmt.Appendf(nil, ":%04X 00000000:0000", netip.MustParseAddrPort(address).Port()))
		})
		d, audio := resolver{address: lossyProxy(t, address)}, frametest.OfKind(all, false)
		_, err := Push(t.Context(), d, remote("", "wrong-passphrase"), audio[0].Format, frametest.H264)
		wantError(t, err, bridge.ErrUnauthorized)
		// With tlpktdrop=0, libsrt can stop responding if a packet is still missing when the latency has passed.
		query := fmt.Sprint("streamid=a&latency=", maxLatency.Milliseconds())
		w := must(Push(t.Context(), resolver{address: lossyProxy(t, address)}, remote(query, passphrase), audio[0].Format, frametest.H264))
		t.Cleanup(func() { w.Close() })
		for round := range 3 { // the last one displaces what ffmpeg buffers
			for _, f := range all {
				offset := time.Duration(1+round) * 1200 * time.Millisecond
				f.PTS, f.DTS = f.PTS+offset, f.DTS+offset
				wantError(t, w.Write(f), nil)
			}
		}
		testwait.Eventually(t, "decoded frames", func() bool { return out.Count("\n0,") >= 50 && out.Count("\n1,") >= 2*len(audio) })
		if log.Contains(" @ 0x") {
			t.Errorf("got %q, want no error of a decoder", log)
		}
	}
}
