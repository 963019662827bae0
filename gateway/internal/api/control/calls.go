package control

import (
	"context"
	"net/http"

	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/calls"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
)

// Calls places and answers calls.
type Calls struct {
	Service  *calls.Service
	Contacts *calls.Contacts
	// API serves the join of a call's room, so that the response is exactly that of a join.
	API     func() http.Handler
	BaseURL string
}

// Routes returns the routes of calls.
func (h *Calls) Routes() []api.Route {
	routes := []api.Route{
		{Method: "GET", Path: "/v1/calls", Handler: h.list},
		{Method: "POST", Path: "/v1/calls", Handler: h.place, Accepts: api.JSON},
		{Method: "GET", Path: "/v1/calls/:call", Handler: respondWithCall(h.Service.Get)},
		{Method: "POST", Path: "/v1/calls/:call/accept", Handler: h.accept, Accepts: api.JSON},
		{Method: "POST", Path: "/v1/calls/:call/join", Handler: h.join},
		{Method: "POST", Path: "/v1/calls/:call/decline", Handler: respondWithCall(h.Service.Decline)},
		{Method: "POST", Path: "/v1/calls/:call/cancel", Handler: respondWithCall(h.Service.Cancel)},
		{Method: "POST", Path: "/v1/calls/:call/hangup", Handler: respondWithCall(h.Service.HangUp)},
	}
	for i := range routes {
		routes[i].Auth, routes[i].Origin = callParty, api.AnyOrigin
	}
	return routes
}

func respondWithCall(do func(ctx context.Context, id, identity string) (calls.Call, error)) api.Handler {
	return func(w http.ResponseWriter, r *api.Request) error {
		call, err := do(r.Context(), r.Param("call"), r.Caller.Identity)
		if err != nil {
			return err
		}
		return httpx.WriteJSON(w, http.StatusOK, call)
	}
}

func (h *Calls) list(w http.ResponseWriter, r *api.Request) error {
	return httpx.WriteJSON(w, http.StatusOK, httpx.Page[calls.Call]{Items: h.Service.List(r.Caller.Identity)})
}

func (h *Calls) place(w http.ResponseWriter, r *api.Request) (err error) {
	var request calls.Request
	if err := r.ReadJSON(w, &request); err != nil {
		return err
	}
	request.Idempotency, err = idempotentRequest(w, r)
	if err != nil {
		return err
	}
	request.From, request.Name = r.Caller.Identity, r.Caller.Name
	request.Authorize = func(ctx context.Context, callees []string) error { return h.Contacts.MayRing(ctx, r.Caller, callees) }
	call, err := h.Service.Place(r.Context(), request)
	if err != nil {
		return err
	}
	w.Header().Set("Location", h.BaseURL+"/v1/calls/"+call.ID)
	return httpx.WriteJSON(w, http.StatusCreated, call)
}

func (h *Calls) accept(w http.ResponseWriter, r *api.Request) error {
	var body struct {
		Direct string `json:"direct"`
	}
	if err := r.ReadJSON(w, &body); err != nil {
		return err
	}
	call, err := h.Service.Accept(r.Context(), r.Param("call"), r.Caller.Identity, body.Direct)
	if err == nil {
		h.joinRoom(w, r, call.Room)
	}
	return err
}

func (h *Calls) join(w http.ResponseWriter, r *api.Request) error {
	call, err := h.Service.Join(r.Context(), r.Param("call"), r.Caller.Identity)
	if err == nil {
		h.joinRoom(w, r, call.Room)
	}
	return err
}

// joinRoom responds with a join of the room, under the same credentials and request ID.
func (h *Calls) joinRoom(w http.ResponseWriter, r *api.Request, room string) {
	join := httpx.WithBody(httpx.WithPath(r.Request, "/v1/rooms/"+room+"/join"), nil)
	h.API().ServeHTTP(w, noderpc.WithHop(join, noderpc.Hop{RequestID: w.Header().Get("X-Request-Id")}))
}
