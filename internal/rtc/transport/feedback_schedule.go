package transport

import "time"

const (
	reportInterval = time.Second            // receiver reports
	twccInterval   = 100 * time.Millisecond // transport-wide feedback
	// feedbackTick is the spacing of the instants at which feedback is sent. Publishers
	// that share an instant share a wake-up.
	feedbackTick = 20 * time.Millisecond
)

// feedbackSchedule times a publisher's receiver reports and congestion feedback. Its
// timer runs only after a packet has arrived, so a paused publisher causes no wake-ups.
type feedbackSchedule struct {
	ssrc     uint32 // sender SSRC of the reports
	timer    *time.Timer
	armed    bool
	reported time.Time
}

func newFeedbackSchedule(ssrc uint32) feedbackSchedule {
	timer := time.NewTimer(time.Hour)
	timer.Stop()
	return feedbackSchedule{ssrc: ssrc, timer: timer, reported: time.Now()}
}

// feedbackInterval returns the interval of a publisher's most frequent feedback.
func feedbackInterval(in *inbound) time.Duration {
	switch {
	case in.twccID != 0:
		return twccInterval
	case in.remb != nil && in.remb.sendTimeID != 0:
		return rembInterval
	}
	return reportInterval
}

// arm starts the timer, unless it is running, for a packet that arrived at now.
func (s *feedbackSchedule) arm(in *inbound, now time.Time) {
	if s.armed {
		return
	}
	s.armed = true
	interval := feedbackInterval(in)
	// The random SSRC selects the publisher's tick within the interval.
	phase := time.Duration(s.ssrc>>1) * feedbackTick % interval
	s.timer.Reset(interval - (time.Duration(now.UnixNano())+phase)%interval)
}

// send sends the feedback that is due. Call it when the timer has fired.
func (s *feedbackSchedule) send(in *inbound, now time.Time) {
	s.armed = false
	if packets := in.twccFeedback(); len(packets) > 0 {
		_ = in.owner.feedback(packets) // fails only during an ICE restart and at the end
	}
	if packets := in.rembFeedback(s.ssrc, now); packets != nil {
		_ = in.owner.feedback(packets) // as above
	}
	if interval := feedbackInterval(in); interval < reportInterval && now.Sub(s.reported) < reportInterval-interval/2 { // timers are not exact
		return
	}
	s.reported = now
	if packets := in.report(s.ssrc, now); packets != nil {
		_ = in.owner.feedback(packets) // as above
	}
}
