package sfu

import (
	"time"

	"github.com/pion/rtcp"
)

// feedbackLoop sends the RTCP feedback of the claim's tracks when it is due. Each claim
// has its own goroutine, so a blocked socket delays only that publisher.
func (c *Claim) feedbackLoop() {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		select {
		case <-c.done:
			return
		case <-c.wake:
		case <-timer.C:
		}
		if c.spoke.Swap(false) {
			c.room.rankSpeakers()
		}
		next := c.pollLayers(time.Now())
		for _, t := range *c.running.Load() {
			if d := t.sendFeedback(time.Now()); next.IsZero() || !d.IsZero() && d.Before(next) {
				next = d
			}
		}
		if next.IsZero() {
			timer.Stop()
		} else {
			timer.Reset(time.Until(next))
		}
	}
}

// sendFeedback sends the track's due feedback and returns the next deadline.
func (t *Track) sendFeedback(now time.Time) (next time.Time) {
	pkts, timedOut, next := t.recv.due(now)
	for _, p := range pkts {
		t.passToSource(p)
		// Ignore the error: an unreachable publisher's source will end.
		_ = t.src.WriteRTCP([]rtcp.Packet{p})
	}
	if timedOut || t.backlogsRefused.Load() {
		t.sendDeferredBacklogs(timedOut)
	}
	if retry := now.Add(backlogRetry); t.backlogsRefused.Load() && (next.IsZero() || retry.Before(next)) {
		return retry
	}
	return next
}
