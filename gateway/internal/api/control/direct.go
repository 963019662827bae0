package control

import (
	"net/http"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/calls/direct"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/room"
)

// Direct serves the state of a room's direct call, and takes the reports of its peers.
type Direct struct {
	Locate *api.Locator
	Rooms  *room.Service
	Hub    *events.Hub
	Calls  *direct.Service
}

// Routes returns the routes of direct calls.
func (h *Direct) Routes() []api.Route {
	const path = "/v1/rooms/:room/direct"
	owner := h.Locate.RoomOwner
	return []api.Route{
		{Method: "GET", Path: path, Location: owner, Auth: api.InRoom(auth.Moderate, auth.Admin), Handler: h.get},
		{Method: "POST", Path: path + "/reports", Location: owner, Auth: participant, Origin: api.AnyOrigin, Handler: h.report, Query: participantQuery(), Accepts: api.JSON, Consistency: api.Local},
	}
}

func (h *Direct) get(w http.ResponseWriter, r *api.Request) error {
	if _, err := h.Rooms.Find(r.Room()); err != nil {
		return err
	}
	return httpx.WriteJSON(w, http.StatusOK, h.Calls.Status(r.Room()))
}

func (h *Direct) report(w http.ResponseWriter, r *api.Request) error {
	var report direct.Report
	if err := r.ReadJSON(w, &report); err != nil {
		return err
	}
	id, err := participantOf(r)
	if err != nil {
		return err
	}
	caller, name := r.Caller, r.Room()
	if !h.Hub.HasParticipant(name, id, "") {
		return events.ErrNotParticipant
	}
	from := direct.Sender{Participant: id, Person: caller.Participant(), Publish: caller.Allows(name, auth.Publish), Subscribe: caller.Allows(name, auth.Subscribe)}
	if err := h.Calls.Report(name, from, report); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}
