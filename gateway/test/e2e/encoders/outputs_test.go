//go:build e2e && long && linux

package encoders_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/bluenviron/mediacommon/v2/pkg/formats/fmp4"
	"github.com/bluenviron/mediacommon/v2/pkg/seekablebuffer"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/realtime"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// fastX264 keeps the B-frames that x264 makes by default.
const fastX264 = "-preset veryfast -g 30"

// TestE2EHLSAndMix reads a publication with AAC, or its mix, by HLS.
func TestE2EHLSAndMix(t *testing.T) {
	t.Parallel()
	for name, options := range map[string]string{"rtmp/defaults": "", "rtmp/main": fastX264 + " -bf 0", "rtmp/mix": fastX264, "srt/main": fastX264, "srt/mix": fastX264} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			protocol, program, _ := strings.Cut(name, "/")
			n := startHLSShow(t, protocol, options)
			if program == "mix" { // it renders in real time, so TestE2EMixFigures has its limits
				startMix(t, n)
				if frames := recordingtest.Decode(t, readHLS(t, n, n.LocalURL(), 1)); len(frames) != 2 {
					t.Errorf("got %v frames, want both tracks", frames)
				}
				return
			}
			server := n.LocalURL()
			if !strings.Contains(options, "-bf 0") {
				server = withoutNegativeOffsets(t, server)
			}
			file := readHLS(t, n, server, 5)
			// The sound begins later than the cached keyframe, which may cut the first beep short.
			afterFirstBeep := fmt.Sprint(beepTimes(t, file)[0] + 0.5)
			frames, offsets := recordingtest.Decode(t, file), recordingtest.Offsets(t, file, "-ss", afterFirstBeep)
			if slices.Min(frames) < 200 || len(offsets) < 5 || max(-offsets[0], offsets[len(offsets)-1]) > 45*time.Millisecond {
				t.Errorf("got %v frames and beeps %v after their flashes, want 200 frames and 5 beeps, all within 45 ms", frames, offsets)
			}
		})
	}
}

// startHLSShow publishes H264 and AAC to a room with HLS.
func startHLSShow(t *testing.T, protocol, options string) fixture.Node {
	t.Helper()
	ffmpeg := gatewaytest.FFmpegs(t)[0]
	n := fixture.Start(t, func(c *gateway.Config) { c.FFmpeg, c.SRT, c.TranscodeSlots = ffmpeg, ":0", 4 })
	n.CreateRoom(t, "", `{"name":"demo","hls":true}`)
	publish(t, n, ffmpeg, protocol, "-c:v libx264 -c:a aac "+options)
	fixture.WaitLive(t, n.LocalURL(), "demo")
	return n
}

// startMix makes the room's mix its program.
func startMix(t *testing.T, n fixture.Node) {
	t.Helper()
	fixture.RequestOK(t, n.Node, "PATCH", "/v1/rooms/demo", `{"mix":{"height":180},"program":"mix"}`)
	gatewaytest.Eventually(t, "both tracks are mixed", func() bool {
		return strings.Count(n.Do(t, "GET", "/v1/rooms/demo/mix", nil, "").Body, `"running"`) == 3
	})
}

// readHLS stores 8 s from the node or its proxy in a file, which must have at least a number of beeps.
func readHLS(t *testing.T, n fixture.Node, server string, beeps int) (file string) {
	t.Helper()
	machine := realtime.Watch(t)
	fixture.HLSOpen(t, n)
	file = filepath.Join(t.TempDir(), "hls.mkv")
	recordingtest.FFmpeg(t, "-v", "fatal", "-i", server+fixture.HLSIndex, "-t", "8", "-c", "copy", file)
	// The node sends silence while its AAC encoder is behind.
	if got := len(beepTimes(t, file)); got < beeps {
		machine.Fatalf("got %d beeps in 8 s, want at least %d", got, beeps)
	}
	return file
}

// beepTimes returns the seconds at which the beeps of a file begin.
func beepTimes(t *testing.T, file string) (times []float64) {
	t.Helper()
	events := recordingtest.FFmpeg(t, "-v", "error", "-i", file, "-vn", "-af", "silencedetect=n=0.2:d=0.2,ametadata=print:file=-", "-f", "null", "-")
	for line := range strings.Lines(events) {
		var at float64
		if _, err := fmt.Sscanf(line, "lavfi.silence_end=%f", &at); err == nil {
			times = append(times, at)
		}
	}
	return times
}

// withoutNegativeOffsets returns the URL of a proxy that presents both tracks of HLS 200 ms later.
// That leaves B-frames no negative composition offset, by which ffmpeg's MP4 reader would delay
// only the video.
func withoutNegativeOffsets(t *testing.T, server string) string {
	t.Helper()
	var reordered atomic.Bool
	delay := func(resp *http.Response) error {
		name := resp.Request.URL.Path
		if resp.StatusCode != http.StatusOK || path.Ext(name) != ".m4s" {
			return nil
		}
		var parts fmp4.Parts
		data, err := io.ReadAll(resp.Body)
		if err = errors.Join(err, resp.Body.Close(), parts.Unmarshal(data)); err != nil {
			return err
		}
		for _, part := range parts {
			if strings.Contains(name, "/audio") {
				part.Tracks[0].BaseTime += 48000 / 5
				continue
			}
			for _, s := range part.Tracks[0].Samples {
				reordered.CompareAndSwap(false, s.PTSOffset != 0)
				s.PTSOffset += 90000 / 5
			}
		}
		var b seekablebuffer.Buffer
		err = parts.Marshal(&b)
		resp.Body = io.NopCloser(bytes.NewReader(b.Bytes()))
		resp.Header.Set("Content-Length", strconv.Itoa(b.Len()))
		return err
	}
	proxy := httptest.NewServer(&httputil.ReverseProxy{ModifyResponse: delay, Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(&url.URL{Scheme: "http", Host: strings.TrimPrefix(server, "http://")})
		r.Out.Header.Del("Range")
	}})
	t.Cleanup(func() {
		proxy.Close()
		if !reordered.Load() {
			t.Error("got no B-frames")
		}
	})
	return proxy.URL
}

// TestE2EWithoutFFmpeg plays the track that needs no conversion, in a page that was waiting and
// in one that joins.
func TestE2EWithoutFFmpeg(t *testing.T) {
	for cause, tt := range map[string]struct{ protocol, options, plays string }{
		"audio-codec": {"rtmp", "-bf 0 -c:a aac", "__probe.presented > 60"},
		"b-frames":    {"srt", "-bf 2 -b_strategy 0 -c:a libopus", "q('video').currentTime > 2 && !q('video').paused && !q('video').muted"},
	} {
		t.Run(cause, func(t *testing.T) {
			b, n := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}), startNode(t, "off")
			for i := range 2 {
				page := harness.Page{Page: b.Open(n.URL()+"/play/demo", gatewaytest.PageOptions{})}
				if i == 0 {
					page.Wait("connection", harness.JoinLimit, func(r gatewaytest.Report) bool { return r.State == "connected" })
					publish(t, n, gatewaytest.FFmpegs(t)[0], tt.protocol, "-c:v libx264 -preset veryfast -g 30 "+tt.options)
				}
				page.Until(tt.plays)
				if cause == "b-frames" {
					page.Wait("sound", harness.JoinLimit, func(r gatewaytest.Report) bool { return r.In("audio").TotalAudioEnergy > 0 })
					page.WaitText("#notice", "B-frames")
				}
				harness.CheckNoPageErrors(t, page.Page)
				page.Close()
			}
			gatewaytest.Eventually(t, "the publisher has the cause "+cause, func() bool {
				return strings.Contains(n.Do(t, "GET", n.SessionOf(t, "publisher")+"/status", nil, "").Body, `"cause":"`+cause+`"`)
			})
		})
	}
}
