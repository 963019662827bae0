package egress

import (
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
	"github.com/sluicemedia/sluice/internal/rtc/egress/adapt"
)

// Allocator chooses a viewer's video. Its methods follow the rules for Source, except
// that Ladder is called with Viewer.mu held.
type Allocator interface {
	// Ladder returns the rungs available to the viewer, as in adapt.Input. The slice
	// must not be modified afterwards.
	Ladder(now time.Time) (rungs []adapt.Rung, pinned bool)
	// Reconsider is called when the Choice of Stream.Decision has changed.
	Reconsider()
}

// Trace is called for each step of a viewer's controller, in order, with Viewer.mu
// held.
type Trace func(adapt.Input, adapt.Decision)

const (
	// wireOverhead is the size of the IPv4 and UDP headers.
	wireOverhead = 28
	// maxPadding is the maximum padding in one RTP packet (RFC 3550 section 5.1).
	maxPadding = 255
	// outage is the gap in arrivals after which a keyframe is cheaper than
	// retransmitting the lost packets.
	outage = time.Second
)

// link is the bandwidth adaptation state of a viewer. It is guarded by Viewer.mu.
type link struct {
	video      *Stream
	allocator  Allocator
	trace      Trace
	controller adapt.Controller
	share      *share      // replaces controller if the viewer is in a Budget
	log        sendLog     // log.start is the origin of the controller's clock
	input      adapt.Input // feedback since the last step
	decision   adapt.Decision
	policer    policerMeter
	videoRate  int64 // of the rung in use; 0 if there is none
	probed     int64 // bytes sent since the probe began
	rtxType    uint8 // RTX payload type of the last source, used for padding
	hasOneRung bool
}

// Adapt starts bandwidth estimation for the viewer. Call it once, on the video stream,
// before binding it. trace may be nil.
func (s *Stream) Adapt(a Allocator, trace Trace) {
	s.viewer.mu.Lock()
	defer s.viewer.mu.Unlock()
	s.viewer.link = &link{video: s, allocator: a, trace: trace, log: sendLog{start: time.Now()}}
	s.viewer.link.decision.Feedback = adapt.Reports
}

// Resume makes adaptation continue from an earlier session. Call it after Adapt and before
// binding the stream.
func (s *Stream) Resume(from adapt.Start) {
	s.viewer.mu.Lock()
	defer s.viewer.mu.Unlock()
	if l := s.viewer.link; l != nil {
		l.input.Start, l.decision.Choice, l.decision.Estimate = from, from.Choice(), from.Estimate
	}
}

// Decision returns the controller's latest decision, or the zero value without Adapt.
func (s *Stream) Decision() (d adapt.Decision) {
	s.viewer.mu.Lock()
	defer s.viewer.mu.Unlock()
	if l := s.viewer.link; l != nil {
		if l.share != nil {
			l.decision = l.share.decision()
		}
		d = l.decision
	}
	return d
}

// Forsake stops retransmissions from sources that are no longer bound, to leave a
// congested link's capacity for the next keyframe.
func (s *Stream) Forsake() {
	s.viewer.mu.Lock()
	defer s.viewer.mu.Unlock()
	for _, past := range s.past.segments {
		past.from.invalid = past.from.invalid || past.from != s.current
	}
}

// adaptedLink returns the viewer's link if s is the adapted stream, and nil otherwise.
func (s *Stream) adaptedLink() *link {
	if l := s.viewer.link; l != nil && l.video == s {
		return l
	}
	return nil
}

// usesTransportCC reports whether packets of b can carry transport-wide sequence
// numbers. That requires RTX, because an identical retransmission would repeat the
// number.
func (s *Stream) usesTransportCC(b *binding) bool {
	return s.ids[packet.ExtensionTransportCC] != 0 && s.rtx(b)
}

// assignTransportSeq gives h the next transport-wide sequence number.
func (v *Viewer) assignTransportSeq(h *header) {
	h.transportSeq, h.hasTransport = v.twcc, true
	v.twcc++
}

// sent records a packet with a transport-wide sequence number.
func (l *link) sent(h *header, size int, now time.Time) {
	l.log.sent(h.transportSeq, size, now)
	l.probed += int64(size + wireOverhead)
}

// feedback processes transport-wide feedback. resync reports that the viewer needs a
// keyframe.
func (l *link) feedback(f transportFeedback) (r linkReport, ok, resync bool) {
	t, probe, before := &l.input.Transport, l.decision.Probe, l.log.lastArrival
	known := l.log.hasBase
	r, ok = l.log.process(f, func(sent, arrived time.Duration, size uint16) {
		t.All.Add(sent, arrived, int64(size)+wireOverhead)
		if probe.From <= sent && sent < probe.To {
			t.Probe.Add(sent, arrived, int64(size)+wireOverhead)
		}
	})
	if l.policer.observe(r, float64(l.videoRate), l.log.latest) {
		l.log.losses = lossHistory{} // the excess caused that loss
	}
	t.Lost += int64(r.lost)
	t.Jitter = l.log.reordering.jitter()
	return r, ok, ok && known && r.lost >= burstLoss && l.log.lastArrival-before > outage
}

// step runs the controller. If the choice changed, it returns the Allocator to notify
// after Viewer.mu is released.
func (l *link) step(now time.Time) (notify Allocator) {
	if l == nil || !l.video.viewer.live() {
		return nil
	}
	in := &l.input
	in.Now = max(in.Now, now.Sub(l.log.start))
	in.Ladder, in.Pinned = l.allocator.Ladder(now)
	if capacity := l.log.capacity.rate(); capacity > 0 && in.Transport.All.Packets > 0 {
		in.Transport.Capacity = int64(max(capacity-l.video.viewer.audioRate(0), minPacingRate))
		in.Transport.CapacityAge = l.log.latest - l.log.capacity.at
	}
	before, changed := l.decision, false
	if l.share != nil {
		l.decision, changed = l.share.step(in, now)
	} else {
		l.decision = l.controller.Step(in)
	}
	if l.trace != nil {
		l.trace(*in, l.decision)
	}
	if before.Paused() && !l.decision.Paused() {
		l.log.losses = lossHistory{} // a full link's loss calls for no redundancy
	}
	l.videoRate, l.hasOneRung = rateInUse(in, l.decision.Choice), len(in.Ladder) == 1
	*in = adapt.Input{Now: in.Now}
	if p := l.decision.Probe; p != before.Probe && p.Rate > 0 {
		l.probed = 0
		l.video.viewer.plane.count.probes.Add(1)
		l.video.startPacing()
	}
	if changed || l.decision.Choice != before.Choice {
		return l.allocator
	}
	return nil
}

// step acts on the feedback so far, and returns the result of link.step. Viewer.mu must be held.
func (v *Viewer) step(now time.Time) (notify Allocator) {
	notify = v.link.step(now)
	v.planRedundancy(now)
	return notify
}

// rateInUse returns the rate of the rung that a choice selects, or 0 for no video.
func rateInUse(in *adapt.Input, c adapt.Choice) int64 {
	if in.Pinned {
		c = adapt.Choice{}
	}
	if at := c.Position(in.Ladder); at < len(in.Ladder) {
		return in.Ladder[at].Rate
	}
	return 0
}

// pad sends padding to bring the video up to the probe's rate. It returns false if no
// probe is running. Padding uses the RTX SSRC, so it never appears within a frame.
func (l *link) pad(out *batch, now time.Time) (active bool) {
	if l == nil || l.rtxType == 0 {
		return false
	}
	s, p, at := l.video, l.decision.Probe, now.Sub(l.log.start)
	if at >= p.To {
		return false
	}
	for due := p.Rate * (at - p.From).Microseconds() / 8e6; l.probed <= due; s.rtxNext++ {
		h := header{payloadType: l.rtxType, seq: uint16(s.rtxNext), timestamp: s.last, ssrc: s.rtxSSRC, mid: s.mid, ids: &s.ids, form: s.form}
		s.viewer.assignTransportSeq(&h)
		buf := out.reserve()
		n := h.put(buf)
		buf[0] |= 0x20
		padding := buf[n : n+maxPadding]
		clear(padding)
		padding[maxPadding-1] = maxPadding
		size := s.viewer.rtpOut.Encrypt(buf, n, padding, h.ssrc, s.rtxNext)
		out.add(s.viewer.to, size)
		l.sent(&h, size, now)
	}
	return true
}

// pacingRate returns the rate in bit/s for keyframes on a constrained link, or 0 if the
// link is not constrained.
func (l *link) pacingRate() float64 {
	if l == nil {
		return 0
	}
	return float64(l.decision.Pace)
}

// paceKeyframe paces a keyframe and the packets that follow it. Sent as one burst, it
// would overflow the link's queue.
func (l *link) paceKeyframe(key *packet.Packet, now time.Time) {
	s := l.video
	s.holdBack(key)
	wait, rate := max(0, l.decision.Clear-now.Sub(l.log.start)), s.pacingRate(now)
	s.viewer.spare.restart(rate, rate/8*(burstTime-wait).Seconds(), s.viewer.age(now))
}
