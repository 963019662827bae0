package sfu

import (
	"slices"
	"time"
)

// A speaker session is a subscription whose publication the room chooses. Together, those of
// one budget carry the voices that most need to be heard.

// assignSpeakers gives the first voices to the budget's speaker sessions. A voice stays on
// its session for as long as it is among them. The room's lock must be held.
func (b *budget) assignSpeakers(voices []voice, now time.Time) {
	var freeBuffer [8]*Subscription
	var newBuffer [8]string
	free, unassigned := freeBuffer[:0], newBuffer[:0]
	for _, s := range b.members {
		if s.cfg.Speakers && s.sinks[audio].out != nil && !s.off[audio] {
			free = append(free, s)
		}
	}
	for _, v := range voices {
		if len(unassigned) == len(free) {
			break
		}
		if !b.needs(v) {
			continue
		}
		if i := slices.IndexFunc(free, func(s *Subscription) bool { return s.name == v.name }); i >= 0 {
			free = slices.Delete(free, i, i+1)
		} else {
			unassigned = append(unassigned, v.name)
		}
	}
	for i, s := range free {
		name := ""
		if i < len(unassigned) {
			name = unassigned[i]
		}
		if name != s.name {
			s.retarget(name, now)
			s.refresh(now)
		}
	}
}

// needs reports whether a speaker session should carry v: none of them excludes it, and no
// other member receives it.
func (b *budget) needs(v voice) bool {
	return !slices.ContainsFunc(b.members, func(s *Subscription) bool {
		if s.cfg.Speakers {
			return slices.Contains(s.cfg.Steering.Except, v.name)
		}
		return s.sinks[audio].track == v.track
	})
}
