package transport

import "time"

const (
	// rembInterval is how often a publisher that sends abs-send-time gets an estimate. Loss
	// alone is evaluated every lossWindow.
	rembInterval = 200 * time.Millisecond
	lossWindow   = 900 * time.Millisecond // a second, whatever the timer's error

	// The first estimate and the lowest, in bit/s.
	startEstimate, minEstimate = 1e6, 50e3
	// Until the link has been full, the estimate is startFactor times the highest rate received.
	// After that it grows by growthRate per second, up to maxFactor times the current rate.
	startFactor, growthRate, maxFactor = 1.5, 0.08, 2
	// drainFactor is the share of a full link that the publisher may use, so that the queue
	// drains. maxCut limits one decrease, because the publisher may have had little to send.
	drainFactor, maxCut = 0.85, 4

	// The estimate is held above holdLoss and cut above cutLoss (draft-ietf-rmcat-gcc-02
	// section 6), if there were minLossPackets.
	holdLoss, cutLoss, minLossPackets = 0.02, 0.1, 20
	// queueDelay is the increase in delay that indicates a queue. Changes below delayNoise
	// between two intervals are ignored, and clockDrift per interval is forgiven.
	queueDelay, delayNoise, clockDrift = 30 * time.Millisecond, 2 * time.Millisecond, 200 * time.Microsecond
)

// rembEstimator estimates the bandwidth of a publisher that gets no transport-wide feedback
// (draft-alvestrand-rmcat-remb-03). The estimate falls only if the link is full, which shows as
// a growing delay or as loss.
type rembEstimator struct {
	sendTimeID uint8 // of the abs-send-time extension; 0 if it was not negotiated

	estimate  float64 // bit/s
	congested bool    // the link has been full
	lossy     bool    // the last lossWindow exceeded holdLoss

	interval, window traffic // since the last update, and in the current lossWindow
	delay            delayTrend
}

// traffic counts the packets since a time.
type traffic struct {
	since                time.Time
	bytes, packets, lost int
}

func (t traffic) rate(now time.Time) float64 {
	return float64(8*t.bytes) / max(now.Sub(t.since), rembInterval).Seconds()
}

func (t traffic) loss() float64 {
	if t.packets+t.lost < minLossPackets {
		return 0
	}
	return float64(t.lost) / float64(t.packets+t.lost)
}

// packet records a packet of any stream. sendTime is the value of its abs-send-time extension,
// or nil.
func (e *rembEstimator) packet(size int, sendTime []byte, now time.Time) {
	if e.estimate == 0 {
		e.estimate, e.interval.since, e.window.since = startEstimate, now, now
	}
	e.interval.bytes += size
	e.interval.packets++
	if len(sendTime) == 3 {
		e.delay.packet(uint32(sendTime[0])<<16|uint32(sendTime[1])<<8|uint32(sendTime[2]), now)
	}
}

// update ends an interval and returns the estimate in bit/s, or 0 before the first packet.
func (e *rembEstimator) update(now time.Time) float64 {
	last, w := e.interval, &e.window
	if last.packets == 0 || now.Sub(last.since) < rembInterval*3/4 { // too short to measure a rate
		return e.estimate
	}
	e.interval = traffic{since: now}
	w.bytes, w.packets, w.lost = w.bytes+last.bytes, w.packets+last.packets, w.lost+last.lost
	received, queue := last.rate(now), e.delay.update()
	full := queue == queueGrowing || queue == queueStanding && last.loss() > cutLoss
	if now.Sub(w.since) >= lossWindow {
		e.lossy = w.loss() > holdLoss
		if !full && w.loss() > cutLoss {
			full, received = true, w.rate(now)
		}
		*w = traffic{since: now}
	}
	switch {
	case full:
		e.estimate = max(min(e.estimate, drainFactor*received), e.estimate/maxCut, minEstimate)
		e.congested, *w = true, (traffic{since: now})
		if e.estimate < received {
			e.delay.acceptQueue()
		}
	case e.lossy, queue == queueDraining:
	case !e.congested:
		e.estimate = max(e.estimate, startFactor*received)
	default:
		grown := e.estimate * (1 + growthRate*min(now.Sub(last.since), time.Second).Seconds())
		e.estimate = max(e.estimate, min(grown, maxFactor*received))
	}
	return e.estimate
}

// queueState is what the delay reveals about the link's queue.
type queueState uint8

const (
	queueEmpty queueState = iota
	queueGrowing
	queueStanding // or the route has become longer
	queueDraining
)

// delayTrend follows the lowest one-way delay of each interval. The last packets of a frame
// are queued on any link, so only that minimum shows a full one. Delays have an arbitrary origin.
type delayTrend struct {
	started  bool
	sendTime uint32 // of the last packet
	arrived  time.Time
	sent     int64 // sendTime since the first packet, unwrapped
	first    time.Time

	sampled        bool          // the current interval has a packet
	lowest, before time.Duration // in the current and in the previous interval
	base           time.Duration // the lowest since the last acceptQueue
	rises          int           // consecutive intervals in which the delay rose
}

// packet records a packet's abs-send-time: 24 bits, of which 18 are the fraction of a second.
func (d *delayTrend) packet(sendTime uint32, now time.Time) {
	if !d.started || now.Sub(d.arrived) > 10*time.Second { // the send time may have wrapped
		*d = delayTrend{started: true, sendTime: sendTime, first: now}
	}
	d.sent += int64(int32((sendTime-d.sendTime)<<8) >> 8)
	d.sendTime, d.arrived = sendTime, now
	delay := now.Sub(d.first) - time.Duration(float64(d.sent)/(1<<18)*float64(time.Second))
	if !d.sampled || delay < d.lowest {
		d.sampled, d.lowest = true, delay
	}
}

// update ends an interval. One rise is not a growing queue: it may be a spike or a new route.
func (d *delayTrend) update() queueState {
	if !d.sampled {
		return queueEmpty
	}
	change := d.lowest - d.before
	d.sampled, d.before, d.base = false, d.lowest, min(d.base+clockDrift, d.lowest)
	d.rises++
	if change < delayNoise {
		d.rises = 0
	}
	switch queued := d.lowest-d.base >= queueDelay; {
	case change <= -2*delayNoise:
		return queueDraining
	case queued && d.rises >= 2:
		return queueGrowing
	case queued:
		return queueStanding
	}
	return queueEmpty
}

// acceptQueue makes the current delay the base, so that one queue causes one decrease.
func (d *delayTrend) acceptQueue() { d.base = d.before }
