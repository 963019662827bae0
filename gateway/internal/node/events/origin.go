package events

import (
	"cmp"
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
	if sender == "" {
		return ""
	}
	address, person := splitSender(sender)
	return strconv.FormatUint(maphash.Comparable(originSeed, cmp.Or(address, person)), 36)
}

// updateOrigin is called after each event. One that a mere visitor cannot cause makes the room
// count on its own.
func (l *roomLog) updateOrigin(t Type, data any) {
	switch t {
	case MessageSent, ParticipantJoined, ParticipantChanged, ParticipantLeft, QualityChanged, LayerChanged, RoomEnded:
	default:
		if !isViewer(data) {
			l.origin = ""
		}
	}
}

// setViewerOrigin is called before a viewer joins. created is the result of Config.Keep.
func (l *roomLog) setViewerOrigin(created bool) {
	if created {
		l.origin = ""
	} else if l.seq == 0 {
		l.origin = viewersOrigin
	}
}

func isViewer(data any) bool {
	session, ok := data.(Session)
	return ok && session.Role == "viewer"
}
