package sfu

import (
	"math"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/base/rtptime"
)

const (
	// driftRate is how fast, in seconds per second, a measured minimum delay is
	// relaxed. It exceeds the drift between clocks.
	driftRate = 500e-6
	// slewRate limits how fast, in seconds per second, the clock reported to viewers
	// moves to a better mapping. A player's lip sync follows a slow slew unnoticed.
	slewRate = 20e-3
	// maxSlew is the largest correction that is slewed. A larger one indicates a
	// different clock and is applied at once.
	maxSlew = time.Second
	// maxArrivalStep is how late a packet may arrive before it starts a new mapping.
	maxArrivalStep = 5 * time.Second
	// maxReportError is how far a sender report may deviate from the arriving packets.
	// A report beyond that is wrong or refers to obsolete timestamps.
	maxReportError = 10 * time.Second
	// staleArrival is the time without packets after which drift explains a deviating report.
	staleArrival = 10 * time.Minute
	// maxNTPStep is how late a sender report may be before the delay is attributed to
	// the publisher's clock rather than the network.
	maxNTPStep = 2 * time.Second
	// Late reports are the backlog of a stall while their delay falls by minCatchUp in backlogInterval.
	minCatchUp, backlogInterval = 20 * time.Millisecond, 500 * time.Millisecond
)

// claimTiming maps the RTP timestamps of a claim's tracks to the gateway's clock, to
// keep them in sync. It uses sender reports if every active track has them, and packet
// arrival times otherwise. Times are durations since epoch.
type claimTiming struct {
	epoch time.Time

	mu     sync.Mutex // guards the fields below and those of the tracks
	tracks []*trackTiming
	// Publisher's NTP clock: gateway time = (ntp - base) + offset.
	base    uint64
	offset  time.Duration
	sampled time.Duration // when offset was measured
	known   bool
	late    reportSample // the last report, if it was late by more than maxNTPStep

	corrected time.Duration // when the corrections of the tracks were computed
}

// reportSample is a sender report of a track.
type reportSample struct {
	track     *trackTiming
	timestamp uint32
	sent      time.Duration // the publisher's time, relative to claimTiming.base
	offset    time.Duration // from sent to the report's arrival
}

// clockMapping pairs an RTP timestamp with a time.
type clockMapping struct {
	rtp uint32
	at  time.Duration
}

// timestampAt extrapolates the mapping to another time.
func (l clockMapping) timestampAt(at time.Duration, rate float64) uint32 {
	return l.rtp + uint32(int64(math.Round((at-l.at).Seconds()*rate)))
}

// trackTiming is the timing of one track. All fields but the first three are guarded by
// claim.mu.
type trackTiming struct {
	claim      *claimTiming
	rate       float64 // RTP clock, Hz
	continuous bool    // see TrackConfig

	// A derived track does not count in synced. It reads the clock of source, if that is
	// not nil, unless another node reports its clock.
	derived bool
	source  *trackTiming

	received bool
	arrival  clockMapping  // of the least delayed packet
	moved    time.Duration // when arrival was last replaced or relaxed by driftRate
	reported bool
	report   clockMapping  // of the last sender report
	sent     time.Duration // of that report, as in reportSample

	valid      bool
	target     clockMapping  // the mapping that clock converges to
	correction time.Duration // the current offset of clock from target
}

func newTiming(now time.Time) *claimTiming { return &claimTiming{epoch: now} }

func (g *claimTiming) newTrack(rate uint32) *trackTiming {
	g.mu.Lock()
	defer g.mu.Unlock()
	t := &trackTiming{claim: g, rate: float64(max(rate, 1))}
	g.tracks = append(g.tracks, t)
	return t
}

// follow marks the track as derived from source, which is nil if it is not known.
func (t *trackTiming) follow(source *trackTiming) {
	t.claim.mu.Lock()
	defer t.claim.mu.Unlock()
	t.derived, t.source = true, source
}

// reference returns the track whose mappings apply to t. claim.mu must be held.
func (t *trackTiming) reference() *trackTiming {
	if t.source != nil && t.source.valid && !t.reported {
		return t.source
	}
	return t
}

// wasReported reports whether a sender report has ever mapped the track's timestamps.
func (t *trackTiming) wasReported() bool {
	t.claim.mu.Lock()
	defer t.claim.mu.Unlock()
	return t.report != clockMapping{}
}

// drop removes a track that has ended.
func (g *claimTiming) drop(t *trackTiming) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.tracks = slices.DeleteFunc(g.tracks, func(o *trackTiming) bool { return o == t })
}

// arrived updates the mapping with a packet's arrival time.
func (t *trackTiming) arrived(timestamp uint32, now time.Time) {
	t.claim.mu.Lock()
	defer t.claim.mu.Unlock()
	at := now.Sub(t.claim.epoch)
	if !t.received {
		t.received = true
		t.arrival, t.moved = clockMapping{timestamp, at}, at
		t.claim.retarget(at)
		return
	}
	// A positive value means that this packet was less delayed than all earlier ones.
	ahead := t.ticks(int32(timestamp - t.arrival.timestampAt(at, t.rate)))
	switch {
	case ahead > 0 || ahead < -maxArrivalStep:
		t.arrival = clockMapping{timestamp, at}
	case at-t.moved < 100*time.Millisecond:
		return
	default:
		t.arrival.at += time.Duration(float64(at-t.moved) * driftRate)
	}
	t.moved = at
	if t.reported && !t.continuous && abs(ahead) > maxReportError { // the timestamps were reset
		t.reported, t.claim.late = false, reportSample{}
		t.claim.retarget(at)
	}
	if !t.reported || !t.claim.synced() {
		t.setTarget(t.arrival, at)
	}
}

// senderReport updates the mapping with a sender report (RFC 3550 section 6.4.1).
func (t *trackTiming) senderReport(ntp uint64, timestamp uint32, arrived time.Time) {
	t.claim.mu.Lock()
	defer t.claim.mu.Unlock()
	at := arrived.Sub(t.claim.epoch)
	if ntp == 0 {
		return // RFC 3550: the sender has no notion of time
	}
	switch deviation := abs(t.ticks(int32(timestamp - t.arrival.timestampAt(at, t.rate)))); {
	case !t.received:
	case deviation > maxReportError && !t.continuous:
		return
	case deviation > maxSlew && at-t.moved > staleArrival:
		t.arrival, t.moved = clockMapping{timestamp, at}, at
	}
	t.claim.sample(t, ntp, timestamp, at)
}

// sample updates the offset between the two clocks with a track's sender report, and applies the
// report. The least delayed report wins, because delay is never negative.
func (g *claimTiming) sample(t *trackTiming, ntp uint64, timestamp uint32, at time.Duration) {
	if !g.known {
		g.base, g.known = ntp, true
		g.offset, g.sampled = at, at
	}
	sent := rtptime.Duration(int64(ntp-g.base), rtptime.NTPRate)
	r := reportSample{track: t, timestamp: timestamp, sent: sent, offset: at - sent}
	expected := g.offset + time.Duration(float64(at-g.sampled)*driftRate)
	wasSet := t.reported && abs(t.ticks(int32(timestamp-t.report.rtp))-(sent-t.sent)) > maxSlew
	isSoon := at-g.late.sent-g.late.offset < backlogInterval
	switch {
	case r.offset-expected <= maxNTPStep:
		g.setOffset(min(r.offset, expected), t.reported && !wasSet)
	case g.late.track == nil, !wasSet && (isSoon || g.late.offset-r.offset >= minCatchUp):
		if g.late.track == nil || !isSoon {
			g.late = r
		}
		if !t.reported && r.offset-expected <= maxReportError { // its arrivals are as late
			g.apply(r)
			g.retarget(at)
		}
		return
	default: // late twice in a row: the publisher's clock was set back, or the delay lasts
		g.setOffset(r.offset, t.reported && !wasSet)
		if abs(g.late.offset-r.offset) <= maxNTPStep { // both tracks must take the step together
			g.apply(g.late)
		}
	}
	g.late, g.sampled = reportSample{}, at
	g.apply(r)
	g.retarget(at)
}

// setOffset changes the offset. If the network's delay is the cause, all tracks move by the same time.
func (g *claimTiming) setOffset(offset time.Duration, isDelay bool) {
	if isDelay {
		for _, t := range g.tracks {
			t.report.at += offset - g.offset
		}
	}
	g.offset = offset
}

// apply makes r the last sender report of its track.
func (g *claimTiming) apply(r reportSample) {
	t := r.track
	if t.derived && !t.reported {
		t.valid = false // do not slew from arrival times, which include the transcoder's delay
	}
	t.report, t.sent, t.reported = clockMapping{r.timestamp, r.sent + g.offset}, r.sent, true
}

// synced reports whether every active track has a sender report. Using reports for only
// some tracks would break lip sync.
func (g *claimTiming) synced() bool {
	for _, t := range g.tracks {
		if t.received && !t.reported && !t.derived {
			return false
		}
	}
	return true
}

func (g *claimTiming) retarget(at time.Duration) {
	synced := g.synced()
	for _, t := range g.tracks {
		switch {
		case !t.received:
		case synced && t.reported:
			t.setTarget(t.report, at)
		default:
			t.setTarget(t.arrival, at)
		}
	}
}

// setTarget changes the target mapping and slews to it, so that clock does not jump.
func (t *trackTiming) setTarget(l clockMapping, at time.Duration) {
	if !t.valid {
		t.valid, t.target, t.correction = true, l, 0
		return
	}
	t.claim.decayCorrections(at)
	current := t.target.timestampAt(at+t.correction, t.rate)
	t.target = l
	t.correction = t.ticks(int32(current - l.timestampAt(at, t.rate)))
	if abs(t.correction) > maxSlew {
		t.correction = 0
	}
}

// decayCorrections reduces the corrections by slewRate for the elapsed time. Their differences are
// errors of lip sync, so if all have one sign, the smallest waits for the next.
func (g *claimTiming) decayCorrections(at time.Duration) {
	if at <= g.corrected {
		return
	}
	step := time.Duration(float64(at-g.corrected) * slewRate)
	g.corrected = at
	smallest, lead := g.smallestCorrection()
	for _, t := range g.tracks {
		own := step
		if t == smallest {
			own = max(0, step-lead)
		}
		t.correction -= min(max(t.correction, -own), own)
	}
}

// smallestCorrection returns the track whose correction is nearest to 0, and by how much it is nearer
// than the next. It returns nil unless there are several corrections and all have one sign.
func (g *claimTiming) smallestCorrection() (smallest *trackTiming, lead time.Duration) {
	var next *trackTiming
	for _, t := range g.tracks {
		switch {
		case !t.valid, t.derived:
		case t.correction == 0, smallest != nil && (t.correction > 0) != (smallest.correction > 0):
			return nil, 0
		case smallest == nil || abs(t.correction) < abs(smallest.correction):
			smallest, next = t, smallest
		case next == nil || abs(t.correction) < abs(next.correction):
			next = t
		}
	}
	if next == nil {
		return nil, 0
	}
	return smallest, abs(next.correction - smallest.correction)
}

// clock returns the RTP timestamp at now as reported to viewers, or false before the
// first packet.
func (t *trackTiming) clock(now time.Time) (uint32, bool) {
	t.claim.mu.Lock()
	defer t.claim.mu.Unlock()
	t = t.reference()
	if !t.valid {
		return 0, false
	}
	at := now.Sub(t.claim.epoch)
	t.claim.decayCorrections(at)
	return t.target.timestampAt(at+t.correction, t.rate), true
}

// targetTimestamp returns the timestamp that clock converges to, and whether it is
// based on sender reports.
func (t *trackTiming) targetTimestamp(now time.Time) (timestamp uint32, reported, ok bool) {
	t.claim.mu.Lock()
	defer t.claim.mu.Unlock()
	t = t.reference()
	return t.target.timestampAt(now.Sub(t.claim.epoch), t.rate), t.reported && t.claim.synced(), t.valid
}

// expected returns the timestamp of a packet that arrives now with minimal delay.
func (t *trackTiming) expected(now time.Time) (uint32, bool) {
	t.claim.mu.Lock()
	defer t.claim.mu.Unlock()
	t = t.reference()
	return t.arrival.timestampAt(now.Sub(t.claim.epoch), t.rate), t.received
}

// ticks converts a difference of RTP timestamps to time.
func (t *trackTiming) ticks(n int32) time.Duration {
	return time.Duration(float64(n) / t.rate * float64(time.Second))
}

func abs(d time.Duration) time.Duration { return max(d, -d) }

// ntp returns the publisher's NTP time at now, or false if no sender report has
// arrived.
func (g *claimTiming) ntp(now time.Time) (ntp uint64, ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	elapsed := now.Sub(g.epoch) - g.offset
	return g.base + uint64(rtptime.Ticks(elapsed, rtptime.NTPRate)), g.known
}

// reportedTimestamp extrapolates the last sender report, for a track that has received
// no packets yet.
func (t *trackTiming) reportedTimestamp(now time.Time) (uint32, bool) {
	t.claim.mu.Lock()
	defer t.claim.mu.Unlock()
	return t.report.timestampAt(now.Sub(t.claim.epoch), t.rate), t.reported
}
