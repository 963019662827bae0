package events

import (
	"maps"
	"time"
)

// absenceGrace is how long a participant may stay away from a locked room, to reload its page or
// to find a network.
const absenceGrace = 2 * time.Minute

// Absence is a participant that has dropped out of a room since the room was locked.
type Absence struct {
	Credential
	Until time.Time `json:"until"`
}

// absences holds the absences of a log by Credential.Owner. The log's mutex guards it.
type absences map[string]Absence

// noteAbsence lets a participant that is leaving return, unless somebody has removed it.
func (l *roomLog) noteAbsence(c Credential, cause string) {
	wasRemoved := cause != CauseLeft && cause != CauseTimeout
	switch {
	case wasRemoved:
		delete(l.absent, c.Owner)
	case l.state.settings.Locked && c.Owner != "" && len(l.absent) < MaxParticipants:
		l.absent[c.Owner] = Absence{c, time.Now().Add(absenceGrace)}
	}
}

func (all absences) sweep(now time.Time) {
	maps.DeleteFunc(all, func(_ string, a Absence) bool { return !now.Before(a.Until) })
}

// Absent returns the credential of a user who may return to a locked room.
func (h *Hub) Absent(room, owner string) (_ Credential, mayReturn bool) {
	l, _ := h.lockLog(room, false, 0)
	if l == nil {
		return Credential{}, false
	}
	defer l.unlock()
	a := l.absent[owner]
	return a.Credential, !l.endReason && time.Now().Before(a.Until)
}
