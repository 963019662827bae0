//go:build e2e && linux

package gateway_test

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

// The end-to-end tests run real clients against the built program. Files with the
// build tag long assert the real-time limits that the product promises; the others
// assert results only and form the smoke stage of make test.

// joinLimit limits every wait that is not a measurement. It is a hang guard, not a
// performance limit.
const joinLimit = 30 * time.Second

// pause waits for d and fails if the test ends first.
func pause(t *testing.T, d time.Duration) {
	t.Helper()
	select {
	case <-time.After(d):
	case <-t.Context().Done():
		t.Fatal(t.Context().Err())
	}
}

// playbackWindow is a viewer's statistics between two reports.
type playbackWindow struct {
	frames, freezes int
	seconds         float64
	energy          float64 // audio energy
}

// rate is in frames per second.
func (w playbackWindow) rate() float64 { return float64(w.frames) / w.seconds }

func windowBetween(a, b gatewaytest.Report) playbackWindow {
	va, vb := a.In("video"), b.In("video")
	return playbackWindow{
		frames:  vb.FramesDecoded - va.FramesDecoded,
		freezes: vb.FreezeCount - va.FreezeCount,
		seconds: (b.Now - a.Now) / 1000,
		energy:  b.In("audio").TotalAudioEnergy - a.In("audio").TotalAudioEnergy,
	}
}

// playViewers opens n viewers and, once they play steadily, observes them for d. sent
// returns the publisher's frame count. playViewers returns each viewer's statistics,
// the pages, and the number of frames sent during d.
func playViewers(t *testing.T, b *gatewaytest.Browser, url string, n int, d time.Duration, o gatewaytest.PageOptions, sent func() int) ([]playbackWindow, []*gatewaytest.Page, int) {
	t.Helper()
	pages := make([]*gatewaytest.Page, n)
	for i := range pages {
		pages[i] = b.Open(url, o)
	}
	before := make([]gatewaytest.Report, n)
	for i, p := range pages {
		before[i] = p.WaitFrames(30, joinLimit)
	}
	// Let the viewers catch up with live, so that the measurement is of a steady state.
	pause(t, 2*time.Second)
	for i, p := range pages {
		before[i] = p.Report()
	}
	from := sent()
	pause(t, d)
	windows := make([]playbackWindow, n)
	to := sent()
	for i, p := range pages {
		windows[i] = windowBetween(before[i], p.Report())
	}
	return windows, pages, to - from
}

// checkPlays fails the test if a viewer decoded less than 90 % of the frames or no
// audio.
func checkPlays(t *testing.T, windows []playbackWindow, encoded int) {
	t.Helper()
	for i, w := range windows {
		t.Logf("viewer %d: %d of %d frames in %.1f s (%.1f/s), %d freezes", i, w.frames, encoded, w.seconds, w.rate(), w.freezes)
		if encoded == 0 || float64(w.frames) < 0.9*float64(encoded) {
			t.Errorf("viewer %d decoded %d of %d frames, want 90 %%", i, w.frames, encoded)
		}
		if w.energy <= 0 {
			t.Errorf("viewer %d got no audio", i)
		}
	}
}

// checkNoPageErrors fails the test if a page reported an error.
func checkNoPageErrors(t *testing.T, pages ...*gatewaytest.Page) {
	t.Helper()
	for _, p := range pages {
		if r := p.Report(); len(r.Errors) > 0 {
			t.Errorf("%s: errors on the page: %q", p.URL, r.Errors)
		}
	}
}

// publishFromPage opens the publish page and waits until it sends frames.
func publishFromPage(t *testing.T, b *gatewaytest.Browser, url string) *gatewaytest.Page {
	t.Helper()
	p := b.Open(url, gatewaytest.PageOptions{})
	p.Wait("frames sent", joinLimit, func(r gatewaytest.Report) bool {
		return r.State == "connected" && r.Out("video").FramesEncoded > 30
	})
	return p
}

// encodedFrames returns a function that counts the frames that a publish page has
// encoded.
func encodedFrames(p *gatewaytest.Page) func() int {
	return func() int { return p.Report().Out("video").FramesEncoded }
}

func milliseconds(ms float64) time.Duration {
	return time.Duration(ms * float64(time.Millisecond)).Round(time.Millisecond)
}

// awaitRoom waits until a room is live.
func awaitRoom(t *testing.T, node *gatewaytest.Binary, room string) {
	t.Helper()
	for deadline := time.Now().Add(joinLimit); ; pause(t, 50*time.Millisecond) {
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

func ufrag(sdp string) string {
	_, rest, _ := strings.Cut(sdp, "a=ice-ufrag:")
	value, _, _ := strings.Cut(rest, "\r\n")
	return value
}

func writeFileIn(t *testing.T, dir, name string, content []byte) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
