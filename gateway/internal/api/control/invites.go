package control

import (
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/room"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// Invites serves a room's invites.
type Invites struct {
	Locate   *api.Locator
	Registry *cluster.Node
	Access   *access.Authority
	Rooms    *room.Service
	BaseURL  string
}

// Routes returns the routes of invites.
func (h *Invites) Routes() []api.Route {
	const path = "/v1/rooms/:room/invites"
	moderator := api.InRoom(auth.Admin, auth.Moderate)
	return []api.Route{
		{Method: "GET", Path: path, Auth: moderator, Handler: h.list},
		{Method: "POST", Path: path, Location: h.Locate.PreferRoomOwner, Auth: moderator, Handler: h.create, Accepts: api.JSON},
		{Method: "DELETE", Path: path + "/:id", Auth: moderator, Handler: h.delete},
	}
}

type inviteRequest struct {
	Name    string       `json:"name"`
	Expires *time.Time   `json:"expires"`
	Grants  []auth.Grant `json:"grants"`
}

// inviteView has the secret and the URLs only in the response that creates the invite.
type inviteView struct {
	ID      string            `json:"id"`
	Room    string            `json:"room"`
	Name    string            `json:"name"`
	Creator string            `json:"creator"`
	Created httpx.Time        `json:"created"`
	Expires httpx.Time        `json:"expires"`
	Grants  []auth.Grant      `json:"grants"`
	Secret  string            `json:"secret,omitempty"`
	URLs    map[string]string `json:"urls,omitempty"`
}

func viewInvite(room string, i access.Invite) inviteView {
	return inviteView{ID: i.ID, Room: room, Name: i.Name, Creator: i.Creator, Created: httpx.Time(i.Created), Expires: httpx.Time(i.Expires), Grants: i.Grants}
}

func (h *Invites) create(w http.ResponseWriter, r *api.Request) error {
	var body inviteRequest
	if err := r.ReadJSON(w, &body); err != nil {
		return err
	}
	invite, secret, err := h.Access.Invites.Prepare(r.Caller, r.Room(), body.Name, body.Grants, body.Expires)
	if err != nil {
		return err
	}
	if _, registered := h.Registry.Room(r.Room()); registered {
		err = h.Access.Storage.CheckSettings(r.Caller, r.Room())
	} else {
		err = h.Access.Storage.CheckNewRoom(r.Caller, r.Room(), cluster.Request{})
	}
	if err != nil {
		return err
	}
	if err := h.registerRoom(r, invite.Grants); err != nil {
		return err
	}
	if err := h.Access.Invites.Store(r.Context(), r.Room(), invite); err != nil {
		return err
	}
	view := viewInvite(r.Room(), invite)
	view.Secret, view.URLs = secret, map[string]string{}
	for _, page := range []string{"meet", "play", "publish", "embed"} {
		// Browsers do not send the fragment to servers or in a Referer.
		view.URLs[page] = r.Present(h.BaseURL) + "/" + page + "/" + r.Room() + "#invite=" + secret
	}
	w.Header().Set("Location", h.BaseURL+"/v1/rooms/"+r.Room()+"/invites/"+invite.ID)
	return httpx.WriteJSON(w, http.StatusCreated, view)
}

// registerRoom puts the room into the registry. A room that does not exist yet is
// created if the caller could also start it by publishing or as an administrator.
func (h *Invites) registerRoom(r *api.Request, grants []auth.Grant) error {
	change := room.Change{IsMeeting: slices.Contains(grants, auth.Publish)}
	_, err := h.Rooms.Update(r.Context(), r.Room(), change, preconditions(r.Header))
	if errors.Is(err, sfu.ErrRoomNotFound) && h.Access.Authorize(r.Caller, r.Room(), auth.Admin, auth.Publish) == nil {
		_, _, err = h.Rooms.Create(r.Context(), creatorOf(r), cluster.Request{}, r.Room(), change)
	}
	if errors.Is(err, sfu.ErrRoomExists) || errors.Is(err, cluster.ErrExists) { // another request was faster
		_, err = h.Rooms.Update(r.Context(), r.Room(), room.Change{}, preconditions(r.Header))
	}
	return err
}

func (h *Invites) list(w http.ResponseWriter, r *api.Request) error {
	span, err := parseSpan(r)
	if err != nil {
		return err
	}
	return httpx.WritePageAs(w, r.Request, h.Access.Invites.List(r.Room(), span.After, span.Count),
		func(i access.Invite) string { return i.ID }, func(i access.Invite) inviteView { return viewInvite(r.Room(), i) })
}

func (h *Invites) delete(w http.ResponseWriter, r *api.Request) error {
	return noContent(w, h.Access.Invites.Delete(r.Context(), r.Room(), r.Param("id")))
}
