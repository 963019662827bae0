//go:build e2e && long && linux

package media_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
)

// TestE2EClone follows a new user's steps: clone the project, run "go run .", publish
// with ffmpeg and open the play page.
func TestE2EClone(t *testing.T) {
	root := gatewaytest.Root(t)
	clone := filepath.Join(t.TempDir(), "sluice")
	if out, err := exec.Command("git", "clone", "--quiet", root, clone).CombinedOutput(); err != nil {
		t.Fatalf("git clone: %v\n%s", err, out)
	}
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Command: []string{"go", "run", "."}, Dir: clone})
	publisher := gatewaytest.StartFFmpeg(t, node.URL+"/whip/demo", gatewaytest.FFmpegOptions{Token: "dummy"})
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	windows, pages, sent := playViewers(t, b, node.URL+"/play/demo", 1, 30*time.Second, gatewaytest.PageOptions{}, publisher.Frames)
	checkPlays(t, windows, sent)
	if w := windows[0]; w.Rate() < 28 || w.Freezes > 0 {
		t.Errorf("%.1f frames/s and %d freezes, want 28 and none", w.Rate(), w.Freezes)
	}
	harness.CheckNoPageErrors(t, pages...)
	pages[0].Screenshot("play")
	if err := publisher.Stop(); err != nil {
		// ffmpeg's exit status says nothing about the node.
		t.Logf("ffmpeg: %v", err)
	}
	if left, err := os.ReadDir(clone); err == nil {
		for _, f := range left {
			if f.Name() == "sluice-data" {
				t.Error("./sluice-data was created although --data was given")
			}
		}
	}
}

// TestE2EGStreamer publishes with simple-whip-client, which offers no loopback address,
// trickles by PATCH and sends unusually large packets.
func TestE2EGStreamer(t *testing.T) {
	for _, codec := range []string{"H264", "VP8"} {
		t.Run(codec, func(t *testing.T) {
			lab := gatewaytest.NewLab(t)
			srv, cli := lab.Namespace("srv"), lab.Namespace("cli")
			lab.Veth("eth0", srv, netip.MustParsePrefix("10.9.0.1/24"), cli, netip.MustParsePrefix("10.9.0.2/24"))
			node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Host: "10.9.0.1", Namespace: srv, Flags: []string{"--open"}})
			publisher := gatewaytest.StartGStreamer(t, cli, node.URL+"/whip/demo", "dummy", codec)
			b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{Namespace: cli})
			const seconds = 5
			// It does not report its frame count, but sends 30 frames a second.
			start := time.Now()
			sent := func() int { return int(30 * time.Since(start).Seconds()) }
			windows, pages, frames := playViewers(t, b, node.URL+"/play/demo", 3, seconds*time.Second, gatewaytest.PageOptions{}, sent)
			checkPlays(t, windows, frames)
			harness.CheckNoPageErrors(t, pages...)
			if err := publisher.Stop(); err != nil {
				t.Logf("whip-client: %v", err)
			}
		})
	}
}

// TestE2EBrowserPublishes publishes Chromium's fake camera in every codec that it can
// send, and its screen.
func TestE2EBrowserPublishes(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{})
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	type publication struct{ name, query, codec string }
	list := []publication{
		{"h264", "codec=h264", "video/H264"},
		{"screen", "codec=vp8&video=screen", "video/VP8"},
		{"av1", "codec=av1", "video/AV1"},
		{"vp8", "codec=vp8", "video/VP8"},
		{"vp9", "codec=vp9", "video/VP9"},
	}
	for _, tt := range list {
		t.Run(tt.name, func(t *testing.T) {
			room := "browser-" + tt.name
			publisher := harness.PublishFromPage(t, b, fmt.Sprintf("%s/publish/%s?auto=1&width=640&height=360&fps=30&bitrate=800&%s", node.URL, room, tt.query))
			defer publisher.Close()
			windows, pages, sent := playViewers(t, b, node.URL+"/play/"+room, 3, 30*time.Second, gatewaytest.PageOptions{}, harness.EncodedFrames(publisher))
			if tt.name == "screen" {
				for i := range windows {
					windows[i].Energy = 1 // a screen share has no audio
				}
			}
			checkPlays(t, windows, sent)
			for _, p := range pages {
				if got := p.Report().In("video").Codec; got != tt.codec {
					t.Errorf("the viewer decodes %s, want %s", got, tt.codec)
				}
			}
			harness.CheckNoPageErrors(t, append(pages, publisher)...)
			pages[0].Screenshot("play-" + tt.name)
			publisher.Screenshot("publish-" + tt.name)
			checkListed(t, b, node, room)
			for _, p := range pages {
				p.Close()
			}
		})
	}
}

// checkListed checks that the front page and the API list the room as live.
func checkListed(t *testing.T, b *gatewaytest.Browser, node *gatewaytest.Binary, room string) {
	t.Helper()
	front := b.Open(node.URL+"/", gatewaytest.PageOptions{})
	defer front.Close()
	deadline := time.Now().Add(harness.JoinLimit)
	for text := ""; !strings.Contains(text, room); {
		if time.Now().After(deadline) {
			t.Errorf("the front page does not list %s: %s", room, strings.Join(strings.Fields(text), " "))
			break
		}
		front.Eval("document.body.innerText", &text)
	}
	front.Screenshot("front")
	resp, err := http.Get(node.URL + "/v1/rooms/" + room)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	var info struct {
		Live    bool
		Viewers int
	}
	if err := json.NewDecoder(resp.Body).Decode(&info); err != nil || !info.Live || info.Viewers != 3 {
		t.Errorf("got %+v (%v), want live with 3 viewers", info, err)
	}
}

func TestE2EIPv6(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Host: "[::1]"})
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	publisher := harness.PublishFromPage(t, b, node.URL+"/publish/six?auto=1&codec=vp8&width=640&height=360&fps=30")
	windows, pages, sent := playViewers(t, b, node.URL+"/play/six", 1, 5*time.Second, gatewaytest.PageOptions{}, harness.EncodedFrames(publisher))
	checkPlays(t, windows, sent)
	harness.CheckNoPageErrors(t, append(pages, publisher)...)
	if answer := pages[0].Report().Answer; !strings.Contains(answer, " ::1 ") {
		t.Errorf("no candidate on ::1 in the answer\n%s", answer)
	}
}

// TestE2EGatewayIsDTLSClient offers setup:passive, so the gateway starts the handshake.
func TestE2EGatewayIsDTLSClient(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{})
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	publisher := gatewaytest.StartFFmpeg(t, node.URL+"/whip/demo", gatewaytest.FFmpegOptions{})
	windows, pages, sent := playViewers(t, b, node.URL+"/play/demo", 1, 5*time.Second, gatewaytest.PageOptions{Passive: true}, publisher.Frames)
	checkPlays(t, windows, sent)
	if answer := pages[0].Report().Answer; !strings.Contains(answer, "a=setup:active") {
		t.Errorf("got an answer without a=setup:active\n%s", answer)
	}
}

// TestE2EOBS uses the OBS-like publisher, which sends real H264 with a keyframe every
// four seconds and ignores keyframe requests.
func TestE2EOBS(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{})
	video, audio := harness.EncodeMedia(t)
	var sent atomic.Int64
	loop := gatewaytest.LoopH264(video)
	publisher, err := gatewaytest.StartOBS(t.Context(), gatewaytest.OBSOptions{
		URL: node.URL + "/whip/demo", Token: "dummy",
		Video: func(n int) []byte { sent.Add(1); return loop(n) },
		Audio: func(n int) []byte { return audio[n%len(audio)] },
	})
	if err != nil {
		t.Fatal(err)
	}
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	windows, pages, frames := playViewers(t, b, node.URL+"/play/demo", 3, 30*time.Second, gatewaytest.PageOptions{},
		func() int { return int(sent.Load()) })
	checkPlays(t, windows, frames)
	harness.CheckNoPageErrors(t, pages...)
	if err := publisher.Stop(); err != nil {
		t.Errorf("OBS: %v", err)
	}
}
