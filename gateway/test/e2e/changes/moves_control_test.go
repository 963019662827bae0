//go:build e2e && long && linux

package changes_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// TestE2EControlPageMoveFreeze compares a page that moves with one that plays the same film
// undisturbed.
func TestE2EControlPageMoveFreeze(t *testing.T) {
	const frame = time.Second / 30
	const moveFreeze = 150 * time.Millisecond
	film := encodeFilm(t)
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	moving, control := playFilm(t, b, film), playFilm(t, b, film)
	var pauses, controlPauses []time.Duration
	for range realtime.Pairs {
		start, controlStart := moving.now(), control.now()
		moving.move()
		pauses = append(pauses, longestPause(moving.framesSince(start)))
		controlPauses = append(controlPauses, longestPause(control.framesSince(controlStart)))
	}
	realtime.Compare(t, "the longest pause", pauses, controlPauses, moveFreeze-frame)
}

func longestPause(list []presentedFrame) (pause time.Duration) {
	for i := 1; i < len(list); i++ {
		a, b := list[i-1], list[i]
		// The page's callback may skip frames, so average over those presented.
		pause = max(pause, time.Duration((b.At-a.At)/max(1, b.Presented-a.Presented))*time.Millisecond)
	}
	return pause
}
