package events

import (
	"maps"

	"github.com/sluicemedia/sluice/internal/base/jsonbody"
)

// causeNodeLost is the cause of a PublicationStopped for a publication of an earlier process.
const causeNodeLost = "node-lost"

// Save returns who is in a room or may return to it, for Restore in a later process. It leaves out
// events and messages. ok is false if there is nobody.
func (h *Hub) Save(room string) (m Moved, ok bool) {
	l, _ := h.lockLog(room, false, 0)
	if l == nil {
		return m, false
	}
	defer l.unlock()
	m = Moved{Room: room, Seq: l.seq, State: l.state.state(), Absent: maps.Clone(l.absent), Members: map[string]MovedMember{}}
	m.State.Messages = nil
	m.State.Recordings = nil // the archive reports how they have ended
	m.State.Program = nil
	for id, member := range l.members {
		m.Members[id] = MovedMember{Credential: member.Credential}
	}
	return m, l.state.occupied() || len(m.Members)+len(m.Absent) > 0
}

// Restore starts a room's log from the result of Save, without events. The caller then calls Leave
// for the sessions that do not continue. Participants have some time to reconnect.
func (h *Hub) Restore(m Moved) error {
	m.Life = newLife() // so that clients get a snapshot
	if err := h.MoveIn(m); err != nil {
		return err
	}
	l, _ := h.lockLog(m.Room, true, 0) // there is no error without a limit
	defer l.unlock()
	l.restored = map[string]bool{}
	for name := range l.state.publications {
		l.restored[name] = true
	}
	return nil
}

// startRestored prepares for the start of p, if Restore has added a publication of its name. It
// reports whether p is that one, which has started already. Any other stops first.
func (l *roomLog) startRestored(p Publication) (isSame bool, err error) {
	if !l.restored[p.Publication] {
		return false, nil
	}
	earlier := l.state.publications[p.Publication].value
	if earlier.Session != p.Session {
		return false, l.putStopped(earlier)
	}
	delete(l.restored, p.Publication)
	return true, nil
}

// putStopped logs the end of a publication that the SFU does not report.
func (l *roomLog) putStopped(p Publication) error {
	if l.restored[p.Publication] {
		p.Cause = causeNodeLost
	}
	text, err := jsonbody.Marshal(p)
	if err == nil {
		_, err = l.put(PublicationStopped, p, text, 0)
	}
	return err
}
