package events

import (
	"hash/maphash"
	"strconv"
)

// viewersOrigin is the Event.Origin of all rooms that a viewer started. The address of a
// session is not known here.
const viewersOrigin = "viewers"

var originSeed = maphash.MakeSeed()

// originOf returns the Event.Origin of the rooms that a sender starts. It hides the address,
// because a sink may store it.
func originOf(sender string) string {
	if address, _ := splitSender(sender); address != "" {
		sender = address
	}
	if sender == "" {
		return ""
	}
	return strconv.FormatUint(maphash.String(originSeed, sender), 36)
}

// updateOrigin is called after each event. One that a mere visitor cannot cause makes the room
// count on its own.
func (l *roomLog) updateOrigin(t Type, data any) {
	session, isSession := data.(Session)
	switch {
	case isSession && session.Role == "viewer":
		if l.seq == 1 {
			l.origin = viewersOrigin
		}
	case t != MessageSent && t != ParticipantJoined && t != ParticipantChanged && t != ParticipantLeft && t != RoomEnded:
		l.origin = ""
	}
}
