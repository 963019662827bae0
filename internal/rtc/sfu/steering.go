package sfu

import (
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/egress"
	"github.com/sluicemedia/sluice/internal/rtc/egress/adapt"
)

// Steering is what a viewer can change about its subscription, apart from its Selection.
type Steering struct {
	Publication      string // "" follows the program
	NoAudio, NoVideo bool   // the viewer has paused this kind
	// Priority ranks the video within its budget, from 0 to adapt.MaxPriority.
	Priority int
	// Except lists the publications that a speaker session never receives.
	Except []string
}

// Cut describes a change of publication.
type Cut struct {
	// After is the RTP timestamp of the last video from earlier publications. It is valid if
	// HadVideo is set.
	After    uint32
	HadVideo bool
}

// Steering returns the subscription's current steering. A speaker session has no
// publication.
func (s *Subscription) Steering() Steering {
	s.room.mu.Lock()
	defer s.room.mu.Unlock()
	return s.steering()
}

func (s *Subscription) steering() Steering {
	st := Steering{NoAudio: s.off[audio], NoVideo: s.off[video], Priority: int(s.priority), Except: slices.Clone(s.cfg.Steering.Except)}
	if !s.cfg.Speakers {
		st.Publication = s.name
	}
	return st
}

// Steer changes the subscription without a new session. edit modifies the current steering;
// it runs with the room locked and must not block. want, if not nil, replaces the selection.
// Unlike with Select, it need not match a layer.
//
// When the publication changes, the old one stops at once, and the new one starts as for a
// new viewer. So does a kind that resumes. Steer returns ErrName, ErrOffAir, ErrNotLive or ErrClosed,
// and then changes nothing.
func (s *Subscription) Steer(edit func(*Steering), want *Selection) (cut Cut, err error) {
	r := s.room
	r.mu.Lock()
	defer r.unlockAndNotify()
	if s.ended {
		return cut, ErrClosed
	}
	to, now := s.steering(), time.Now()
	edit(&to)
	if name := to.Publication; !s.cfg.Speakers && name != s.name {
		switch {
		case !validName(name):
			return cut, ErrName
		case !s.mayPlay(name):
			return cut, ErrOffAir
		case !r.isLive(name) && !r.settings.Wait:
			return cut, ErrNotLive
		}
		s.retarget(name, now)
		if stream, ok := s.sinks[video].out.(*egress.Stream); ok {
			cut.After, cut.HadVideo = stream.LastTimestamp()
		}
	}
	s.setSteering(to)
	if want != nil {
		s.selection, s.sinks[video].next = *want, nil
	}
	s.allocation.cause = CauseSelected
	if s.cfg.Speakers {
		if to.NoAudio { // another session may take its publication
			s.retarget("", now)
		}
		r.scheduleSpeakers()
	}
	s.refresh(now)
	r.armTimer(now)
	return cut, nil
}

// setSteering stores everything but the publication. The room's lock must be held.
func (s *Subscription) setSteering(to Steering) {
	s.off = [kinds]bool{audio: to.NoAudio, video: to.NoVideo}
	s.priority, s.cfg.Steering.Except = int8(min(max(to.Priority, 0), adapt.MaxPriority)), to.Except
}

// retarget detaches the subscription and points it to another publication. The caller must
// hold the room's lock and refresh the subscription afterwards.
func (s *Subscription) retarget(name string, now time.Time) {
	r := s.room
	s.moveAudio(nil, now)
	s.sinks[video].move(nil, switchAsJoin, r.rooms, now)
	if s.allocation.stream != nil {
		s.allocation.stream.Forsake()
	}
	r.removeViewer(s)
	s.name, s.idleSince = name, time.Time{}
	r.addViewer(s)
	s.selection = Selection{MaxWidth: s.selection.MaxWidth, MaxHeight: s.selection.MaxHeight} // layers have other names there
	r.notifyFollowers()
}

// moveAudio binds the viewer's audio to t, or detaches it if t is nil. The room's lock must
// be held.
func (s *Subscription) moveAudio(t *Track, now time.Time) {
	a, mode := &s.sinks[audio], switchAsJoin
	if s.cfg.Speakers {
		mode = switchAtOnset
	}
	before := a.track
	a.move(t, mode, s.room.rooms, now)
	if s.budget == nil || a.track == before {
		return
	}
	s.budget.onAudioChanged()
	if !s.cfg.Speakers { // the budget's speaker sessions leave out what it receives
		s.room.scheduleSpeakers()
	}
}
