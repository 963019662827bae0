//go:build e2e && linux

package harness

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

// StartSmallFFmpeg publishes H.264 and Opus with little CPU.
func StartSmallFFmpeg(t *testing.T, url string) *gatewaytest.FFmpeg {
	t.Helper()
	return gatewaytest.StartFFmpeg(t, url, gatewaytest.FFmpegOptions{Size: "320x180", Bitrate: "200k", GOP: 15})
}

// JoinLimit limits every wait that is not a measurement. It is a hang guard, not a
// performance limit.
const JoinLimit = 30 * time.Second

// Pause waits for d and fails if the test ends first.
func Pause(t *testing.T, d time.Duration) {
	t.Helper()
	select {
	case <-time.After(d):
	case <-t.Context().Done():
		t.Fatal(t.Context().Err())
	}
}

// PlaybackWindow is a viewer's statistics between two reports.
type PlaybackWindow struct {
	Frames, Freezes int
	Seconds         float64
	Energy          float64 // audio energy
}

// Rate is in frames per second.
func (w PlaybackWindow) Rate() float64 { return float64(w.Frames) / w.Seconds }

// WindowBetween returns what a page played between two reports.
func WindowBetween(a, b gatewaytest.Report) PlaybackWindow {
	va, vb := a.In("video"), b.In("video")
	return PlaybackWindow{
		Frames:  vb.FramesDecoded - va.FramesDecoded,
		Freezes: vb.FreezeCount - va.FreezeCount,
		Seconds: (b.Now - a.Now) / 1000,
		Energy:  b.In("audio").TotalAudioEnergy - a.In("audio").TotalAudioEnergy,
	}
}

// CheckNoPageErrors fails the test if a page reported an error.
func CheckNoPageErrors(t *testing.T, pages ...*gatewaytest.Page) {
	t.Helper()
	for _, p := range pages {
		if r := p.Report(); len(r.Errors) > 0 {
			t.Errorf("%s: errors on the page: %q", p.URL, r.Errors)
		}
	}
}

// PublishFromPage opens the publish page and waits until it sends frames.
func PublishFromPage(t *testing.T, b *gatewaytest.Browser, url string) *gatewaytest.Page {
	t.Helper()
	p := b.Open(url, gatewaytest.PageOptions{})
	p.Wait("frames sent", JoinLimit, func(r gatewaytest.Report) bool {
		return r.State == "connected" && r.Out("video").FramesEncoded > 30
	})
	return p
}

// EncodedFrames returns a function that counts the frames that a publish page has
// encoded.
func EncodedFrames(p *gatewaytest.Page) func() int {
	return func() int { return p.Report().Out("video").FramesEncoded }
}

// Milliseconds converts a time from JavaScript.
func Milliseconds(ms float64) time.Duration {
	return time.Duration(ms * float64(time.Millisecond)).Round(time.Millisecond)
}

// AwaitRoom waits until a room is live.
func AwaitRoom(t *testing.T, node *gatewaytest.Binary, room string) {
	t.Helper()
	for deadline := time.Now().Add(JoinLimit); ; Pause(t, 50*time.Millisecond) {
		resp, err := http.Get(node.URL + "/v1/rooms/" + room)
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err == nil && strings.Contains(string(text), `"live":true`) {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s is not live: %s %s", room, resp.Status, text)
		}
	}
}

// WriteFileIn creates a file in dir and returns its path.
func WriteFileIn(t *testing.T, dir, name string, content []byte) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
