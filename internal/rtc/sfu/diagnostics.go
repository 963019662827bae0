package sfu

import (
	"bytes"
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/media/bitstream"
	"github.com/sluicemedia/sluice/internal/media/packet"
)

// Trouble is a diagnosed media problem. The values are the cause codes of the API; ""
// means no problem.
type Trouble string

// Problems of a claim or a subscription.
const (
	NoRTP          Trouble = "no-rtp"
	Silent         Trouble = "publisher-silent"
	Gaps           Trouble = "publisher-gaps"
	TooSlow        Trouble = "publisher-slow"
	Lossy          Trouble = "publisher-loss"
	SlowTranscoder Trouble = "node-overloaded"
	NoVideo        Trouble = "no-video"
	NoKeyframe     Trouble = "no-keyframe"
	BFrames        Trouble = "b-frames"
	HiddenFrames   Trouble = "hidden-frames"
	ProfileDiffers Trouble = "profile-differs"
	NotLive        Trouble = "not-live"
	CodecRefused   Trouble = "codec-refused"
	PoorLink       Trouble = "poor-link"
	PathMTU        Trouble = "path-mtu"
	MutedMedia     Trouble = "muted"
)

func (t Trouble) concernsDelivery() bool {
	return t == Lossy || t == Gaps || t == TooSlow || t == SlowTranscoder
}

const (
	// silenceTimeout is how long a publisher may send nothing, initially or later,
	// before it is diagnosed.
	silenceTimeout = 3500 * time.Millisecond
	// firstVideoTimeout is how long a publisher may send only audio, and
	// videoStallTimeout how long its video may stop. Switching cameras causes a short
	// stall.
	firstVideoTimeout = 4 * time.Second
	videoStallTimeout = 10 * time.Second
	// firstKeyframeTimeout is how long video may flow without a first keyframe, and
	// keyframeTimeout without a later one. The latter exceeds maxCacheAge, so new
	// viewers have no keyframe to start from.
	firstKeyframeTimeout = slowResponseTime + 200*time.Millisecond
	keyframeTimeout      = maxCacheAge + 3*time.Second
	// activeWindow is how long after its last packet a track still counts as sending.
	activeWindow = 3 * time.Second
	// recurrenceWindow is how long reordered or hidden frames are remembered, and
	// recurrenceThreshold is how many trigger a diagnosis.
	recurrenceWindow    = 10 * time.Second
	recurrenceThreshold = 2
	// idleTimeout is how long a publication may be offline before its viewers are
	// diagnosed with NotLive.
	idleTimeout = 2 * time.Second
	// firstReportTimeout is how long a track may send without a sender report. RTCP's usual
	// interval is 5 s.
	firstReportTimeout = 20 * time.Second
)

// diagnostics holds observations about a track's media. The read goroutine writes it.
type diagnostics struct {
	keyframe        atomic.Int64 // arrival of the last keyframe in Unix nanoseconds; 0 if none
	reordered       recurrence   // frames that are displayed before one sent earlier
	hidden          recurrence   // AV1 pictures that end with a frame that is not shown
	profileMismatch atomic.Bool  // the H264 profile is uncommon and was not announced

	sps []byte // the last SPS parsed; read goroutine only
}

// loadTime converts n from Unix nanoseconds to a time. It returns the zero time for 0.
func loadTime(n *atomic.Int64) time.Time {
	if v := n.Load(); v != 0 {
		return time.Unix(0, v)
	}
	return time.Time{}
}

// recurrence counts events that occur within recurrenceWindow of each other. A single
// event may be the result of packet loss.
type recurrence struct{ last, count atomic.Int64 }

func (r *recurrence) record(now time.Time) {
	if now.Sub(loadTime(&r.last)) >= recurrenceWindow {
		r.count.Store(0)
	}
	r.last.Store(now.UnixNano())
	r.count.Add(1)
}

func (r *recurrence) active(now time.Time) bool {
	return r.count.Load() >= recurrenceThreshold && now.Sub(loadTime(&r.last)) < recurrenceWindow
}

// readParameterSets processes the parameter sets of a packet or of the SDP.
func (t *Track) readParameterSets(sets *bitstream.NALs) {
	if t.codec == bitstream.H265 {
		t.h265Order.Parameters(sets)
	}
	sps := sets.SPS
	if t.codec != bitstream.H264 || sps == nil || bytes.Equal(sps, t.diagnostics.sps) {
		return
	}
	t.diagnostics.sps = sps
	t.color.inSPS = bitstream.SPSColor(t.codec, sps)
	t.order.setSPS(sps)
	t.recordProfile(sps)
	t.diagnostics.profileMismatch.Store(t.order.known && hasUnannouncedProfile(&t.order.sps, announcedH264Profile(t.cfg.Codec.SDPFmtpLine)))
}

// checkFrameOrder detects frame structures that players cannot handle. It runs on the
// read goroutine.
func (t *Track) checkFrameOrder(p *packet.Packet, c *bitstream.Content) {
	if p.Seq <= t.newest {
		return // a late packet says nothing about the order
	}
	t.readParameterSets(&c.NALs)
	if !t.hasPredecessor(p) {
		t.h265Order.Lost()
	}
	switch {
	case t.codec == bitstream.H264 && t.order.observe(p.Payload, p.Timestamp),
		t.codec == bitstream.H265 && t.h265Order.Reordered(p.Payload):
		t.diagnostics.reordered.record(p.Arrived)
	}
}

// idleTime returns the time since media last arrived.
func (t *Track) idleTime(now time.Time) time.Duration {
	return time.Duration(t.rooms().sinceEpoch(now) - t.lastMedia.Load())
}

// startsReordering reports whether the track has B-frames and is not yet marked.
func (t *Track) startsReordering() bool {
	return t.diagnostics.reordered.count.Load() >= recurrenceThreshold && !t.reorders.Load()
}

// withheld reports whether viewers may not receive the track, because they would display
// its B-frames in the wrong order. H265 is never withheld, because players such as
// GStreamer reorder its frames.
func (t *Track) withheld() bool { return t.reorders.Load() && t.codec != bitstream.H265 }

// setReorders records whether the track has B-frames, and moves its viewers.
func (t *Track) setReorders(reorders bool) {
	r := t.claim.room
	r.mu.Lock()
	defer r.unlockAndNotifyAsync()
	if t.reorders.Load() == reorders || t.claim.is(claimEnded) {
		return
	}
	t.reorders.Store(reorders)
	t.claim.setLayers(video, t.claim.layers[video])
	t.claim.log.Info("video with B-frames", "withheld", t.withheld())
	r.refresh(time.Now())
}

// restoreIfInOrder resumes forwarding a track that no longer has B-frames.
func (t *Track) restoreIfInOrder(now time.Time) {
	if t.reorders.Load() && !t.hasBFrames(now) {
		t.diagnostics.reordered.count.Store(0)
		t.setReorders(false)
	}
}

// hasBFrames reports whether this node or the upstream one has seen B-frames lately.
func (t *Track) hasBFrames(now time.Time) bool {
	return t.remoteReorders.Load() || t.diagnostics.reordered.active(now)
}

// diagnose returns the problem of an active video track, or "" if there is none.
func (t *Track) diagnose(now time.Time) Trouble {
	switch {
	case t.lacksKeyframe(now):
		return NoKeyframe
	case t.hasBFrames(now):
		return BFrames
	case t.diagnostics.hidden.active(now):
		return HiddenFrames
	}
	return ""
}

// lacksKeyframe reports whether new viewers cannot start decoding the track. A
// publisher that sends keyframes only on request is healthy. If it is not known to
// respond, lacksKeyframe sends a request early enough to find out before the timeout.
func (t *Track) lacksKeyframe(now time.Time) bool {
	if t.codec == bitstream.Other || t.idleTime(now) > activeWindow {
		return false
	}
	last, timeout := t.lastKeyframe()
	if now.Sub(last) < timeout-slowResponseTime {
		return false
	}
	requested, responsive, supported := t.recv.requestState()
	if supported && requested.IsZero() {
		if !responsive {
			t.RequestKeyframe()
		}
		return false
	}
	return now.Sub(last) >= timeout && (!supported || now.Sub(requested) >= slowResponseTime)
}

// lastKeyframe returns when the last keyframe arrived, or when the track was added if
// none has, and the timeout for the next keyframe.
func (t *Track) lastKeyframe() (at time.Time, timeout time.Duration) {
	at = loadTime(&t.diagnostics.keyframe)
	if at.IsZero() {
		return t.added, firstKeyframeTimeout
	}
	return at, keyframeTimeout
}

// KeyframeOverdue reports whether the track has gone without a keyframe for so long that
// none may come. It takes no lock.
func (t *Track) KeyframeOverdue(now time.Time) bool {
	last, timeout := t.lastKeyframe()
	return now.Sub(last) >= timeout
}

// Diagnose returns the problem with the publisher's media, or "" if there is none.
func (c *Claim) Diagnose(now time.Time) Trouble {
	connected := loadTime(&c.connected)
	if connected.IsZero() || c.is(claimEnded) || c.isSilenceAllowed(now) {
		return ""
	}
	c.sampleDelivery(now)
	lastMedia := c.lastMediaTime()
	switch {
	case lastMedia.IsZero() && now.Sub(connected) < silenceTimeout:
		return ""
	case lastMedia.IsZero():
		return NoRTP
	case now.Sub(lastMedia) >= silenceTimeout:
		return Silent
	}
	c.warnOfMissingReports(now)
	c.room.mu.Lock()
	all := c.layers[video] // copy-on-write
	c.room.mu.Unlock()
	layers, _ := splitDerived(all)
	if c.muted() {
		return MutedMedia
	}
	sending, timeout := false, firstVideoTimeout
	for _, t := range all {
		sending, timeout = sending || t.provesPublisher() && t.idleTime(now) < videoStallTimeout, videoStallTimeout
	}
	if !sending && c.cfg.Video && now.Sub(connected) >= timeout {
		return NoVideo
	}
	lossy := c.lossMonitor.check(now, layers)
	if lossy == PathMTU { // this also explains any other symptom
		return lossy
	}
	for _, t := range all {
		t.restoreIfInOrder(now)
	}
	// These come first, because they may explain missing keyframes, and B-frames may have been repaired.
	if trouble := cmp.Or(lossy, c.deliveryTrouble(now)); trouble != "" {
		return trouble
	}
	for _, t := range layers {
		if trouble := t.diagnose(now); trouble != "" {
			return trouble
		}
	}
	if slices.ContainsFunc(layers, func(t *Track) bool { return t.diagnostics.profileMismatch.Load() }) {
		return ProfileDiffers
	}
	return ""
}

// warnOfMissingReports logs once that a publisher's audio and video both lack sender reports. That
// is no Trouble, because they are in sync if their encoders are equally fast.
func (c *Claim) warnOfMissingReports(now time.Time) {
	var lacksReport [kinds]bool
	for _, t := range *c.running.Load() {
		if !t.cfg.Derived && now.Sub(t.added) >= firstReportTimeout && t.idleTime(now) < activeWindow && !t.time.wasReported() {
			lacksReport[t.kind] = true
		}
	}
	if lacksReport[audio] && lacksReport[video] && !c.warnedOfReports.Swap(true) {
		c.log.Warn("a publisher sends no usable RTCP sender reports, so any delay of its video encoder puts the video behind the audio",
			"do", "turn off the encoder's look-ahead and B-frames")
	}
}

// muted reports whether all of the publisher's tracks are muted.
func (c *Claim) muted() bool {
	all := *c.running.Load()
	return len(all) > 0 && !slices.ContainsFunc(all, func(t *Track) bool { return !t.muted.Load() })
}

// Diagnose returns the reason why the viewer is not receiving the media that it
// requested, or "" if there is none.
func (s *Subscription) Diagnose(now time.Time) Trouble {
	c, watched, trouble := s.diagnoseViewer(now)
	if c == nil || trouble != "" {
		return trouble
	}
	trouble = c.Diagnose(now)
	if isWithheld := watched.out != nil && watched.track == nil; isWithheld && (trouble == PoorLink || trouble.concernsDelivery() && trouble != SlowTranscoder) {
		return BFrames // the viewer would have no picture even on a good link
	}
	switch trouble {
	case PoorLink, PathMTU: // uplink problems, which matter only if retransmission does not hide them
		return c.deliveryTrouble(now)
	case ProfileDiffers: // whether it matters depends on the viewer's offer
		return ""
	case NoRTP: // a new publisher has just taken over
		return Silent
	case NoVideo:
		if watched.out == nil {
			return ""
		}
	case NoKeyframe, BFrames, HiddenFrames: // may concern another layer
		switch {
		case watched.out == nil:
			return ""
		case watched.track != nil: // nil if the track is withheld
			return watched.track.diagnose(now)
		}
	default: // the problem applies to the viewer unchanged
	}
	return trouble
}

// Video returns the codec of the video that the viewer receives, with the profile that is
// really sent, and the time of its last keyframe. Both are zero without video.
func (s *Subscription) Video() (codec webrtc.RTPCodecCapability, keyframe time.Time) {
	s.room.mu.Lock()
	defer s.room.mu.Unlock()
	if to := &s.sinks[video]; to.bound {
		return to.track.actualCodec(), loadTime(&to.track.diagnostics.keyframe)
	}
	return codec, keyframe
}

// diagnoseViewer returns a problem on the viewer's side. If there is none, it returns
// the claim that feeds the viewer and the viewer's video sink.
func (s *Subscription) diagnoseViewer(now time.Time) (c *Claim, watched sink, trouble Trouble) {
	s.room.mu.Lock()
	defer s.room.mu.Unlock()
	if !s.started || s.ended || s.cfg.Speakers || s.off[audio] && s.off[video] {
		return nil, sink{}, ""
	}
	p := s.room.publications[s.target()]
	if p == nil || !p.live() {
		if now.Sub(s.idleSince) >= idleTimeout {
			trouble = NotLive
		}
		return nil, sink{}, trouble
	}
	if to := &s.sinks[video]; to.out != nil && to.track != nil && to.track.muted.Load() {
		return nil, sink{}, MutedMedia
	}
	if !s.waitingSince.IsZero() {
		trouble = s.diagnoseWait(p.current, now)
		if trouble == BFrames {
			return p.current, sink{out: s.sinks[video].out}, "" // the claim knows when they end
		}
		return nil, sink{}, trouble
	}
	if s.allocation.layer.Paused {
		return nil, sink{}, PoorLink
	}
	for _, k := range []kind{video, audio} {
		if to := &s.sinks[k]; to.out != nil && to.track != nil && !to.bound && !to.held {
			return nil, sink{}, CodecRefused
		}
	}
	if s.off[video] {
		return p.current, sink{}, ""
	}
	return p.current, s.sinks[video], ""
}
