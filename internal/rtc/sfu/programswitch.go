package sfu

import "time"

// When the program changes, a viewer switches publications at a keyframe of the new
// one. Until that keyframe arrives, the viewer keeps the audio and video of the old
// one.

const (
	// A program switch waits for a keyframe for a little over the track's keyframe
	// interval, clamped to this range. After that the viewer receives the cached GOP.
	minSwitchWait, maxSwitchWait = time.Second, 5 * time.Second
)

// programSwitch is a subscription's pending switch to another publication.
type programSwitch struct {
	to    *publication // nil if no switch is pending
	since time.Time
}

// switchMode determines how a sink starts on a new track.
type switchMode uint8

const (
	switchAsJoin     switchMode = iota // like a new viewer
	switchAtKeyframe                   // at a keyframe that has just arrived
	switchFromCache                    // at the cached keyframe, regardless of its age
	switchAfterPause                   // from the cache if the viewer may have it, or else at the next keyframe
	switchAtOnset                      // audio, at the beginning of speech if that is recent
)

// planSwitch returns how to bind the viewer to the tracks of p. If stay is true, the
// viewer keeps its current tracks for now.
func (s *Subscription) planSwitch(p *publication, to *Track, now time.Time) (mode switchMode, stay bool) {
	if !s.isReceivingOther(p, now) || !s.expectsVideo(p, to, now) {
		s.switching = programSwitch{}
		if s.isTakenOverAtKeyframe(to, now) {
			return switchAtKeyframe, false
		}
		return switchAsJoin, false
	}
	if s.switching.to != p {
		s.switching = programSwitch{p, now}
		s.sinks[video].next = nil
	}
	if to != nil && s.sinks[video].ready(to, now) {
		s.switching = programSwitch{}
		return switchAtKeyframe, false
	}
	if to == nil || !due(s.switching.since.Add(to.switchTimeout()), now, &s.room.deadlines.pending) || !to.hasKeyframe() {
		// Keep the old video for as long as it flows. Nothing else monitors it.
		due(now.Add(layerTimeout-s.sinks[video].track.idleTime(now)), now, &s.room.deadlines.pending)
		return switchAsJoin, true
	}
	s.switching = programSwitch{}
	return switchFromCache, false
}

// isTakenOverAtKeyframe reports whether to belongs to the successor of the publisher that the
// viewer receives, and has just had a keyframe. Pacing that keyframe would freeze the video.
func (s *Subscription) isTakenOverAtKeyframe(to *Track, now time.Time) bool {
	v := &s.sinks[video]
	if to == nil || !v.bound || v.track.claim == to.claim {
		return false
	}
	return v.track.claim.publication == to.claim.publication && !to.muted.Load() && to.hasFreshKeyframe(now)
}

// isReceivingOther reports whether the viewer is receiving active video from a
// publication other than p.
func (s *Subscription) isReceivingOther(p *publication, now time.Time) bool {
	v := &s.sinks[video]
	if p == nil || !v.bound || v.track.claim.publication == p {
		return false
	}
	t := v.track
	return t.claim.live() && t.isAvailable() && !t.muted.Load() && t.idleTime(now) < layerTimeout
}

// expectsVideo reports whether p is expected to send video that the viewer can decode.
// to is the video track of p, or nil if it has none yet.
func (s *Subscription) expectsVideo(p *publication, to *Track, now time.Time) bool {
	switch c := p.current; {
	case !p.live():
		return false
	case !c.live(): // it has just taken over
		return true
	case s.room.muted[p.name].Video:
		return false
	case to == nil && !s.waitingSince.IsZero(): // a transcoder is starting
		return !due(s.waitingSince.Add(transcoderStartTimeout), now, &s.room.deadlines.pending)
	case to == nil: // audio may arrive before video
		return c.cfg.Video && len(c.layers[video]) == 0 && !due(c.since.Add(minSwitchWait), now, &s.room.deadlines.pending)
	}
	_, ok := s.sinks[video].format(to.actualCodec())
	return ok
}

// switchTimeout returns how long a program switch waits for a keyframe of t.
func (t *Track) switchTimeout() time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	interval := t.gop.interval
	if interval == 0 {
		interval = defaultGOP
	}
	return min(max(interval+interval/4, minSwitchWait), maxSwitchWait)
}

// hasKeyframe reports whether the cache holds a keyframe.
func (t *Track) hasKeyframe() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.cache.packets) > 0
}
