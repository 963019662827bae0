package packager

import (
	"slices"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	// maxRungGap is how long a rung lists gaps before it shows another layer.
	maxRungGap = 10 * time.Second
	// rungOverlap is how long the rungs for a source's old size may outlast it.
	rungOverlap = 3 * time.Second
	// blankAfter is how long the last picture stands after its track has ended.
	blankAfter = 2 * time.Second
	// keyframeAfter is the age of a GOP at which a keyframe is requested. It is a little
	// above the 2 s that encoders are often set to.
	keyframeAfter = 2100 * time.Millisecond
)

// slot feeds a video rendition. Players read the list of renditions once, so a slot outlives
// tracks: it shows the layer of the program that is most like the one it was made for. The top
// slot of each codec, which all players know, shows the best layer, so that they follow a source
// that grows.
type slot struct {
	*videoOutput
	current *input        // whose frames it takes; may be nil
	target  *input        // replaces current at its next keyframe; may be nil
	session string        // the publisher of current
	wanted  string        // the publisher of target
	since   time.Duration // when target was set
	left    *sfu.Track    // of the target before; may be nil
	resumes bool          // it continues another node's rendition, and has had no frame yet
}

// matches reports whether the slot was made for a layer like l.
func (s *slot) matches(l *playout.Layer) bool {
	return l.Codec == s.rendition.Codec && l.RID == s.rendition.RID && l.Derived == s.rendition.Derived
}

func (s *slot) targets(t *sfu.Track) bool { return s.target != nil && s.target.track == t }

// choose returns the layer that the slot should show, or nil. An H264 slot takes another codec
// only if the room cannot transcode.
func (s *slot) choose(layers []*playout.Layer, rungsPending, transcodes bool) *playout.Layer {
	if same := slices.DeleteFunc(slices.Clone(layers), func(l *playout.Layer) bool { return l.Codec != s.rendition.Codec }); len(same) > 0 {
		layers = same
	} else if len(layers) == 0 || s.rendition.Codec == frames.H264 && transcodes {
		return nil
	}
	// A rung that has stalled is waited for, because its players can switch at the gaps.
	i := slices.IndexFunc(layers, func(l *playout.Layer) bool {
		awaited := l.Derived && s.idle < maxRungGap
		if s.rendition.Top {
			return l.Active || awaited && s.targets(l.Track)
		}
		return s.matches(l) && (l.Active || awaited)
	})
	switch {
	case i >= 0:
		return layers[i]
	case s.rendition.Derived && rungsPending && !s.rendition.Top && !slices.ContainsFunc(layers, s.matches):
		return nil
	}
	distance := func(l *playout.Layer) int { return max(l.Area()-s.rendition.Area, s.rendition.Area-l.Area()) }
	return slices.MinFunc(layers, func(a, b *playout.Layer) int {
		switch {
		case a.Active != b.Active && a.Active, !a.Active && !b.Active && s.targets(a.Track):
			return -1
		case a.Active != b.Active, !a.Active && s.targets(b.Track):
			return 1
		}
		return distance(a) - distance(b)
	})
}

// claim ranks the slots that show one layer. Only the first is listed for new players.
func (s *slot) claim(l *playout.Layer) (rank int) {
	for _, holds := range []bool{s.rendition.Codec == l.Codec, s.rendition.Top, s.matches(l)} {
		rank *= 2
		if holds {
			rank++
		}
	}
	return rank
}

// hasJustLeft reports whether the top slot has moved from a rung to another layer. The transcoder
// is about to end that rung, unless it is a step of the ladder.
func (s *slot) hasJustLeft(l *playout.Layer, now time.Duration) bool {
	return s.rendition.Top && l.Derived && s.left == l.Track && now-s.since < rungOverlap
}

// aim sets the target, which may be nil.
func (s *slot) aim(target *input, p *program, now time.Duration) {
	if target != s.target && s.target != nil {
		s.left = s.target.track
	}
	if target != s.target || p.Session != s.wanted {
		s.target, s.wanted, s.since = target, p.Session, now
	}
	if s.current != nil && s.current != target {
		otherProgram := s.session != p.Session
		if !p.Offered[s.current.track] || otherProgram && (p.Muted || len(p.Sources) == 0 || now-s.since >= playout.MaxSwitchWait) {
			s.current = nil
		}
	}
	hasCodec := slices.ContainsFunc(p.layers(false), func(l *playout.Layer) bool { return l.Codec == s.rendition.Codec })
	s.blank = p.Muted || target == nil && !hasCodec && s.idle >= blankAfter
}

// offer gives the slot a frame of any input. position is the start of the next part.
func (s *slot) offer(d delivery, position, now time.Duration) {
	if d.from == s.target && d.from != s.current && d.key {
		late := playout.LateRecovery
		if s.current != nil && s.idle == 0 {
			late = playout.LateSwitch
		}
		// A keyframe that comes long after the switch is not from the cache: the track is late.
		// After a handover there is no picture to repeat, so a keyframe of any age is better than black.
		if s.resumes || d.at >= position-late || now-s.since > playout.LateRecovery {
			s.current, s.session, s.resumes = s.target, s.wanted, false
			s.splice(d.at)
		}
	}
	if d.from == s.current {
		s.push(d.frame, now)
	}
}

// requestKeyframes asks for a keyframe if the slot waits for one, or its GOP is older than
// maxAge.
func (s *slot) requestKeyframes(maxAge, now time.Duration) {
	if s.target != nil && !s.blank && (s.target != s.current || s.needKey || s.Expected(now)-s.target.lastKey > maxAge) {
		s.target.requestKeyframe(now)
	}
}
