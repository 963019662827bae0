package control

import (
	"net/http"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/ingest"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/room"
)

// StreamKeys serves a room's stream keys.
type StreamKeys struct {
	Keys    *access.StreamKeys
	Rooms   *room.Service
	Ingest  *ingest.Service
	BaseURL string
}

// Routes returns the routes of stream keys.
func (h *StreamKeys) Routes() []api.Route {
	const path = "/v1/rooms/:room/keys"
	admin := api.InRoom(auth.Admin)
	return []api.Route{
		{Method: "GET", Path: path, Auth: admin, Handler: h.list},
		{Method: "POST", Path: path, Auth: admin, Handler: h.create, Accepts: api.JSON},
		{Method: "DELETE", Path: path + "/:id", Auth: admin, Handler: h.delete},
	}
}

// streamKeyView has the secret only in the response that creates the key.
type streamKeyView struct {
	ID       string     `json:"id"`
	Room     string     `json:"room"`
	Name     string     `json:"name"`
	Identity string     `json:"identity"`
	Creator  string     `json:"creator"`
	Created  httpx.Time `json:"created"`
	Secret   string     `json:"secret,omitempty"`
}

func viewStreamKey(room string, k access.StreamKey) streamKeyView {
	return streamKeyView{ID: k.ID, Room: room, Name: k.Name, Identity: k.Identity(), Creator: k.Creator, Created: httpx.Time(k.Created)}
}

// create ignores Idempotency-Key, because a replay would need the secret to be stored.
func (h *StreamKeys) create(w http.ResponseWriter, r *api.Request) error {
	var body struct {
		Name string `json:"name"`
	}
	if err := r.ReadJSON(w, &body); err != nil {
		return err
	}
	if err := h.Rooms.StoreGuests(r.Context(), r.Room()); err != nil {
		return err
	}
	key, secret, err := h.Keys.Create(r.Context(), r.Caller, r.Room(), body.Name)
	if err != nil {
		return err
	}
	view := viewStreamKey(r.Room(), key)
	view.Secret = secret
	w.Header().Set("Location", h.BaseURL+"/v1/rooms/"+r.Room()+"/keys/"+key.ID)
	return httpx.WriteJSON(w, http.StatusCreated, view)
}

type streamKeyPage struct {
	httpx.Page[streamKeyView]
	LastRefusal *refusalView `json:"last_refusal,omitempty"`
}

type refusalView struct {
	Time     httpx.Time `json:"time"`
	Protocol string     `json:"protocol"`
	Problem  string     `json:"problem"`
	Detail   string     `json:"detail"`
}

func (h *StreamKeys) list(w http.ResponseWriter, r *api.Request) error {
	var refusal *refusalView
	if last, ok := h.Ingest.LastRefusal(r.Room()); ok {
		refusal = &refusalView{Time: httpx.Time(last.Time), Protocol: last.Protocol, Problem: last.Problem, Detail: last.Detail}
	}
	return httpx.WritePageIn(w, r.Request, h.Keys.List(r.Room()),
		func(k access.StreamKey) string { return k.ID }, func(k access.StreamKey) streamKeyView { return viewStreamKey(r.Room(), k) },
		func(p httpx.Page[streamKeyView]) any { return streamKeyPage{p, refusal} })
}

func (h *StreamKeys) delete(w http.ResponseWriter, r *api.Request) error {
	if err := h.Rooms.StoreGuests(r.Context(), r.Room()); err != nil {
		return err
	}
	return noContent(w, h.Keys.Delete(r.Context(), r.Room(), r.Param("id")))
}
