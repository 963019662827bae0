package control

import (
	"encoding/json"
	"math"
	"net/http"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/transcode"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/room"
	"github.com/sluicemedia/sluice/gateway/internal/room/sessioninfo"
	"github.com/sluicemedia/sluice/internal/base/jsonbody"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// Publications serves a room's publications.
type Publications struct {
	Locate     *api.Locator
	Rooms      *room.Service
	Storage    *access.Storage
	Muter      *room.Muter
	SFU        *sfu.Rooms
	Transcoder *transcode.Service // nil reports every publication as off
}

// Routes returns the routes of publications.
func (h *Publications) Routes() []api.Route {
	const path = "/v1/rooms/:room/publications"
	owner := h.Locate.RoomOwner
	return []api.Route{
		{Method: "GET", Path: path, Location: owner, Auth: api.InRoom(auth.Admin), Handler: h.list},
		{Method: "GET", Path: path + "/:publication", Location: owner, Auth: api.InRoom(auth.Admin), Handler: h.get},
		{Method: "PATCH", Path: path + "/:publication", Location: owner, Auth: api.InRoom(auth.Moderate), Handler: h.update, Consistency: api.PreferCurrent},
	}
}

type publicationView struct {
	Name      string              `json:"name"`
	Session   string              `json:"session"`
	Identity  string              `json:"identity,omitempty"`
	Live      bool                `json:"live"`
	Program   bool                `json:"program"` // sent to viewers that name no publication
	Standby   bool                `json:"standby"` // paused, because its receivers get it directly
	Muted     mutedView           `json:"muted"`
	Tracks    []sessioninfo.Track `json:"tracks"`
	Transcode transcodeView       `json:"transcode"`
	Since     httpx.Time          `json:"since"`
}

type mutedView struct {
	Audio bool `json:"audio"`
	Video bool `json:"video"`
}

type transcodeView struct {
	State  transcode.State   `json:"state"`
	Reason *transcode.Reason `json:"reason"`
	Detail string            `json:"detail,omitempty"`
	Node   string            `json:"node,omitempty"`
}

func (h *Publications) viewTranscode(roomName, publication string) transcodeView {
	if h.Transcoder == nil {
		return transcodeView{State: transcode.Off}
	}
	s := h.Transcoder.Status(roomName, publication)
	v := transcodeView{State: s.State, Detail: s.Detail, Node: s.Node}
	if s.Reason != "" {
		v.Reason = &s.Reason
	}
	return v
}

func (h *Publications) view(pub sfu.PublicationInfo, in sfu.RoomInfo) publicationView {
	return publicationView{
		Name: pub.Name, Session: pub.Session, Identity: pub.Identity, Live: pub.Live, Standby: pub.Standby, Program: in.Program == pub.Name,
		Muted: mutedView(pub.Muted), Tracks: sessioninfo.Tracks(pub), Since: httpx.Time(pub.Since),
		Transcode: h.viewTranscode(in.Name, pub.Name),
	}
}

func (h *Publications) list(w http.ResponseWriter, r *api.Request) error {
	info, err := h.SFU.Info(r.Room())
	if err != nil {
		return err
	}
	return httpx.WritePageAs(w, r.Request, info.Publications, func(pub sfu.PublicationInfo) string { return pub.Name },
		func(pub sfu.PublicationInfo) publicationView { return h.view(pub, info) })
}

func (h *Publications) get(w http.ResponseWriter, r *api.Request) error {
	pub, info, err := room.FindPublication(h.SFU, r.Room(), r.Param("publication"))
	if err != nil {
		return err
	}
	return httpx.WriteJSON(w, http.StatusOK, h.view(pub, info))
}

// publicationRequest is the body of a PATCH.
type publicationRequest struct {
	Muted   jsonbody.Field[mutedChange] `json:"muted"`
	Program jsonbody.Field[bool]        `json:"program"`
	publicationReadOnly
	// Transcode is read-only. It is accepted only in a copy, where it may be outdated.
	Transcode jsonbody.Field[map[string]json.RawMessage] `json:"transcode"`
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
	if body.Transcode.Set && !body.Since.Set {
		return problem.InvalidField("The field `transcode` is read-only. Set `transcode` on the room instead.")
	}
	if err := body.reconcile(h.view(pub, info)); err != nil {
		return err
	}
	// The program comes first, because its registry write is more likely to fail.
	if body.Program.Set {
		if r.Stale != nil {
			return r.Stale
		}
		if body.Program.Value {
			if err := checkRegistering(r, h.Rooms, h.Storage, false); err != nil {
				return err
			}
		}
		if err := h.Rooms.SetProgram(r.Context(), r.Room(), pub.Name, body.Program.Value, preconditions(r.Header)); err != nil {
			return err
		}
	}
	if body.Muted.Set {
		if err := h.Muter.Mute(r.Context(), r.Room(), pub, body.applyMute); err != nil {
			return err
		}
		if err := h.Muter.Save(r.Context(), r.Room(), r.Stale); err != nil {
			return err
		}
	}
	return h.get(w, r)
}
