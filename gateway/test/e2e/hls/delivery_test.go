//go:build e2e && linux

package hls_test

import (
	"io"
	"net/http"
	"os/exec"
	"regexp"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// hlsDecode plays a URL with ffmpeg until it has decoded a second each of video and of a
// tone in AAC. The stream may begin with silence while the node's encoder starts.
func hlsDecode(t *testing.T, ffmpeg, url string) {
	t.Helper()
	var aac, pictures, tones atomic.Int64
	cmd := exec.Command(ffmpeg, "-nostdin", "-hide_banner", "-nostats", "-analyzeduration", "500000", "-i", url, "-map", "0:v", "-map", "0:a:0",
		"-vf", "showinfo=checksum=0", "-af", "astats=metadata=1:reset=1,ametadata=print:key=lavfi.astats.Overall.RMS_level", "-f", "null", "-")
	player := gatewaytest.StartProcess(t, "player", cmd, func(line string) (keep bool) {
		for text, count := range map[string]*atomic.Int64{"Audio: aac": &aac, "iskey:": &pictures, "RMS_level=-2": &tones} { // the tone has -21 dB
			if strings.Contains(line, text) {
				count.Add(1)
			}
		}
		return !strings.Contains(line, "Parsed_") && !strings.Contains(line, "Skip (")
	})
	gatewaytest.Eventually(t, ffmpeg+" has played video and a tone in AAC", func() bool {
		if !player.Running() {
			t.Fatalf("%s ended: %v", ffmpeg, player.Err())
		}
		return aac.Load() > 0 && pictures.Load() >= 30 && tones.Load() >= 47
	})
	_ = player.Stop(syscall.SIGKILL, testwait.HangGuard) // reports the signal
}

// TestE2EHLSBehindNginx lets ffmpeg play a private room with a URL alone, directly and
// through the cache, and checks what the cache stores.
func TestE2EHLSBehindNginx(t *testing.T) {
	t.Parallel()
	ffmpegs := gatewaytest.FFmpegs(t)
	b := fixture.StartRoom(t, func(c *gateway.Config) { c.FFmpeg = ffmpegs[0] })
	b.Set(`{"hls":true}`)
	token := b.Guest("ann")
	fixture.HLSPublish(t, b.Node, "demo", "publish-key", // a guest would leave with the password
		&recordingtest.Sender{Clip: recordingtest.Video(t, "H264", recordingtest.Small)}, &recordingtest.Sender{Clip: recordingtest.Tone(t)})
	cdn := gatewaytest.StartNginx(t, b.Node.URL())
	index := fixture.HLSIndex + fixture.HLSKey(b, token, "")
	fixture.HLSOpen(t, b.Node, fixture.BearerOf(token)...)
	hlsDecode(t, ffmpegs[0], b.Node.URL()+index)
	hlsDecode(t, ffmpegs[1], cdn.URL+index)

	want := func(status int, cache, path string, headers ...string) {
		t.Helper()
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, cdn.URL+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Close = true
		if len(headers) > 0 {
			r.Header.Set(headers[0], headers[1])
		}
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		if err != nil {
			t.Fatal(err)
		}
		fixture.CheckPlaylist(t, resp, body)
		if got := resp.Header.Get("X-Cache"); resp.StatusCode != status || cache != "" && got != cache {
			t.Errorf("%.80s: got %d %s, want %d %s", path, resp.StatusCode, got, status, cache)
		}
	}
	p := fixture.HLSOpen(t, b.Node, fixture.BearerOf(token)...)
	anonymous := p
	anonymous.Path, _, _ = strings.Cut(p.Path, "?")
	for private, bare := range map[string]string{index: fixture.HLSIndex, p.Path: anonymous.Path, p.Next(): anonymous.Next()} {
		want(http.StatusOK, "BYPASS", private)
		want(http.StatusOK, "BYPASS", bare, fixture.BearerOf(token)...)
		want(http.StatusUnauthorized, "MISS", bare)
	}
	want(http.StatusOK, "MISS", p.Hint)
	want(http.StatusOK, "HIT", p.Hint)
	b.Set(`{"public":true}`)
	anonymous = fixture.HLSOpen(t, b.Node) // opening the room starts a new generation
	// Another spelling of a reload must not be stored in its place.
	want(http.StatusBadRequest, "MISS", strings.ReplaceAll(anonymous.Next(), "_HLS_", "_hls_"))
	want(http.StatusOK, "MISS", anonymous.Next())
	want(http.StatusNotFound, "MISS", strings.Replace(anonymous.Next(), "/demo/", "/demo/x/../", 1))
	want(http.StatusOK, "HIT", anonymous.Next(), "Accept-Encoding", "identity")
	want(http.StatusOK, "MISS", anonymous.Reload(anonymous.MSN, anonymous.Part+1))
	b.Set(`{"public":false,"password":"pw-changed"}`)
	want(http.StatusUnauthorized, "BYPASS", p.Next())

	script := "/" + regexp.MustCompile(`assets/[^"]+\.js`).FindString(b.Node.Do(t, "GET", "/play/demo", nil, "").Body)
	want(http.StatusOK, "MISS", script)
	want(http.StatusOK, "HIT", script)
}
