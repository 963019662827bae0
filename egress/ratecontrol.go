package egress

import "time"

// Parameters of catch-up pacing. They meet two limits that the tests enforce: no loss
// on a 3 Mbit/s link with a 300 ms queue, and nine seconds of backlog within 1.5 s on a
// good link.
const (
	startRate     = 4e6  // minimum initial rate in bit/s
	startFactor   = 2.5  // minimum initial multiple of the media rate
	floorFactor   = 1.1  // minimum multiple of the media rate, so that the catch-up ends
	growFast      = 1.5  // per report, in slow start
	growSlow      = 1.08 // per report, or per four blindIntervals, after a cut
	growBlind     = 1.15 // per blindInterval, without reports
	cutFactor     = 0.8  // of the acknowledged rate
	blindInterval = 100 * time.Millisecond
	blindAfter    = 500 * time.Millisecond // without a first report
	maxRate       = 200e6

	queueLow  = 15 * time.Millisecond // a shorter delay counts as no queue
	queueHigh = 40 * time.Millisecond // a longer delay cuts the rate
)

// rateControl sets the sending rate of one catch-up. It is a pure state machine: the
// caller supplies events and times.
//
// With transport-wide feedback it performs a slow start. The rate grows by half with
// each report that covers packets sent since the last change, as long as no queue
// builds up. A queue or loss cuts it below the acknowledged rate. Without feedback the
// rate grows over time and halves on NACKs.
type rateControl struct {
	rate    float64 // bit/s
	media   float64 // source bitrate in bit/s, which sets the floor
	blind   bool    // there is no transport-wide feedback
	start   time.Time
	changed time.Time // time of the last rate change
	reports bool      // a report has arrived, which ends blind growth
	cut     bool      // slow start is over
}

// linkReport summarizes one transport-wide feedback packet.
type linkReport struct {
	queued         time.Duration // queueing delay of the newest packets
	acknowledged   float64       // receive rate in bit/s; 0 if unknown
	received, lost int           // packets
	newest         time.Time     // when the newest packet of the report was sent
}

func newRateControl(media float64, blind bool, now time.Time) rateControl {
	return rateControl{
		rate:  min(max(startRate, startFactor*media), maxRate),
		media: media, blind: blind, start: now, changed: now,
	}
}

// observe updates the rate from a report.
func (c *rateControl) observe(r linkReport, now time.Time) {
	c.reports = true
	lossy := r.lost*50 > r.received+r.lost // over 2%: possibly radio loss, so do not grow
	flood := r.lost*10 > r.received+r.lost // over 10%: a short queue is overflowing
	switch {
	case r.queued > queueHigh || flood || lossy && r.queued > queueLow:
		rate := c.rate / 2
		if r.acknowledged > 0 {
			rate = min(c.rate, cutFactor*r.acknowledged)
		}
		c.set(rate, now)
		c.cut = true
	case lossy || r.queued > queueLow || !r.newest.After(c.changed):
		// Keep the rate.
	case c.cut:
		c.set(c.rate*growSlow, now)
	default:
		c.set(c.rate*growFast, now)
	}
}

// tick increases the rate in the absence of reports.
func (c *rateControl) tick(now time.Time) {
	switch {
	case c.reports:
	case !c.blind && now.Sub(c.start) < blindAfter:
	case c.cut && now.Sub(c.changed) >= 4*blindInterval:
		c.set(c.rate*growSlow, now)
	case !c.cut && now.Sub(c.changed) >= blindInterval:
		c.set(c.rate*growBlind, now)
	}
}

// onNACK halves the rate after a burst of NACKs, unless there are reports, which are
// more precise.
func (c *rateControl) onNACK(now time.Time) {
	if c.reports || now.Sub(c.changed) < blindInterval && c.cut {
		return
	}
	c.set(c.rate/2, now)
	c.cut = true
}

func (c *rateControl) set(rate float64, now time.Time) {
	c.rate = min(max(rate, floorFactor*c.media), maxRate)
	c.changed = now
}
