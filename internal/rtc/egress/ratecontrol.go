package egress

import "time"

// Parameters of the rate of a backlog. Tests check that it overflows no link that carries the
// stream, and that a good link receives nine seconds of backlog within 1.5 s.
const (
	// The first keyframe is sent at startRate in bit/s, or at startFactor times the media rate if
	// that is higher. So is the rest, once the link has been measured and allows it.
	startRate, startFactor = 4e6, 2.5
	// floorFactor is the minimum multiple of the media rate. A link that does not carry that must
	// overflow, or adaptation would not notice.
	floorFactor = 1.05
	blindFactor = 1.5 // initial multiple of the media rate without reports

	growFast      = 1.5  // per report, in slow start
	growSlow      = 1.08 // per report, or per four blindIntervals, after a cut
	growBlind     = 1.25 // per blindInterval, without reports
	cutFactor     = 0.8  // of the acknowledged rate
	blindInterval = 100 * time.Millisecond
	blindAfter    = 500 * time.Millisecond // without a first report
	maxRate       = 200e6

	queueLow  = 15 * time.Millisecond // a shorter delay counts as no queue
	queueHigh = 40 * time.Millisecond // a longer delay cuts the rate
)

// rateControl sets the sending rate of one backlog. It is a pure state machine: the
// caller supplies events and times.
//
// After the keyframe, the backlog plays at its own speed until feedback has measured the link. Then
// the rate grows by half with each report that covers packets sent since the last change, as long
// as no queue builds up, and up to the measured capacity. A queue or loss cuts it below the
// acknowledged rate. Without feedback the rate grows over time, and NACKs return it to the floor.
type rateControl struct {
	rate     float64 // bit/s
	opening  float64 // the rate of the keyframe
	media    float64 // source bitrate in bit/s, which sets the floor
	capacity float64 // what the link has for video; 0 until it is measured
	blind    bool    // there is no transport-wide feedback
	start    time.Time
	changed  time.Time // time of the last rate change
	reports  bool      // a report has arrived, which ends blind growth
	cut      bool      // slow start is over
}

// linkReport summarizes one transport-wide feedback packet.
type linkReport struct {
	queued         time.Duration // queueing delay of the newest packets
	acknowledged   float64       // receive rate in bit/s; 0 if unknown
	received, lost int           // packets
	newest         time.Time     // when the newest packet of the report was sent
}

// newRateControl returns the control for a backlog that has the rate whole with its keyframe, and
// media without.
func newRateControl(whole, media float64, blind bool, now time.Time) rateControl {
	c := rateControl{opening: min(max(startRate, startFactor*whole), maxRate), media: media, blind: blind, start: now}
	c.set(0, now)
	if blind {
		c.set(blindFactor*media, now)
	}
	return c
}

// current returns the rate for the next packet, which may be part of the first keyframe.
func (c *rateControl) current(keyframe bool) float64 {
	if keyframe && !c.cut && c.capacity == 0 {
		return c.opening
	}
	return c.rate
}

// update takes the latest measurements, and increases the rate in the absence of reports.
func (c *rateControl) update(media, capacity float64, now time.Time) {
	first := c.capacity == 0 && capacity > 0
	c.media, c.capacity = media, capacity
	switch {
	case first && !c.cut:
		c.set(max(c.rate, c.opening), now)
	case c.reports, !c.blind && now.Sub(c.start) < blindAfter:
	case c.cut && now.Sub(c.changed) >= 4*blindInterval:
		c.set(c.rate*growSlow, now)
	case !c.cut && now.Sub(c.changed) >= blindInterval:
		c.set(c.rate*growBlind, now)
	}
	c.rate = c.limit(c.rate)
}

// hold postpones the growth of the rate.
func (c *rateControl) hold(now time.Time) { c.changed = now }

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

// onNACK returns to the floor after a burst of NACKs, unless there are reports, which are
// more precise. Nothing tells by how much the rate was too high.
func (c *rateControl) onNACK(now time.Time) {
	if !c.reports {
		c.set(0, now)
		c.cut = true
	}
}

func (c *rateControl) set(rate float64, now time.Time) { c.rate, c.changed = c.limit(rate), now }

func (c *rateControl) limit(rate float64) float64 {
	if c.capacity > 0 {
		rate = min(rate, c.capacity)
	}
	return min(max(rate, floorFactor*c.media, minPacingRate), maxRate)
}
