//go:build e2e && long

package web_test

import (
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

const hasMoved = `window.sluice.session.moves.length === 1 && document.querySelectorAll('.cover').length === 0`

// The takeover timeout starts with the answer, so that a slow answer from a busy
// gateway is not discarded.
func TestPlayMovesAfterASlowAnswer(t *testing.T) {
	f := newFakeGateway(t)
	f.enableEvents()
	publisher := startPublisher(t, f)
	viewer := openTab(t, publisher.ctx, f.url+"/play/garden")
	viewer.until(isPlaying)
	// Let the test fire the eight-second timers.
	eval[any](viewer, `(() => {
		const [set, limits] = [window.setTimeout, []];
		window.setTimeout = (action, ms, ...more) => (ms === 8000 ? limits.push(action) : set(action, ms, ...more));
		window.endLimits = () => limits.splice(0).forEach((end) => end());
	})()`)
	release := f.hold()
	defer release()
	f.reconnect(t)
	testwait.Eventually(t, "the offer of the new session", func() bool { return f.countRequests("POST /whep/garden") == 2 })
	eval[any](viewer, "window.endLimits()")
	release()
	viewer.until(hasMoved)
	if n := f.countRequests("POST /whep/garden"); n != 2 {
		t.Errorf("%d offers, want the first and the one that was answered late", n)
	}
}

// Background pages and audio-only streams present no frames. They must still switch to
// the new session, or they would fall silent when the old one ends.
func TestPlayMovesWithoutFrames(t *testing.T) {
	tests := []struct {
		name            string
		audioOnly, lost bool // lost: the old session is gone
	}{
		{"audio only", true, false},
		{"audio only, lost", true, true},
		{"in the background", false, false},
		{"in the background, lost", false, true},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			f := newFakeGateway(t)
			f.enableEvents()
			var viewer *tab
			if tt.audioOnly {
				publisher := openTab(t, newBrowser(t), f.url+"/publish/garden?auto=1&video=none")
				publisher.until(isPublishing)
				testwait.Eventually(t, "the audio track", func() bool { f.mu.Lock(); defer f.mu.Unlock(); return len(f.tracks) == 1 })
				viewer = openTab(t, publisher.ctx, f.url+"/play/garden", "404")
				viewer.until(isAudible)
			} else {
				viewer = openTab(t, startPublisher(t, f).ctx, f.url+"/play/garden", "404")
				viewer.until(isPlaying)
				front, cancel := chromedp.NewContext(viewer.ctx, chromedp.WithNewWindow(false)) // opens a tab in front of the viewer
				defer cancel()
				if err := chromedp.Do(front); err != nil {
					t.Fatal(err)
				}
				viewer.until("document.hidden")
			}
			if tt.lost {
				f.lose(t, "2")
			} else {
				f.reconnect(t)
			}
			viewer.until(hasMoved)
			if n := f.countRequests("POST /whep/garden"); n != 2 {
				t.Errorf("%d offers, want one for each session", n)
			}
			testwait.Eventually(t, "the end of the old session", func() bool { return f.countRequests("DELETE /s/2") == 1 })
			viewer.until(isAudible)
			t.Logf("moved: %v", eval[any](viewer, "window.sluice.session.moves"))
		})
	}
}

// A takeover may pause the element until the new session has caught up. The player must
// tell that from the user's pause, also when both coincide.
func TestPlayPausesDuringAMove(t *testing.T) {
	f := newFakeGateway(t)
	f.enableEvents()
	viewer := openTab(t, startPublisher(t, f).ctx, f.url+"/play/garden")
	duringMove := func(action string) {
		viewer.until(isPlaying)
		eval[any](viewer, `new MutationObserver((_, observer) => { observer.disconnect(); `+action+`; })
			.observe(document.querySelector('#stage'), {childList: true})`)
		f.reconnect(t)
	}
	duringMove(`document.querySelector('#video').pause()`)
	viewer.until(hasMoved)
	testwait.Eventually(t, "the end of the first session", func() bool { return f.countRequests("DELETE /s/") == 1 })
	duringMove(`document.querySelector('#pause').click()`)
	testwait.Eventually(t, "the end of all three sessions", func() bool { return f.countRequests("DELETE /s/") == 3 })
	if state := eval[string](viewer, "window.sluice.session.state"); state != "stopped" {
		t.Errorf("got state %s after the user paused, want stopped", state)
	}
}
