package control

import (
	"net/http"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/calls/waiting"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

// Waiting serves a room's waiting room, to those who wait and to moderators.
type Waiting struct {
	Locate *api.Locator
	Node   *node.Node
	Access *access.Authority
	Tokens *Tokens
	Lists  *waiting.Lists
}

// Routes returns the routes of the waiting room.
func (h *Waiting) Routes() []api.Route {
	const path = "/v1/rooms/:room/waiting"
	moderator := api.InRoom(auth.Moderate)
	return []api.Route{
		{Method: "POST", Path: "/v1/rooms/:room/join/wait", Location: h.locate, Auth: waiter, Handler: h.wait, Origin: api.AnyOrigin, Consistency: api.PreferCurrent},
		{Method: "GET", Path: path, Location: h.locate, Auth: moderator, Handler: h.list},
		{Method: "POST", Path: path + "/admit", Location: h.locate, Auth: moderator, Handler: h.decide(waiting.Admitted), Accepts: api.JSON, Consistency: api.PreferCurrent},
		{Method: "POST", Path: path + "/deny", Location: h.locate, Auth: moderator, Handler: h.decide(waiting.Denied), Accepts: api.JSON, Consistency: api.PreferCurrent},
	}
}

// locate serves a request on the node that has the room's list: its owner or, until it has
// one, the leader. Claiming the room would be a registry write.
func (h *Waiting) locate(w http.ResponseWriter, r *api.Request) (served bool, err error) {
	if served, err = h.Locate.RoomOwner(w, r); served || err != nil || h.Node.Owns(r.Room()) || r.Hops() > 0 {
		return served, err
	}
	if leader := h.Node.Registry.Status().Leader; leader != "" && leader != h.Node.ID {
		return h.Locate.Forward(w, r, leader)
	}
	return false, nil
}

// waiter accepts a waiting ticket.
func waiter(a *access.Authority, r *api.Request) (err error) {
	r.Caller, err = a.Waiter(r.Context(), r.Credentials, r.Room())
	return err
}

// waitingResponse tells a caller to wait. It reveals nothing about the call.
type waitingResponse struct {
	Ticket   string       `json:"ticket"`
	Wait     string       `json:"wait"`
	Expires  httpx.Time   `json:"expires"`
	Identity string       `json:"identity"`
	Name     string       `json:"name"`
	Grants   []auth.Grant `json:"grants"`
}

func (h *Tokens) writeWaiting(w http.ResponseWriter, r *api.Request, j access.Joined) error {
	return httpx.WriteJSON(w, http.StatusAccepted, waitingResponse{
		Ticket: j.WaitingTicket, Wait: r.Rebase(h.BaseURL) + "/v1/rooms/" + r.Room() + "/join/wait",
		Expires: httpx.Time(j.Expires), Identity: j.Identity, Name: j.Name, Grants: j.Grants,
	})
}

// wait lists the caller and holds the request. It responds like a join once the caller is
// admitted or the waiting room is off, and with 204 if the client has to ask again.
func (h *Waiting) wait(w http.ResponseWriter, r *api.Request) error {
	// The server notices a closed connection only after the body has been read.
	if _, err := r.ReadBody(w); err != nil {
		return err
	}
	room, p, decision := r.Room(), r.Caller, waiting.Undecided
	if h.Access.HasWaitingRoom(room) {
		var err error
		person := waiting.Person{ID: p.WaitingID(), Identity: p.Identity, Name: p.Name, Claimed: p.Claimed, Since: p.Waiting}
		person.Holder = p.Holder(room, r.Subnet())
		if decision, err = h.Lists.Wait(r.Context(), room, person, r.Subnet()); err != nil {
			return err
		}
		if err := waiter(h.Access, r); err != nil { // the ticket or the room may have changed meanwhile
			h.Lists.Decide(room, waiting.Denied, []string{person.ID})
			return err
		}
	}
	switch {
	case decision == waiting.Denied:
		return problem.New("admission-denied")
	case decision == waiting.Undecided && h.Access.HasWaitingRoom(room):
		return noContent(w, nil)
	}
	h.Lists.Decide(room, waiting.Admitted, []string{p.WaitingID()}) // if the waiting room was switched off
	joined, err := h.Access.Admit(r.Context(), r.Caller, room)
	if err != nil {
		return err
	}
	return h.Tokens.writeJoined(w, r, joined)
}

type waitingPersonView struct {
	ID       string     `json:"id"`
	Identity string     `json:"identity"`
	Name     string     `json:"name"`
	Claimed  bool       `json:"claimed"`
	Since    httpx.Time `json:"since"`
}

type waitingList struct {
	Items   []waitingPersonView `json:"items"`
	Next    *string             `json:"next"` // always null: the list is short
	Version string              `json:"version,omitempty"`
}

func writeWaitingList(w http.ResponseWriter, people []waiting.Person, version string) error {
	list := waitingList{Items: []waitingPersonView{}, Version: version}
	for _, p := range people {
		list.Items = append(list.Items, waitingPersonView{p.ID, p.Identity, p.Name, p.Claimed, httpx.Time(p.Since)})
	}
	return httpx.WriteJSON(w, http.StatusOK, list)
}

// list returns those who wait. With the version of its last response, it waits for a change.
func (h *Waiting) list(w http.ResponseWriter, r *api.Request) error {
	known := r.URL.Query().Get("version")
	people, version, err := h.Lists.Watch(r.Context(), r.Room(), known)
	if err == nil && known != "" { // the token may have been revoked meanwhile
		err = api.InRoom(auth.Moderate)(h.Access, r)
	}
	if err != nil {
		return err
	}
	return writeWaitingList(w, people, version)
}

type decisionRequest struct {
	IDs []string `json:"ids"`
	All bool     `json:"all"`
}

// decide returns a handler that admits or denies people, and responds with them.
func (h *Waiting) decide(decision waiting.Decision) api.Handler {
	return func(w http.ResponseWriter, r *api.Request) error {
		var body decisionRequest
		if err := r.ReadJSON(w, &body); err != nil {
			return err
		}
		if body.All && body.IDs != nil || !body.All && len(body.IDs) == 0 {
			return problem.InvalidField(`Send either "ids" with at least one ID from the list, or "all":true.`)
		}
		people := h.Lists.Decide(r.Room(), decision, body.IDs)
		if len(people) == 0 && !body.All {
			return problem.New("not-waiting")
		}
		return writeWaitingList(w, people, "")
	}
}
