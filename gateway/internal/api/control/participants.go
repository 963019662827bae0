package control

import (
	"encoding/json"
	"errors"
	"net/http"
	"slices"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/internal/base/fairshare"
)

// participantKeyParam is the query parameter with a participant's secret.
const participantKeyParam = "participant_key"

func (h *Events) participantRoutes() []api.Route {
	const path = "/v1/rooms/:room"
	owner := h.Locate.RoomOwner
	return []api.Route{
		{Method: "GET", Path: path + "/participants", Location: owner, Auth: h.occupant, Origin: api.MarkedOrigins, Handler: h.listParticipants},
		{Method: "PATCH", Path: path + "/me", Location: owner, Auth: participant, Origin: api.AnyOrigin, Handler: h.updateSelf, Query: participantQuery(), Accepts: api.JSON, Consistency: api.Local},
		{Method: "DELETE", Path: path + "/me", Location: owner, Auth: participant, Origin: api.AnyOrigin, Handler: h.leave, Query: participantQuery(), Consistency: api.Local},
		{Method: "DELETE", Path: path + "/participants/:participant/hand", Location: owner, Auth: api.InRoom(auth.Moderate), Handler: h.lowerHand, Consistency: api.Local},
	}
}

// participantQuery returns the query parameters of a participant's writes.
func participantQuery() []string { return []string{participantKeyParam, api.TicketParam} }

// participantOf returns the id of the participant that the caller acts as, or "" if the
// request has no participant key. The participant need not be in the room.
func participantOf(r *api.Request) (string, error) {
	query := r.URL.Query()
	if !query.Has(participantKeyParam) {
		return "", nil
	}
	return events.ParticipantID(r.Room(), r.Caller.Identity, r.Caller.Claimed, query.Get(participantKeyParam))
}

// join describes the caller as a participant, if the room's lock admits it.
func (h *Events) join(r *api.Request) (*events.Join, error) {
	id, err := participantOf(r)
	if err != nil {
		return nil, err
	}
	caller, room := r.Caller, r.Room()
	if err := h.Access.CheckLock(caller, room, func() bool { return h.isPresent(r) }); err != nil {
		return nil, err
	}
	token, err := caller.TokenRef()
	if err != nil {
		return nil, err
	}
	p := events.Participant{Participant: id, Identity: caller.Identity, Name: caller.Name, Claimed: caller.Claimed}
	for _, grant := range []auth.Grant{auth.Publish, auth.Subscribe, auth.Moderate} {
		if caller.Allows(room, grant) {
			p.Grants = append(p.Grants, string(grant))
		}
	}
	if state := r.URL.Query().Get("state"); state != "" {
		p.State = json.RawMessage(state)
	}
	return &events.Join{
		Participant: p, Credential: events.Credential{Owner: caller.Participant().Key, Token: token},
		Sender: senderOf(r), Expires: caller.Expires,
	}, nil
}

// listen opens a stream's listener. If that is a participant's and the list is full, a larger
// holder gives up a place. The caller calls done when the stream has ended.
func (h *Events) listen(r *api.Request, o events.ListenOptions) (listener *events.Listener, done func(), err error) {
	room := r.Room()
	if listener, err = h.Hub.ListenWith(room, o); o.Join == nil {
		return listener, func() {}, err
	}
	const maxAttempts = 16 // another caller may take the free place first
	for i := 0; i < maxAttempts && errors.Is(err, events.ErrTooManyParticipants) && h.freePlace(room, o.Holder); i++ {
		listener, err = h.Hub.ListenWith(room, o)
	}
	if err != nil {
		return nil, nil, err
	}
	return listener, h.Access.Roster.Hold(room, o.Join.Participant.Participant, r.Caller, o.Holder), nil
}

func (h *Events) freePlace(room string, newcomer fairshare.Holder) bool {
	var ids []string
	for _, p := range h.Hub.Participants(room) {
		ids = append(ids, p.Participant)
	}
	if len(ids) < events.MaxParticipants { // the caller has reached a limit of its own
		return false
	}
	id := h.Access.Roster.Displaced(room, ids, newcomer)
	_, _ = h.Hub.Remove(room, id, events.CauseTimeout) // if it has just left, its place is free too
	return id != ""
}

func (h *Events) listParticipants(w http.ResponseWriter, r *api.Request) error {
	list := h.Hub.Participants(r.Room())
	if viewer := viewerOf(r); viewer != nil {
		list = slices.DeleteFunc(list, func(p events.Participant) bool { return !viewer.Sees(p) })
	}
	return httpx.WritePage(w, r.Request, list, func(p events.Participant) string { return p.Participant })
}

func (h *Events) updateSelf(w http.ResponseWriter, r *api.Request) error {
	var body struct {
		State json.RawMessage `json:"state"`
	}
	if err := r.ReadJSON(w, &body); err != nil {
		return err
	}
	p, err := h.setState(r, body.State)
	if err != nil {
		return err
	}
	return httpx.WriteJSON(w, http.StatusOK, p)
}

func (h *Events) setState(r *api.Request, patch json.RawMessage) (events.Participant, error) {
	id, err := participantOf(r)
	if err != nil {
		return events.Participant{}, err
	}
	p, err := h.Hub.SetState(r.Room(), id, patch, senderOf(r))
	if errors.Is(err, events.ErrNoParticipant) {
		err = events.ErrNotParticipant
	}
	return p, err
}

func (h *Events) leave(w http.ResponseWriter, r *api.Request) error {
	id, err := participantOf(r)
	if err != nil {
		return err
	}
	if _, err := h.Hub.Remove(r.Room(), id, events.CauseLeft); err != nil {
		return events.ErrNotParticipant
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

func (h *Events) lowerHand(w http.ResponseWriter, r *api.Request) error {
	if _, err := h.Hub.SetState(r.Room(), r.Param("participant"), json.RawMessage(`{"hand":null}`), ""); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}
