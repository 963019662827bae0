package control

import (
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
)

// occupant is participant for what the room's lock covers: its events, messages and participants.
// The route needs api.MarkedOrigins.
func (h *Events) occupant(a *access.Authority, r *api.Request) error {
	if err := participant(a, r); err != nil {
		return err
	}
	return a.CheckChatLock(r.Caller, r.Room(), !r.Untrusted, func() bool { return h.isPresent(r) })
}

// isPresent reports whether the caller is a listed participant, follows the events, or has a session
// on another node.
func (h *Events) isPresent(r *api.Request) bool {
	id, _ := participantOf(r) // the handler reports a malformed key
	isListed := id != "" && h.Participants.IsListed(r.Room(), id, "")
	caller := r.Caller.Participant()
	return isListed || h.Hub.IsFollower(r.Room(), caller.Key) || h.Participants.PresentElsewhere(r.Context(), caller, r.Room())
}
