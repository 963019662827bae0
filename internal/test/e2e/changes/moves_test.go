//go:build e2e && long && linux

package changes_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/fixture"
)

// presentedFrame is a frame that a page displayed.
type presentedFrame struct {
	At        int   // milliseconds
	RTP       int64 // the publisher's timestamp, or -1 if unknown
	Presented int   // frames presented by its video element so far
}

// TestE2EPageMoves sends a page ten reconnect events. It must show every frame, without
// a long freeze.
func TestE2EPageMoves(t *testing.T) {
	const moves = 10
	limit := 150 // ms: five frames
	n := fixture.Start(t)
	video, audio := harness.EncodeMedia(t)
	gatewaytest.PublishFilm(t, n.URL()+"/whip/demo", gatewaytest.Film{Video: video, Audio: audio})
	p := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}).Open(n.URL()+"/play/demo", gatewaytest.PageOptions{})
	p.WaitFrames(60, 20*time.Second)
	for i := range moves {
		if _, err := n.Reconnect(n.SessionOf(t, "viewer"), ""); err != nil {
			t.Fatal(err)
		}
		p.WaitFor(fmt.Sprintf("window.sluice.session.moves.length > %d && document.querySelectorAll('.cover').length === 0", i), 15*time.Second)
	}
	p.Screenshot("moved")
	var done []struct{ At, MS, Missed int }
	p.Eval("window.sluice.session.moves", &done)
	var list []presentedFrame
	p.Eval("window.sluice.session.frames", &list)
	pause, missed := 0, 0
	for i := 1; i < len(list); i++ {
		a, b := list[i-1], list[i]
		if a.At < done[0].At-200 {
			continue // skip the catch-up after joining
		}
		// The page's callback may skip frames, so average over those presented.
		pause = max(pause, (b.At-a.At)/max(1, b.Presented-a.Presented))
	}
	for _, m := range done {
		missed += m.Missed
	}
	t.Logf("%d moves, %d frames missed, longest pause %d ms: %+v", moves, missed, pause, done)
	if missed > 0 || pause > limit {
		t.Errorf("%d frames were missed, and the longest pause was %d ms", missed, pause)
	}
}

// TestE2EPublisherMoves checks that a publishing page opens its next session before it
// closes the current one, so that a viewer's video continues.
func TestE2EPublisherMoves(t *testing.T) {
	n := fixture.Start(t)
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	publisher := b.Open(n.URL()+"/publish/demo?auto=1&codec=vp8", gatewaytest.PageOptions{})
	publisher.WaitFor("window.sluice.session.state === 'connected'", 20*time.Second)
	p := b.Open(n.URL()+"/play/demo", gatewaytest.PageOptions{})
	p.WaitFrames(30, 20*time.Second)
	for i := range 3 {
		if _, err := n.Reconnect(n.SessionOf(t, "publisher"), ""); err != nil {
			t.Fatal(err)
		}
		publisher.WaitFor(fmt.Sprintf("window.sluice.session.moves.length > %d", i), 15*time.Second)
		var shown int
		p.Eval("window.sluice.session.frames.length", &shown)
		p.WaitFor(fmt.Sprintf("window.sluice.session.frames.length > %d", shown+20), 15*time.Second)
	}
	var list []presentedFrame
	p.Eval("window.sluice.session.frames", &list)
	pause := 0
	for i := 1; i < len(list); i++ {
		pause = max(pause, list[i].At-list[i-1].At)
	}
	var attempts int
	p.Eval("window.sluice.session.attempts", &attempts)
	t.Logf("longest pause %d ms", pause)
	if pause > 1000 || attempts != 1 {
		t.Errorf("a viewer had a pause of %d ms and %d sessions", pause, attempts)
	}
}
