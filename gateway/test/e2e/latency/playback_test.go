//go:build e2e && long && linux

package latency_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

const keyframeInterval = 2 * time.Second

// awaitPhase waits for a part of the keyframe interval, so that each of n joins finds another share
// of it in the cache.
func awaitPhase(t *testing.T, began time.Time, join, n int) {
	t.Helper()
	phase := time.Since(began) + time.Duration(join)*keyframeInterval/time.Duration(n)
	harness.Pause(t, keyframeInterval-phase%keyframeInterval)
}

// playback describes the frames that a page presented in a period.
type playback struct {
	// The medians from a frame's last packet to its presentationTime and its expectedDisplayTime.
	// Without a buffer, Chromium's estimate of the latter differs by up to three refreshes
	// between equal sessions, and can even precede the packet.
	delay, expected time.Duration

	longest   time.Duration // for which a frame was shown
	presented float64       // percent of the publisher's frames
}

func (p playback) String() string {
	return fmt.Sprintf("%v from receipt to presentation (%v to expected display), %.1f %% of the frames presented, at most %v apart",
		p.delay, p.expected, p.presented, p.longest)
}

// recordFrames starts to watch the page's video, independently of the player's own statistics.
func recordFrames(page *gatewaytest.Page) {
	page.Eval(`(() => {
		const video = document.querySelector('video'), shown = window.shown = [];
		const next = () => video.requestVideoFrameCallback((_, frame) => { shown.push(frame); next(); });
		next();
	})()`, nil)
}

// measure describes the frames that the page has presented since recordFrames.
func measure(t *testing.T, page *gatewaytest.Page) (p playback) {
	t.Helper()
	page.WaitFor("shown.length >= 2", harness.JoinLimit)
	var frames []struct {
		ReceiveTime, PresentationTime, ExpectedDisplayTime, PresentedFrames float64
		RTPTimestamp                                                        uint32
	}
	page.Eval("shown", &frames)
	var delays, expected []time.Duration
	for i, f := range frames[1:] {
		delays = append(delays, harness.Milliseconds(f.PresentationTime-f.ReceiveTime))
		expected = append(expected, harness.Milliseconds(f.ExpectedDisplayTime-f.ReceiveTime))
		// A busy page gets no callback for some of the presented frames.
		p.longest = max(p.longest, harness.Milliseconds((f.PresentationTime-frames[i].PresentationTime)/max(1, f.PresentedFrames-frames[i].PresentedFrames)))
	}
	first, last := frames[0], frames[len(frames)-1]
	p.delay, p.expected = harness.Percentile(delays, 50), harness.Percentile(expected, 50)
	p.presented = 100 * (last.PresentedFrames - first.PresentedFrames) / (float64(last.RTPTimestamp-first.RTPTimestamp) / 90000 * fps)
	return p
}
