package restream

import (
	"slices"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/transcode"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	// repairWait is how long smaller rungs are ignored in favour of the one of the source's size.
	repairWait = 6 * time.Second
	// A rung that is missing is reported after rungWait, or after refusalWait if the transcoder
	// is off or unavailable. Its status follows a new hold only after a moment.
	rungWait    = 20 * time.Second
	refusalWait = 2 * time.Second
	// mistimedAfter is the number of frames with rising timestamps that shows that a publisher
	// stamps its B-frames in decoding order.
	mistimedAfter = 60
)

// selector chooses the video layer, and holds the rungs while the source does not suit.
type selector struct {
	transcoder *transcode.Service // may be nil
	room       string
	muxed      bool

	publication, session string
	mistimed             bool          // see mistimedAfter
	release              func()        // nil without a hold
	since                time.Duration // when rungs were last not needed
}

// choose returns the best layer that the destination can take, or nil. It returns an error if
// the program has video, but no such layer is to be expected. last may be nil.
func (s *selector) choose(p *playout.Program, last *input, now time.Duration) (*sfu.Track, error) {
	if p.Publication != s.publication || p.Session != s.session {
		s.close()
		s.publication, s.session, s.mistimed, s.since = p.Publication, p.Session, false, now
	}
	source := bestLayer(p.Sources, last)
	if source == nil {
		s.since = now
		return nil, nil
	}
	if source.BFrames && last != nil && last.track == source.Track && last.count >= mistimedAfter && !last.reorders {
		s.mistimed = true
	}
	problem := s.check(source)
	if problem == nil && !s.mistimed {
		s.close()
		s.since = now
		return source.Track, nil
	}
	wait := s.hold()
	if p.Muted {
		s.since = now
	}
	switch {
	case p.HasRepair(), len(p.Rungs) > 0 && now-s.since >= repairWait:
		return bestLayer(p.Rungs, last).Track, nil
	case problem == nil:
		return source.Track, nil
	case now-s.since < wait:
		return nil, nil
	}
	return nil, problem
}

// check returns why the destination cannot take a source, or nil.
func (s *selector) check(source *playout.Layer) error {
	switch {
	case s.muxed && source.Codec != frames.H264:
		return errVideoCodec
	case !s.muxed && source.BFrames:
		return errBFrames
	}
	return nil
}

// hold asks for the rungs, and returns how long they may take.
func (s *selector) hold() time.Duration {
	if s.transcoder == nil {
		return refusalWait
	}
	if s.release == nil {
		s.release = s.transcoder.Hold(s.room, s.publication, transcode.Want{Repair: true})
	}
	if state := s.transcoder.Status(s.room, s.publication).State; state == transcode.Off || state == transcode.Unavailable {
		return refusalWait
	}
	return rungWait
}

func (s *selector) close() {
	if s.release != nil {
		s.release()
		s.release = nil
	}
}

// bestLayer returns the first active layer. A still picture is no reason to leave the last one.
func bestLayer(layers []*playout.Layer, last *input) *playout.Layer {
	if len(layers) == 0 {
		return nil
	}
	i := slices.IndexFunc(layers, func(l *playout.Layer) bool { return l.Active })
	if i < 0 && last != nil {
		i = slices.IndexFunc(layers, func(l *playout.Layer) bool { return l.Track == last.track })
	}
	return layers[max(i, 0)]
}
