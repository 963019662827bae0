package load

import "time"

const (
	// maxDelay is how long packets and goroutines may wait. It exceeds the duration of
	// a frame, so a packet that waits longer is still unsent when the next frame
	// arrives.
	maxDelay = 50 * time.Millisecond
	// sustainedFor is how long a delay must persist to count. Sending a keyframe to a
	// thousand viewers causes a delay too, but a short one.
	sustainedFor = 3 * time.Second
	// dropShare is the fraction of packets that may be dropped.
	dropShare = 0.001
	// minDrops is the number of drops per second that is always tolerated.
	minDrops = 5
	// throttledShare is the fraction of periods in which the CPU quota may be
	// exhausted.
	throttledShare = 0.25

	// backOff is the factor applied to the current load to get the limit after an
	// overload.
	backOff = 0.95
	// recovery is how much the limit rises per second afterwards.
	recovery = 0.005
)

// overloadDetector detects overload and adapts the viewer limit to it.
type overloadDetector struct {
	symptom Reason  // of an overload, whatever has caused it
	reason  Reason  // symptom, if viewers may have caused it
	ceiling float64 // current load limit for viewers

	since   time.Time // of the present overload
	byJoins bool      // it began in a burst of joins, less than burstGrace ago

	late, starved time.Time // since when packets and goroutines, respectively, wait too long
	last          time.Time // when either last did
	throttled     time.Time // since when the CPU quota is used up too often
}

// recentlyDelayed reports whether packets or goroutines were delayed within delayHold.
func (t *overloadDetector) recentlyDelayed(s Sample) bool {
	if s.Delay > maxDelay || s.Sched > maxDelay {
		t.last = s.At
	}
	return !t.last.IsZero() && s.At.Sub(t.last) < delayHold
}

// update sets the reason and the ceiling after the controller has observed a sample.
func (t *overloadDetector) update(c *controller, dt time.Duration) {
	now := c.last.At
	late := isSustained(&t.late, c.last.Delay > maxDelay, now)
	starved := isSustained(&t.starved, c.sched > maxDelay, now)
	throttled := isSustained(&t.throttled, c.throttled > throttledShare, now)
	if t.reason == ReasonNone { // an overload would begin with this sample
		t.since, t.byJoins = now, c.burst.active
	}
	t.byJoins = t.byJoins && now.Sub(t.since) < burstGrace
	t.symptom, t.reason = ReasonNone, ReasonNone
	switch {
	case tooManyDrops(c.sendDrops, c.out):
		t.symptom = ReasonSendDrops
	case tooManyDrops(c.recvDrops, c.in):
		t.symptom = ReasonRecvDrops
	case throttled:
		t.symptom = ReasonThrottled
	case late:
		t.symptom = ReasonDelay
	case starved:
		t.symptom = ReasonSched
	}
	if !c.isLightlyLoaded(0) {
		t.reason = t.symptom
	}
	if t.reason == ReasonNone {
		t.ceiling = min(viewerLimit, t.ceiling+recovery*dt.Seconds())
		return
	}
	if t.byJoins { // it stops further joins, which may be enough
		return
	}
	level := max(c.cpuLevel(), float64(c.shards.level))
	t.ceiling = min(t.ceiling, level*backOff)
}

// tooManyDrops reports whether the drop rate is too high for the packet rate.
func tooManyDrops(drops, packets ewma) bool { return drops > minDrops && drops > dropShare*packets }

// isSustained reports whether a signal has been above its limit for sustainedFor.
func isSustained(since *time.Time, above bool, now time.Time) bool {
	switch {
	case !above:
		*since = time.Time{}
	case since.IsZero():
		*since = now
	}
	return !since.IsZero() && now.Sub(*since) >= sustainedFor
}
