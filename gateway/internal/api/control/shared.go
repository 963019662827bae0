package control

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/room/record"
	"github.com/sluicemedia/sluice/gateway/internal/room/share"
	"github.com/sluicemedia/sluice/recording"
)

// snapshotRecordings is the number of shared recordings in the snapshot of an identity's stream.
const snapshotRecordings = 20

// Shared serves recordings to those who took part in them, and to the holders of links.
type Shared struct {
	Locate  *api.Locator
	Access  *access.Authority
	Service *record.Service
	Inbox   *share.Inbox
}

// Routes returns the routes of shared recordings.
func (h *Shared) Routes() []api.Route {
	return []api.Route{
		{Method: "GET", Path: "/v1/me/recordings", Auth: ownIdentity, Handler: h.list, Origin: api.AnyOrigin},
		{Method: "GET", Path: "/v1/me/recordings/:recording", Auth: ownIdentity, Handler: findRecording(h.Locate, h.Service, h.mayWatch, h.get), Origin: api.AnyOrigin},
		{Method: "GET", Path: "/v1/recordings/:recording/shared", Auth: api.Public, Handler: h.getByLink, Origin: api.AnyOrigin},
	}
}

// ownIdentity requires a caller that acts as an identity, with any grants.
func ownIdentity(a *access.Authority, r *api.Request) error {
	err := api.Authenticated(a, r)
	if err == nil && !r.Caller.HasOwnIdentity() {
		return problem.New("identity-required")
	}
	return err
}

func (h *Shared) list(w http.ResponseWriter, r *api.Request) error {
	span, err := parseSpan(r)
	if err != nil {
		return err
	}
	return httpx.WritePage(w, r.Request, h.sharedWith(r.Caller, span.After, span.Count), share.Recording.Cursor)
}

func (h *Shared) sharedWith(caller access.Principal, after string, limit int) []share.Recording {
	return h.Inbox.List(caller.Identity, after, limit, func(room string) bool { return h.isBarred(caller, room) })
}

func (h *Shared) mayWatch(r *api.Request, found record.Found) bool {
	return slices.Contains(found.SharedWith, r.Caller.Identity) && !h.isBarred(r.Caller, found.Room)
}

// isBarred reports whether a token is kept from the recordings that a room shares with its identity.
// Identities are global and grants are by room, so a token for other rooms is. A phone's token names
// no rooms, and no token names the room of a call.
func (h *Shared) isBarred(caller access.Principal, room string) bool {
	roomGrants := []auth.Grant{auth.Publish, auth.Subscribe, auth.Record, auth.Moderate, auth.Admin}
	if slices.ContainsFunc(roomGrants, func(g auth.Grant) bool { return caller.Allows(room, g) }) {
		return h.Access.IsRevoked(caller, room)
	}
	_, isCall := access.CallOf(room)
	if !isCall && !caller.AllowsEverywhere(auth.Call) && slices.ContainsFunc(roomGrants, caller.AllowsSomewhere) {
		return true
	}
	return h.Access.IsRevoked(caller, room) || h.Access.IsIdentityRevokedIn(caller.Identity, room)
}

// sharedView is a shared recording with signed URLs for its files.
type sharedView struct {
	share.Recording
	Title     string               `json:"title,omitempty"` // of the room
	Composing *composingView       `json:"composing,omitempty"`
	Parts     []sharedPartView     `json:"parts"`
	Composite *sharedCompositeView `json:"composite,omitempty"`
}

type composingView struct {
	Progress float64 `json:"progress"` // from 0 to 1
}

type sharedPartView struct {
	Publication string `json:"publication"`
	Name        string `json:"name,omitempty"`
	URL         string `json:"url"`
}

type sharedCompositeView struct {
	URL string `json:"url"`
}

func (h *Shared) get(w http.ResponseWriter, r *api.Request, found record.Found) error {
	return h.write(w, found, func(part int) (string, error) {
		return h.Access.Files.Sign(r.Context(), r.Caller, found.Room, found.ID, part)
	})
}

// getByLink is get for a request whose bearer token is the secret of a link.
func (h *Shared) getByLink(w http.ResponseWriter, r *api.Request) error {
	link, err := h.Access.Links.Find(r.Context(), r.Param("recording"), r.Credentials.Token)
	if err != nil {
		return err
	}
	isLinked := func(_ *api.Request, found record.Found) bool { return found.ID == link.Recording }
	return findRecording(h.Locate, h.Service, isLinked, func(w http.ResponseWriter, r *api.Request, found record.Found) error {
		return h.write(w, found, func(part int) (string, error) { return h.Access.Files.SignForLink(r.Context(), link, part) })
	})(w, r)
}

// write responds with a recording. sign returns the query for the URL of a part.
func (h *Shared) write(w http.ResponseWriter, found record.Found, sign func(part int) (string, error)) error {
	view := sharedView{Recording: h.Inbox.View(&found.Manifest), Parts: []sharedPartView{}}
	if room, _ := h.Locate.Node.Registry.Room(found.Room); room.Created.Before(found.Started.Time) { // not a later one with its name
		view.Title = room.Title
	}
	if c := found.Composite; c != nil && c.State != recording.CompositeReady && c.State != recording.CompositeFailed {
		view.Composing = &composingView{c.Progress}
	}
	for _, part := range found.Parts {
		query, err := sign(part.N)
		if err != nil {
			return fmt.Errorf("sign the URL of a part: %w", err)
		}
		view.Parts = append(view.Parts, sharedPartView{part.Publication, part.Name, h.Service.URL(found.ID) + "/files/" + strconv.Itoa(part.N) + query})
	}
	if c := found.Composite; c != nil && c.State == recording.CompositeReady {
		query, err := sign(compositePart)
		if err != nil {
			return fmt.Errorf("sign the URL of a composite: %w", err)
		}
		view.Composite = &sharedCompositeView{h.Service.CompositeURL(found.ID) + query}
	}
	return httpx.WriteJSON(w, http.StatusOK, view)
}
