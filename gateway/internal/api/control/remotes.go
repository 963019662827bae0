package control

import (
	"net/http"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/remote"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/room"
	"github.com/sluicemedia/sluice/internal/base/jsonbody"
)

// Remotes serves a room's sources or its destinations.
type Remotes struct {
	Kind    remote.Kind
	Locate  *api.Locator
	Service *remote.Service
	Access  *access.Authority
	Rooms   *room.Service
}

// Routes returns the routes of the kind.
func (h *Remotes) Routes() []api.Route {
	list := "/v1/rooms/:room/" + string(h.Kind) + "s"
	item, owner, admin := list+"/:"+h.param(), h.Locate.PreferRoomOwner, api.InRoom(auth.Admin)
	var query []string
	if h.Kind == remote.Source {
		query = []string{"verify"}
	}
	return []api.Route{
		{Method: "GET", Path: list, Location: owner, Auth: admin, Handler: h.list},
		{Method: "GET", Path: item, Location: owner, Auth: admin, Handler: h.get},
		{Method: "PUT", Path: item, Location: owner, Auth: admin, Handler: h.put, Query: query},
		{Method: "PATCH", Path: item, Location: owner, Auth: admin, Handler: h.patch, Query: query},
		{Method: "DELETE", Path: item, Location: owner, Auth: admin, Handler: h.delete},
	}
}

func (h *Remotes) param() string {
	if h.Kind == remote.Source {
		return "publication"
	}
	return "name"
}

func (h *Remotes) id(r *api.Request) remote.ID {
	return remote.ID{Kind: h.Kind, Room: r.Room(), Name: r.Param(h.param())}
}

type remoteRequest struct {
	URL         jsonbody.Field[string] `json:"url"`
	Secret      jsonbody.Field[string] `json:"secret"`
	Fingerprint jsonbody.Field[string] `json:"fingerprint"`
}

type sourceRequest struct {
	remoteRequest
	OnDemand jsonbody.Field[bool] `json:"on_demand"`
}

type destinationRequest struct {
	remoteRequest
	Publication jsonbody.Field[string] `json:"publication"`
	Enabled     jsonbody.Field[bool]   `json:"enabled"`
}

type remoteView struct {
	Name        string  `json:"name"`
	Publication *string `json:"publication"`
	Target      string  `json:"target"`
	OnDemand    *bool   `json:"on_demand,omitempty"`
	Enabled     *bool   `json:"enabled,omitempty"`
	Sealed      bool    `json:"sealed"`
	Creator     string  `json:"creator"`
	State       string  `json:"state"`
	Cause       *string `json:"cause"`
	Detail      *string `json:"detail"`
	Warning     *string `json:"warning"`
	Node        *string `json:"node"`

	Fingerprint     string `json:"fingerprint,omitempty"`
	SeenFingerprint string `json:"seen_fingerprint,omitempty"`
}

func viewRemote(i remote.Info) remoteView {
	v := remoteView{
		Name: i.Name, Target: i.Target, Sealed: i.Sealed, Creator: i.Creator,
		State: i.State, Cause: httpx.StringOrNil(i.Cause), Node: httpx.StringOrNil(i.Node),
		Detail: httpx.StringOrNil(i.Detail), Warning: httpx.StringOrNil(i.Warning),
		Fingerprint: i.Fingerprint, SeenFingerprint: i.SeenFingerprint,
	}
	if i.Kind == remote.Source {
		v.Publication, v.OnDemand = &i.Name, &i.OnDemand
	} else {
		v.Publication, v.Enabled = httpx.StringOrNil(i.Publication), new(!i.Disabled)
	}
	return v
}

func (h *Remotes) decode(w http.ResponseWriter, r *api.Request) (remote.Patch, error) {
	if h.Kind == remote.Source {
		var body sourceRequest
		err := r.ReadJSON(w, &body)
		return remote.Patch{URL: body.URL, Secret: body.Secret, Fingerprint: body.Fingerprint, OnDemand: body.OnDemand}, err
	}
	var body destinationRequest
	err := r.ReadJSON(w, &body)
	return remote.Patch{URL: body.URL, Secret: body.Secret, Fingerprint: body.Fingerprint, Publication: body.Publication, Enabled: body.Enabled}, err
}

// readChange returns the change of a PUT or PATCH, if the caller may store it.
func (h *Remotes) readChange(w http.ResponseWriter, r *api.Request) (remote.Patch, error) {
	change, err := h.decode(w, r)
	if err != nil {
		return change, err
	}
	if h.Kind == remote.Source {
		change.Verify, err = r.BoolParam("verify")
		if err != nil {
			return change, err
		}
	}
	if err := checkNames(h.Access, r, map[string]string{"publication": change.Publication.Value}); err != nil {
		return change, err
	}
	return change, h.Access.Storage.CheckSettings(r.Caller, r.Room())
}

func (h *Remotes) patch(w http.ResponseWriter, r *api.Request) error {
	change, err := h.readChange(w, r)
	if err != nil {
		return err
	}
	info, err := h.Service.Patch(r.Context(), r.Caller, h.id(r), change)
	if err != nil {
		return err
	}
	return httpx.WriteJSON(w, http.StatusOK, viewRemote(info))
}

func (h *Remotes) put(w http.ResponseWriter, r *api.Request) error {
	if err := h.Rooms.StoreGuests(r.Context(), r.Room()); err != nil {
		return err
	}
	change, err := h.readChange(w, r)
	if err != nil {
		return err
	}
	var endpoint remote.Endpoint
	var options remote.Options
	change.Apply(&endpoint, &options)
	info, created, err := h.Service.Put(r.Context(), r.Caller, h.id(r), endpoint, options, change.Verify)
	if err != nil {
		return err
	}
	if created {
		return httpx.WriteJSON(w, http.StatusCreated, viewRemote(info))
	}
	return httpx.WriteJSON(w, http.StatusOK, viewRemote(info))
}

func (h *Remotes) get(w http.ResponseWriter, r *api.Request) error {
	info, err := h.Service.Get(h.id(r))
	if err != nil {
		return err
	}
	return httpx.WriteJSON(w, http.StatusOK, viewRemote(info))
}

func (h *Remotes) list(w http.ResponseWriter, r *api.Request) error {
	list, err := h.Service.List(h.Kind, r.Room())
	if err != nil {
		return err
	}
	return httpx.WritePageAs(w, r.Request, list, func(i remote.Info) string { return i.Name }, viewRemote)
}

func (h *Remotes) delete(w http.ResponseWriter, r *api.Request) error {
	if err := h.Rooms.StoreGuests(r.Context(), r.Room()); err != nil {
		return err
	}
	return noContent(w, h.Service.Delete(r.Context(), h.id(r)))
}
