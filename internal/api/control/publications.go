package control

import (
	"math"
	"net/http"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/internal/api"
	"github.com/sluicemedia/sluice/internal/httpx"
	"github.com/sluicemedia/sluice/internal/jsonbody"
	"github.com/sluicemedia/sluice/internal/problem"
	"github.com/sluicemedia/sluice/internal/room"
	"github.com/sluicemedia/sluice/internal/sessioninfo"
	"github.com/sluicemedia/sluice/sfu"
)

// Publications serves a room's publications.
type Publications struct {
	Locate *api.Locator
	Rooms  *room.Service
	Muter  *room.Muter
	SFU    *sfu.Rooms
}

// Routes returns the routes of publications.
func (h *Publications) Routes() []api.Route {
	const path = "/v1/rooms/:room/publications"
	owner := h.Locate.RoomOwner
	return []api.Route{
		{Method: "GET", Path: path, Location: owner, Auth: api.InRoom(auth.Admin), Handler: h.list},
		{Method: "GET", Path: path + "/:publication", Location: owner, Auth: api.InRoom(auth.Admin), Handler: h.get},
		{Method: "PATCH", Path: path + "/:publication", Location: owner, Auth: api.InRoom(auth.Moderate), Handler: h.update},
	}
}

type publicationView struct {
	Name     string              `json:"name"`
	Session  string              `json:"session"`
	Identity string              `json:"identity,omitempty"`
	Live     bool                `json:"live"`
	Program  bool                `json:"program"` // sent to viewers that name no publication
	Muted    mutedView           `json:"muted"`
	Tracks   []sessioninfo.Track `json:"tracks"`
	Since    httpx.Time          `json:"since"`
}

type mutedView struct {
	Audio bool `json:"audio"`
	Video bool `json:"video"`
}

func viewPublication(pub sfu.PublicationInfo, in sfu.RoomInfo) publicationView {
	return publicationView{
		Name: pub.Name, Session: pub.Session, Identity: pub.Identity, Live: pub.Live, Program: in.Program == pub.Name,
		Muted: mutedView(pub.Muted), Tracks: sessioninfo.Tracks(pub), Since: httpx.Time(pub.Since),
	}
}

func (h *Publications) list(w http.ResponseWriter, r *api.Request) error {
	info, err := h.SFU.Info(r.Room())
	if err != nil {
		return err
	}
	return httpx.WritePageAs(w, r.Request, info.Publications, func(pub sfu.PublicationInfo) string { return pub.Name },
		func(pub sfu.PublicationInfo) publicationView { return viewPublication(pub, info) })
}

func (h *Publications) get(w http.ResponseWriter, r *api.Request) error {
	pub, info, err := room.FindPublication(h.SFU, r.Room(), r.Param("publication"))
	if err != nil {
		return err
	}
	return httpx.WriteJSON(w, http.StatusOK, viewPublication(pub, info))
}

// publicationRequest is the body of a PATCH.
type publicationRequest struct {
	Muted   jsonbody.Field[mutedChange] `json:"muted"`
	Program jsonbody.Field[bool]        `json:"program"`
	publicationReadOnly
}

type mutedChange struct {
	Audio jsonbody.Field[bool] `json:"audio"`
	Video jsonbody.Field[bool] `json:"video"`
}

// applyMute returns m after the change. Null unmutes both tracks.
func (c *publicationRequest) applyMute(m sfu.Muted) sfu.Muted {
	if c.Muted.Null {
		return sfu.Muted{}
	}
	c.Muted.Value.Audio.Apply(&m.Audio)
	c.Muted.Value.Video.Apply(&m.Video)
	return m
}

// update mutes a publication, or selects it as the room's program.
func (h *Publications) update(w http.ResponseWriter, r *api.Request) error {
	var body publicationRequest
	if err := r.ReadJSON(w, &body); err != nil {
		return err
	}
	pub, info, err := room.FindPublication(h.SFU, r.Room(), r.Param("publication"))
	if err != nil {
		return err
	}
	if preconditions(r.Header).Check(math.MaxUint64) != nil { // a revision that no room has
		return problem.Newf("room-changed", "Publications have no ETag: leave If-Match and If-None-Match out.")
	}
	if err := body.reconcile(viewPublication(pub, info)); err != nil {
		return err
	}
	// The program comes first, because its registry write is more likely to fail.
	if body.Program.Set {
		if err := h.Rooms.SetProgram(r.Context(), r.Room(), pub.Name, body.Program.Value, preconditions(r.Header)); err != nil {
			return err
		}
	}
	if body.Muted.Set {
		if err := h.Muter.Mute(r.Context(), r.Room(), pub, body.applyMute); err != nil {
			return err
		}
	}
	return h.get(w, r)
}
