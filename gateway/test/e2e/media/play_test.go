//go:build e2e && long && linux

package media_test

import (
	"encoding/json"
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
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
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
	publisher := gatewaytest.StartFFmpeg(t, node.URL+"/whip/demo", gatewaytest.FFmpegOptions{Size: "320x180", Bitrate: "200k", Token: "dummy"})
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	pages := openViewers(b, node.URL+"/play/demo", 1)
	checkPlays(t, 60, publisher.Frames, pages...)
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
			pages := openViewers(b, node.URL+"/play/demo", 1)
			machine := realtime.Watch(t)
			// It does not report its frame count. Without a lost packet, that is the count of frames received.
			checkPlays(t, 60, func() int { return pages[0].Report().In("video").FramesReceived }, pages...)
			if lost := pages[0].Report().In("video").PacketsLost; lost > 0 {
				machine.Errorf("got %d lost packets, want none", lost)
			}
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
	checkBrowserPublishes(t, "?auto=1&width=320&height=180&fps=30&bitrate=300", 1, 45)
}

func checkBrowserPublishes(t *testing.T, query string, viewers, frames int) {
	t.Helper()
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
			publisher := harness.PublishFromPage(t, b, node.URL+"/publish/"+room+query+"&"+tt.query)
			defer publisher.Close()
			pages := openViewers(b, node.URL+"/play/"+room, viewers)
			if tt.name == "screen" { // a screen share has no audio
				harness.AwaitMostFrames(t, frames, harness.EncodedFrames(publisher), pages...)
			} else {
				checkPlays(t, frames, harness.EncodedFrames(publisher), pages...)
			}
			for _, p := range pages {
				if got := p.Report().In("video").Codec; got != tt.codec {
					t.Errorf("the viewer decodes %s, want %s", got, tt.codec)
				}
			}
			harness.CheckNoPageErrors(t, append(pages, publisher)...)
			pages[0].Screenshot("play-" + tt.name)
			publisher.Screenshot("publish-" + tt.name)
			checkListed(t, b, node, room, viewers)
			for _, p := range pages {
				p.Close()
			}
		})
	}
}

// checkListed checks that the front page and the API list the room as live.
func checkListed(t *testing.T, b *gatewaytest.Browser, node *gatewaytest.Binary, room string, viewers int) {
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
	if err := json.NewDecoder(resp.Body).Decode(&info); err != nil || !info.Live || info.Viewers != viewers {
		t.Errorf("got %+v (%v), want live with %d viewers", info, err, viewers)
	}
}

func TestE2EIPv6(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Host: "[::1]"})
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	publisher := harness.PublishFromPage(t, b, node.URL+"/publish/six"+smallCamera)
	pages := openViewers(b, node.URL+"/play/six", 1)
	checkPlays(t, 30, harness.EncodedFrames(publisher), pages...)
	harness.CheckNoPageErrors(t, append(pages, publisher)...)
	if answer := pages[0].Report().Answer; !strings.Contains(answer, " ::1 ") {
		t.Errorf("no candidate on ::1 in the answer\n%s", answer)
	}
}

// TestE2EGatewayIsDTLSClient offers setup:passive, so the gateway starts the handshake.
func TestE2EGatewayIsDTLSClient(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{})
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	publisher := harness.StartSmallFFmpeg(t, node.URL+"/whip/demo")
	page := b.Open(node.URL+"/play/demo", gatewaytest.PageOptions{Passive: true})
	page.WaitFrames(15, harness.JoinLimit)
	checkPlays(t, 30, publisher.Frames, page)
	if answer := page.Report().Answer; !strings.Contains(answer, "a=setup:active") {
		t.Errorf("got an answer without a=setup:active\n%s", answer)
	}
}

// TestE2EOBS uses the OBS-like publisher, which sends real H264 with a keyframe every
// four seconds and ignores keyframe requests.
func TestE2EOBS(t *testing.T) { checkOBS(t, 1, 120) }

func checkOBS(t *testing.T, viewers, frames int) {
	t.Helper()
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{})
	video, audio := harness.EncodeMedia(t)
	var sent atomic.Int64
	loop := gatewaytest.LoopH264(video)
	startOBS(t, gatewaytest.OBSOptions{
		URL: node.URL + "/whip/demo", Token: "dummy",
		Video: func(n int) []byte { sent.Add(1); return loop(n) },
		Audio: func(n int) []byte { return audio[n%len(audio)] },
	})
	pages := openViewers(gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}), node.URL+"/play/demo", viewers)
	checkPlays(t, frames, func() int { return int(sent.Load()) }, pages...)
	harness.CheckNoPageErrors(t, pages...)
}

// startOBS publishes until the test ends.
func startOBS(t *testing.T, o gatewaytest.OBSOptions) {
	t.Helper()
	publisher, err := gatewaytest.StartOBS(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := publisher.Stop(); err != nil {
			t.Errorf("OBS: %v", err)
		}
	})
}
