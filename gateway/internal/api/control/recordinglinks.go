package control

import (
	"net/http"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/room/record"
)

// RecordingLinks serves the links with which anyone can play one recording.
type RecordingLinks struct {
	Locate  *api.Locator
	Links   *access.RecordingLinks
	Service *record.Service
	BaseURL string
}

// Routes returns the routes that manage links. Shared has the one that accepts them.
func (h *RecordingLinks) Routes() []api.Route {
	const path = "/v1/recordings/:recording/links"
	recorder := api.InSomeRoom(auth.Record)
	return []api.Route{
		// The list catches up, because the recording's node may have just written a link.
		{Method: "GET", Path: path, Auth: recorder, Handler: h.list, Consistency: api.PreferCurrent},
		{Method: "POST", Path: path, Auth: recorder, Handler: findRecording(h.Locate, h.Service, mayRecord, h.create), Accepts: api.JSON},
		{Method: "DELETE", Path: path + "/:id", Auth: recorder, Handler: h.revoke},
	}
}

type linkRequest struct {
	Name    string     `json:"name"`
	Expires *time.Time `json:"expires"`
}

// linkView has the secret and the URL only in the response that creates the link.
type linkView struct {
	ID        string     `json:"id"`
	Recording string     `json:"recording"`
	Name      string     `json:"name"`
	Creator   string     `json:"creator"`
	Created   httpx.Time `json:"created"`
	Expires   httpx.Time `json:"expires"`
	Secret    string     `json:"secret,omitempty"`
	URL       string     `json:"url,omitempty"`
}

func viewLink(l access.RecordingLink) linkView {
	return linkView{ID: l.ID, Recording: l.Recording, Name: l.Name, Creator: l.Creator, Created: httpx.Time(l.Created), Expires: httpx.Time(l.Expires)}
}

func (h *RecordingLinks) create(w http.ResponseWriter, r *api.Request, found record.Found) error {
	var body linkRequest
	if err := r.ReadJSON(w, &body); err != nil {
		return err
	}
	if found.Room == "" {
		return problem.Newf("recording-damaged", "The recording's manifest is unreadable, so it cannot be shared.")
	}
	link, secret, err := h.Links.Create(r.Context(), r.Caller, found.Room, found.ID, body.Name, body.Expires)
	if err != nil {
		return err
	}
	view := viewLink(link)
	// Browsers do not send the fragment to servers or in a Referer.
	view.Secret, view.URL = secret, r.Present(h.BaseURL)+"/recordings/"+found.Room+"?play="+found.ID+"#link="+secret
	w.Header().Set("Location", h.Service.URL(found.ID)+"/links/"+link.ID)
	return httpx.WriteJSON(w, http.StatusCreated, view)
}

func (h *RecordingLinks) list(w http.ResponseWriter, r *api.Request) error {
	span, err := parseSpan(r)
	if err != nil {
		return err
	}
	links := h.Links.List(r.Param("recording"), span.After, span.Count)
	write := func(w http.ResponseWriter, r *api.Request, _ record.Found) error {
		return httpx.WritePageAs(w, r.Request, links, func(l access.RecordingLink) string { return l.ID }, viewLink)
	}
	// A link names its room, so it can be listed and revoked while the recording's node is down.
	if len(links) > 0 && r.Caller.Allows(links[0].Room, auth.Record) {
		return write(w, r, record.Found{})
	}
	return findRecording(h.Locate, h.Service, mayRecord, write)(w, r)
}

func (h *RecordingLinks) revoke(w http.ResponseWriter, r *api.Request) error {
	return noContent(w, h.Links.Revoke(r.Context(), r.Caller, r.Param("recording"), r.Param("id")))
}
