package whep

import (
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/egress"
)

const (
	// failingRate is the least number of keyframe requests a second that shows a failing decoder.
	// libwebrtc then sends five, whereas clients with a timer usually send one every 1 to 3 s.
	failingRate = 3
	// failingPause is the silence that ends such requests. It spans one sample, but not two.
	failingPause = 1500 * time.Millisecond
	// minUnhelpfulKeyframes is above one because a player may discard its first packets.
	minUnhelpfulKeyframes = 2
	// failingTime is how long requests must go on after those keyframes have arrived.
	failingTime = 1800 * time.Millisecond
)

// decodingWatch detects a viewer whose decoder fails: it keeps requesting keyframes, although
// whole ones have reached it. It needs only RTCP, so it also works for players that report nothing.
type decodingWatch struct {
	last        feedback
	lastAt      time.Time
	requestedAt time.Time // when the requests last rose at half of failingRate or more
	clean       feedback  // since then, requests have gone on without loss
	served      feedback  // when enough keyframes had been sent since clean
	servedAt    time.Time // zero: not yet
	isFailing   bool
}

// feedback holds the counters of a viewer that a decodingWatch compares.
type feedback struct{ requests, keyframes, nacks, lost, progress uint64 }

// observe takes a viewer's counters about once a second, and reports whether its decoder fails.
func (w *decodingWatch) observe(now time.Time, stats egress.ViewerStats) bool {
	before := w.last
	w.last = feedback{stats.KeyframeRequests, uint64(stats.Keyframes), stats.NACKs, stats.Lost, stats.Arrival.Progress}
	requests := float64(w.last.requests - before.requests)
	isAsking := requests > 0 && (w.lastAt.IsZero() || 2*requests >= failingRate*now.Sub(w.lastAt).Seconds())
	w.lastAt = now
	if isAsking {
		w.requestedAt = now
	}
	elapsed := now.Sub(w.servedAt)
	switch {
	case now.Sub(w.requestedAt) > failingPause:
		w.reset()
	case w.last.nacks != before.nacks, w.last.lost != before.lost: // this proves neither failure nor recovery
		w.restart()
	case w.servedAt.IsZero():
		if w.last.keyframes-w.clean.keyframes >= minUnhelpfulKeyframes {
			w.served = w.last
			w.servedAt = now
		}
	// Requests and NACKs take a round trip to reflect a keyframe, and only a report shows that packets still arrive.
	case elapsed >= failingTime+stats.RTT && w.last.progress != w.served.progress:
		w.isFailing = isAsking && float64(w.last.requests-w.served.requests) >= failingRate*elapsed.Seconds()
		w.restart()
	}
	return w.isFailing
}

// restart discards the evidence so far, and keeps the result.
func (w *decodingWatch) restart() {
	w.clean = w.last
	w.servedAt = time.Time{}
}

// reset discards the evidence and the result.
func (w *decodingWatch) reset() {
	w.restart()
	w.isFailing = false
}
