package sfu

import (
	"slices"
	"sync"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/base/rtptime"
)

// A still screen, a slide show and silence send little, but on time: their timestamps advance as much
// as the clock. This file finds the interruptions for which that is not so, and frames that an encoder has dropped.

const (
	// minGap is the least time without a frame that viewers notice as a freeze, and minLateness by how
	// much more than its timestamp explains. Some muxers bundle 350 ms of media.
	minGap, minLateness = 500 * time.Millisecond, 400 * time.Millisecond
	// A track is steady once its frames have been at most steadyInterval apart for steadyAfter.
	steadyInterval, steadyAfter = 125 * time.Millisecond, time.Second
	// gapMemory is how long a gap counts. Gaps whose weights add up to gapLimit within that time are a Trouble.
	gapMemory = 20 * time.Second
	// A gap that may be a still screen has the lower weight.
	gapLimit, sureGap, likelyGap = 4, 2, 1
	// An encoder that drops frames sends them steadily for at least minBurst, and then none for at most maxDrop.
	minBurst, maxDrop = 300 * time.Millisecond, 10 * time.Second
	// A frame that is late by minStall, after less than minGap, is a stall. Stalls are a Trouble if they take
	// stallShare of the time, which is more than keyframes take on a link that is fast enough.
	minStall, stallShare = 250 * time.Millisecond, 0.2
	// maxTimestampJump is the most that timestamps advance beyond the clock, unless they were reset.
	maxTimestampJump = 10 * time.Second

	// A publisher is too slow if it has fallen behind by slowShare of the time, in both halves of
	// lagSamples. It counts as that for slowMemory.
	slowShare, lagSamples, slowMemory = 0.07, 9, 10 * time.Second
	// The sweeper samples once a second. It is later than maxSampleInterval only if the node has paused.
	minSampleInterval, maxSampleInterval = 700 * time.Millisecond, 1500 * time.Millisecond
)

// gap is a time in which a track had no new frame.
type gap struct {
	from, to  time.Time
	isLate    bool          // the next frame was due earlier
	steadyFor time.Duration // before it
}

// delivery compares the arrival of a track's frames with their timestamps. It is guarded by the track's lock.
type delivery struct {
	arrived   time.Time // of the newest frame; zero before the first
	timestamp uint32
	steadyFor time.Duration
	lag       time.Duration // by how much that frame was later than the first
	leastLag  time.Duration // since the last call of take
	hasFrames bool          // likewise
	lastGap   gap
	stalled   time.Duration // total
}

// observe takes each packet with media.
func (d *delivery) observe(timestamp, clockRate uint32, arrived time.Time) {
	ticks := int32(timestamp - d.timestamp)
	if d.arrived.IsZero() {
		d.arrived, d.timestamp = arrived, timestamp
		return
	}
	if ticks <= 0 && ticks > -int32(clockRate) { // the same frame, or a reordered one
		return
	}
	elapsed, step := arrived.Sub(d.arrived), rtptime.Duration32(ticks, max(1, clockRate))
	if step < 0 || step > elapsed+maxTimestampJump {
		step = elapsed
	}
	if elapsed >= minGap {
		d.lastGap = gap{d.arrived, arrived, elapsed-step >= minLateness, d.steadyFor}
	} else if elapsed-step >= minStall {
		d.stalled += elapsed
	}
	d.steadyFor += step
	if step > steadyInterval {
		d.steadyFor = 0
	}
	d.lag += elapsed - step
	if !d.hasFrames || d.lag < d.leastLag {
		d.leastLag = d.lag
	}
	d.arrived, d.timestamp, d.hasFrames = arrived, timestamp, true
}

// takeDelivery returns a copy of the track's delivery, and begins a new period.
func (t *Track) takeDelivery() delivery {
	t.mu.Lock()
	defer t.mu.Unlock()
	d := t.delivery
	t.delivery.hasFrames = false
	return d
}

type lagSample struct {
	at           time.Time
	lag, stalled time.Duration
}

// deliveryMonitor judges how a local publisher's media arrives.
type deliveryMonitor struct {
	mu              sync.Mutex // guards the fields below; viewers' diagnoses call sample too
	sampled         time.Time
	source, derived deliveryRecord // of the publisher's media, and of the video that a transcoder makes of it
}

// deliveryRecord holds the recent interruptions of one track at a time.
type deliveryRecord struct {
	track       *Track      // that lags belong to
	lags        []lagSample // oldest first
	slowUntil   time.Time
	stallsUntil time.Time
	counted     time.Time           // gaps that ended up to then are counted, or ignored
	gapEnds     [gapLimit]time.Time // of the last gaps, the newest first, each as often as its weight
	gapTime     time.Duration
}

// sampleDelivery updates the monitor, if that is due. Arrival times on another node include the relay's.
func (c *Claim) sampleDelivery(now time.Time) {
	m := &c.deliveryMonitor
	m.mu.Lock()
	defer m.mu.Unlock()
	if now.Sub(m.sampled) < minSampleInterval {
		return
	}
	if now.Sub(m.sampled) > maxSampleInterval { // so the publisher is not to blame
		m.source.forget(now)
		m.derived.forget(now)
	}
	m.sampled = now
	var newest [kinds]*Track
	var derived *Track
	for _, t := range *c.running.Load() {
		switch {
		case t.numbered, t.measured() != t:
		case !t.cfg.Derived:
			newest[t.kind] = m.source.choose(newest[t.kind], t, now)
		case t.kind == video:
			derived = m.derived.choose(derived, t, now)
		}
	}
	var sound delivery
	if t := newest[audio]; t != nil {
		sound = t.takeDelivery()
	}
	// With video, the audio may be late only because a muxer waits for the next picture.
	if t := newest[video]; t != nil {
		picture := t.takeDelivery()
		m.source.observe(t, picture, sound.lastGap, now)
		if now.Sub(picture.lastGap.to) < steadyAfter || now.Sub(picture.arrived) >= minGap { // a transcoder passes that gap on
			m.derived.forget(now)
		}
	} else if newest[audio] != nil {
		m.source.observe(newest[audio], sound, gap{}, now)
	}
	if derived != nil {
		m.derived.observe(derived, derived.takeDelivery(), gap{}, now)
	}
}

// choose returns which of two tracks to follow. best may be nil.
func (r *deliveryRecord) choose(best, t *Track, now time.Time) *Track {
	if best == nil || t == r.track && t.idleTime(now) < activeWindow || best.idleTime(now) >= activeWindow {
		return t
	}
	return best
}

// forget ignores the interruptions that end about now.
func (r *deliveryRecord) forget(now time.Time) { r.counted, r.lags = now.Add(minGap), r.lags[:0] }

// observe takes the sample of a track, and the last gap of its audio if it is video.
func (r *deliveryRecord) observe(t *Track, d delivery, ofAudio gap, now time.Time) {
	if g := d.lastGap; g.to.After(r.counted) {
		weight := g.weight(t, ofAudio)
		for range weight {
			copy(r.gapEnds[1:], r.gapEnds[:])
			r.gapEnds[0] = g.to
		}
		if weight > 0 {
			r.counted, r.gapTime = g.to, r.gapTime+g.to.Sub(g.from)
		}
	}
	if t != r.track {
		r.track, r.lags = t, r.lags[:0]
	}
	if !d.hasFrames {
		return
	}
	if len(r.lags) == lagSamples {
		r.lags = slices.Delete(r.lags, 0, 1)
	}
	if t.kind == audio { // muxers bundle it
		d.stalled = 0
	}
	if n := len(r.lags); n > 0 {
		r.gapTime += d.stalled - r.lags[n-1].stalled
	}
	r.lags = append(r.lags, lagSample{now, d.leastLag, d.stalled})
	if r.holdsThroughout(fallsBehind) {
		r.slowUntil = now.Add(slowMemory)
	}
	if r.holdsThroughout(keepsStalling) {
		r.stallsUntil = now.Add(slowMemory)
	}
}

// weight says how surely the last gap of a track is a fault.
func (g gap) weight(t *Track, ofAudio gap) int {
	// An encoder that skips the time of its pause is not late. But a picture and its sound do not end together by chance.
	endsWithAudio := g.from.Sub(ofAudio.from).Abs() < minLateness && g.to.Sub(ofAudio.to).Abs() < minLateness
	if g.isLate || endsWithAudio && min(g.steadyFor, ofAudio.steadyFor) >= steadyAfter {
		return sureGap
	}
	// Browsers, which negotiate transport-cc, send a shared screen only while it changes. Other encoders
	// usually have a constant frame rate. On a full link, OBS drops the frames up to its next keyframe.
	mayBeBrowser := slices.Contains(t.cfg.Codec.RTCPFeedback, webrtc.RTCPFeedback{Type: webrtc.TypeRTCPFBTransportCC})
	if t.kind != video || mayBeBrowser || g.steadyFor < minBurst || g.to.Sub(g.from) > maxDrop {
		return 0
	}
	return likelyGap
}

// holdsThroughout reports whether a condition holds in both halves of the samples.
func (r *deliveryRecord) holdsThroughout(condition func(from, to lagSample) bool) bool {
	return len(r.lags) == lagSamples && condition(r.lags[0], r.lags[lagSamples/2]) && condition(r.lags[lagSamples/2], r.lags[lagSamples-1])
}

func keepsStalling(from, to lagSample) bool {
	return float64(to.stalled-from.stalled) >= stallShare*float64(to.at.Sub(from.at))
}

func fallsBehind(from, to lagSample) bool {
	return float64(to.lag-from.lag) >= slowShare*float64(to.at.Sub(from.at))
}

// deliveryTrouble returns Lossy, Gaps, TooSlow, SlowTranscoder or "". Only the publisher's node can tell them from a
// problem of the relay.
func (c *Claim) deliveryTrouble(now time.Time) Trouble {
	if described := c.remoteTrouble.Load(); described != nil {
		return *described
	}
	if c.lossMonitor.isDamaging(now) {
		return Lossy
	}
	return c.deliveryMonitor.trouble(now)
}

// trouble returns Gaps, TooSlow, SlowTranscoder or "".
func (m *deliveryMonitor) trouble(now time.Time) Trouble {
	m.mu.Lock()
	defer m.mu.Unlock()
	trouble := m.source.trouble(now)
	if trouble != "" {
		m.derived = deliveryRecord{counted: now.Add(minGap)} // it has inherited the problem
	} else if m.derived.trouble(now) != "" {
		return SlowTranscoder
	}
	return trouble
}

func (r *deliveryRecord) trouble(now time.Time) Trouble {
	switch last, before := r.gapEnds[0], r.gapEnds[gapLimit-1]; {
	case now.Sub(last) < gapMemory && last.Sub(before) < gapMemory:
		return Gaps
	case now.Before(r.slowUntil):
		return TooSlow
	case now.Before(r.stallsUntil):
		return Gaps
	}
	return ""
}

func (m *deliveryMonitor) totalGapTime() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.source.gapTime
}

// keyframeInterval returns the time between the track's last two keyframes, or 0.
func (t *Track) keyframeInterval() time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	return max(0, t.gop.span)
}
