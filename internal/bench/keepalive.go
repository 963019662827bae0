package bench

import (
	"context"
	"time"
)

const (
	// reportInterval is the interval of receiver reports. Consent checks are sent half
	// as often (RFC 7675 section 5.1 allows 4 to 6 seconds between checks, and browsers
	// are quicker).
	reportInterval = time.Second
	// consentTimeout is the time after which consent expires (RFC 7675 section 5.1).
	consentTimeout = 30 * time.Second
	// keepAliveSlots is the number of slots over which the reports of one interval are
	// spread.
	keepAliveSlots = 100
	feedbackSlots  = int(keepAliveSlots * feedbackInterval / reportInterval)
)

// keepAlive sends the viewers' reports, feedback and consent checks, evenly spread over
// time, until ctx is done.
func (f *fleet) keepAlive(ctx context.Context) {
	tick := time.NewTicker(reportInterval / keepAliveSlots)
	defer tick.Stop()
	for slot := 0; ; slot++ {
		select {
		case <-ctx.Done():
			return
		case now := <-tick.C:
			f.keepAliveSlot(slot, now)
		}
	}
}

// keepAliveSlot serves the viewers of one slot.
func (f *fleet) keepAliveSlot(slot int, now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, v := range f.viewers {
		if v.number%keepAliveSlots == slot%keepAliveSlots {
			v.keepAlive((slot/keepAliveSlots+v.number/keepAliveSlots)%2 == 0, now)
		}
		if v.feedback != nil && !v.ended && v.number%feedbackSlots == slot%feedbackSlots {
			v.sendFeedback()
		}
	}
}

// keepAlive sends a receiver report and, if consent is set, a consent check. It ignores
// send errors: the next interval retries, and consent expires if the server is gone.
// The caller must hold fleet.mu.
func (v *viewer) keepAlive(consent bool, now time.Time) {
	if v.ended {
		return
	}
	if now.Sub(v.consented) > consentTimeout {
		v.ended = true
		return
	}
	if consent {
		if request, err := v.check.request(); err == nil {
			_ = v.sock.send(request)
		}
	}
	if report, err := v.report(); err == nil && report != nil {
		_ = v.sock.send(report)
	}
}
