//go:build e2e && linux

package harness

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// AwaitMostFrames waits until the publisher has sent frames more, and each page has decoded 90 % of
// those sent since the call. A page that is merely late catches up, whereas one that keeps losing
// frames never does. sent returns the publisher's frame count. The result is what each page played.
func AwaitMostFrames(t *testing.T, frames int, sent func() int, pages ...*gatewaytest.Page) []PlaybackWindow {
	t.Helper()
	const interval = 250 * time.Millisecond
	machine := realtime.Watch(t)
	before := make([]gatewaytest.Report, len(pages))
	for i, p := range pages {
		before[i] = p.Report()
	}
	from := sent()
	for done := 0; done < frames; done = sent() - from {
		pages[0].Wait("new frame at the publisher", JoinLimit, func(gatewaytest.Report) bool { return sent()-from > done })
		Pause(t, interval)
	}
	windows := make([]PlaybackWindow, len(pages))
	for i, p := range pages {
		for deadline := time.Now().Add(JoinLimit); ; Pause(t, interval) {
			r := p.Report()
			w, total := WindowBetween(before[i], r), sent()-from
			if 10*w.Frames >= 9*total {
				t.Logf("viewer %d: %d of %d frames in %.1f s, %d freezes", i, w.Frames, total, w.Seconds, w.Freezes)
				windows[i] = w
				break
			}
			if time.Now().After(deadline) { // a browser that stalls drops frames as too old
				machine.Fatalf("viewer %d decoded %d of %d frames, want 90 %%: %+v", i, w.Frames, total, r.In("video"))
			}
		}
	}
	return windows
}
