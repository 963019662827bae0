//go:build e2e

package gatewaytest

import (
	"testing"
	"time"
)

func TestReel(t *testing.T) {
	began := time.Now()
	var sent, got Reel
	sentAt := func(n int) time.Time {
		if n >= 50 { // the publisher itself stalls for a second
			return began.Add(time.Duration(n)*frameTime + time.Second)
		}
		return began.Add(time.Duration(n) * frameTime)
	}
	for n := range 100 {
		sent.Saw(n, sentAt(n))
		switch n {
		case 20, 21: // lost
		case 30: // delayed
			got.Saw(n, sentAt(n).Add(300*time.Millisecond))
		default:
			got.Saw(n, sentAt(n).Add(5*time.Millisecond))
			got.Saw(n, sentAt(n).Add(time.Hour)) // a duplicate
		}
	}
	w := got.Compare(&sent, began, began.Add(time.Hour))
	if w.Frames != 100 || len(w.Missing) != 2 || w.Missing[0] != 20 || w.Missing[1] != 21 {
		t.Errorf("got %d frames, missing %v", w.Frames, w.Missing)
	}
	if want := 295*time.Millisecond + frameTime; w.Pause != want || !w.PauseAt.Equal(sentAt(29).Add(5*time.Millisecond)) {
		t.Errorf("got a pause of %v at %v, want %v", w.Pause, w.PauseAt.Sub(began), want)
	}
	if w := got.Compare(&sent, sentAt(22), sentAt(29)); w.Frames != 8 || len(w.Missing) != 0 || w.Pause != frameTime {
		t.Errorf("a quiet time: %+v", w)
	}
	if back, ok := got.Back(&sent, sentAt(19)); !ok || back != 3*frameTime+5*time.Millisecond {
		t.Errorf("got frames again after %v, %v", back, ok)
	}
	if _, ok := got.Back(&sent, sentAt(99)); ok || got.Last() != 99 {
		t.Error("frames after the last one")
	}
}
