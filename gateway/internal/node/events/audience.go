package events

import (
	"fmt"
	"slices"

	"github.com/sluicemedia/sluice/internal/base/jsonbody"
)

// UnlistedChanged tells a Viewer the number of people who are hidden from it, as "unlisted". It is
// not part of the log, and is sent at most once in each sweepInterval.
const UnlistedChanged Type = "unlisted.changed"

// Viewer is a client that can neither publish nor moderate. The viewer sessions of others, and the
// participants who cannot publish or moderate either, are hidden from it. It learns only their number.
type Viewer struct {
	Identity, Name string
	Claimed        bool // no token proves the identity
}

func (s Session) viewer() Viewer     { return Viewer{s.Identity, s.Name, s.Claimed} }
func (p Participant) viewer() Viewer { return Viewer{p.Identity, p.Name, p.Claimed} }

// is reports whether other is the same user. The name must match too, because a guest chooses its
// identity, and an audience may share one.
func (v Viewer) is(other Viewer) bool { return v.Identity != "" && v == other }

// Sees reports whether a participant is listed for the viewer.
func (v Viewer) Sees(p Participant) bool { return p.isPublic() || v.is(p.viewer()) }

func (s Session) isPublic() bool { return s.Role == "publisher" }

func (p Participant) isPublic() bool {
	return slices.Contains(p.Grants, "publish") || slices.Contains(p.Grants, "moderate")
}

// subject is the member of the audience whom an event is about.
type subject struct {
	Viewer
	participant string // its id, if the event is about a participant
	// replacement is what other viewers receive in place of the event, or nil. It adds or
	// removes a participant whose grants have changed.
	replacement *frame
}

// subjectOf returns the subject of an event that the state does not have yet, or nil if every
// listener may receive it.
func (l *roomLog) subjectOf(e Event, data any) (*subject, error) {
	switch d := data.(type) {
	case Session:
		return d.subject(), nil
	case Layer:
		return l.state.sessions[d.Session].value.subject(), nil
	case Quality:
		session := l.state.sessions[d.Session].value
		session.Role = d.Role // a moved event may be about a session that has left
		return session.subject(), nil
	case Participant:
		return l.participantSubject(e, d)
	default:
		return nil, nil //nolint:nilnil // most events have no subject
	}
}

func (s Session) subject() *subject {
	if s.isPublic() {
		return nil
	}
	return &subject{Viewer: s.viewer()}
}

func (l *roomLog) participantSubject(e Event, p Participant) (s *subject, err error) {
	s = &subject{Viewer: p.viewer(), participant: p.Participant}
	old, known := l.state.participants[p.Participant]
	wasPublic := known && old.value.isPublic()
	switch {
	case e.Type == ParticipantChanged && known && !wasPublic && p.isPublic():
		e.Type = ParticipantJoined
	case e.Type == ParticipantChanged && wasPublic && !p.isPublic():
		e.Type = ParticipantLeft
		old.value.Cause = CauseLeft
		e.Data, err = jsonbody.Marshal(old.value)
		if err != nil {
			return nil, fmt.Errorf("events: encode a participant: %w", err)
		}
	case p.isPublic():
		return nil, nil //nolint:nilnil // see subjectOf
	default:
		return s, nil
	}
	s.replacement, err = newFrame(l.life, e)
	return s, err
}

// visible returns the frames that the listener may receive. It reuses the slice.
func (l *Listener) visible(frames []*frame) []*frame {
	if l.viewer == nil {
		return frames
	}
	for i, f := range frames {
		if s := f.subject; s != nil && !l.isOwn(s.Viewer, s.participant) {
			frames[i] = s.replacement
		}
	}
	return slices.DeleteFunc(frames, func(f *frame) bool { return f == nil })
}

func (l *Listener) isOwn(v Viewer, participant string) bool {
	return l.viewer.is(v) || participant != "" && participant == l.participant
}

// visibleState returns the state without what is hidden from the listener, and the other fields of its
// snapshot. The caller holds the log's mutex.
func (l *Listener) visibleState() (_ State, fields []byte) {
	state, fields := l.log.state, l.log.snapshotFields()
	if l.viewer == nil {
		return state.state(), fields
	}
	state.sessions = selected(state.sessions, func(s Session) bool { return s.isPublic() || l.isOwn(s.viewer(), "") })
	state.participants = selected(state.participants, func(p Participant) bool { return p.isPublic() || l.isOwn(p.viewer(), p.Participant) })
	l.recount()
	return state.state(), fmt.Appendf(fields, `,"unlisted":%d`, l.unlisted)
}

func selected[T any](all map[string]ordered[T], keep func(T) bool) map[string]ordered[T] {
	some := map[string]ordered[T]{}
	for id, item := range all {
		if keep(item.value) {
			some[id] = item
		}
	}
	return some
}

// recount updates the number that a viewer's listener knows. The caller holds the log's mutex.
func (l *Listener) recount() {
	audience := &l.log.state.audience
	l.counted = l.log.countVersion
	l.unlisted = audience.size
	if audience.people[personOf(*l.viewer, l.participant)].isUnlisted() {
		l.unlisted--
	}
}

// appendCount adds UnlistedChanged to a viewer's frames if it is due. The caller holds the log's mutex.
func (l *Listener) appendCount(frames []*frame) []*frame {
	if l.viewer == nil || l.counted == l.log.countVersion || l.log.gone || l.lastSeq > 0 {
		return frames
	}
	before := l.unlisted
	l.recount()
	if l.unlisted == before {
		return frames
	}
	f, _ := l.log.transientFrame(UnlistedChanged, map[string]int{"unlisted": l.unlisted}) // numbers always encode
	return append(frames, f)
}

// announceCount lets the listeners of viewers count again, if the audience has changed.
func (l *roomLog) announceCount() {
	if l.state.audience.changed {
		l.state.audience.changed = false
		l.countVersion++
		l.wake()
	}
}

// person groups the sessions and participants of one identity. Without one, each is a person.
type person struct {
	identity, id string
	claimed      bool
}

func personOf(v Viewer, id string) person {
	if v.Identity == "" {
		return person{id: id}
	}
	return person{identity: v.Identity, claimed: v.Claimed}
}

// entries counts the sessions and participants of a person.
type entries struct{ public, hidden int }

func (e entries) isUnlisted() bool { return e.public == 0 && e.hidden > 0 }

// audience counts the people of whom viewers see nothing, so that a join does not visit all others.
type audience struct {
	people  map[person]entries
	size    int
	changed bool // since announceCount
}

// addSession counts a session with a change of 1, and forgets it with -1.
func (a *audience) addSession(s Session, change int) {
	a.add(personOf(s.viewer(), s.Session), s.isPublic(), change)
}

// addParticipant is addSession for a participant.
func (a *audience) addParticipant(p Participant, change int) {
	a.add(personOf(p.viewer(), p.Participant), p.isPublic(), change)
}

func (a *audience) add(p person, public bool, change int) {
	if a.people == nil {
		a.people = map[person]entries{}
	}
	e := a.people[p]
	if e.isUnlisted() {
		a.size--
	}
	if public {
		e.public += change
	} else {
		e.hidden += change
	}
	if e.isUnlisted() {
		a.size++
	}
	a.people[p] = e
	a.changed = true
	if e == (entries{}) {
		delete(a.people, p)
	}
}
