package control

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strconv"
	"strings"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/remote"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/room/dvrseries"
	"github.com/sluicemedia/sluice/gateway/internal/room/record"
	"github.com/sluicemedia/sluice/internal/base/name"
	"github.com/sluicemedia/sluice/internal/base/resource"
	"github.com/sluicemedia/sluice/recording"
)

// Recordings serves recordings and their files.
type Recordings struct {
	Locate  *api.Locator
	Service *record.Service
	Access  *access.Authority
	Sources *remote.Service
	Log     *slog.Logger
}

// Routes returns the routes of recordings.
func (h *Recordings) Routes() []api.Route {
	const inRoom, byID = "/v1/rooms/:room/recordings", "/v1/recordings/:recording"
	tenantOf := func(room string) string { return dvrseries.TenantOf(h.Locate.Node.Registry, room) }
	downloads := newDownloadLimiter(resource.FileLimit()/8, tenantOf) // half of what connections leave
	download := func(serve recordingHandler) api.Handler {
		return h.withRecording(downloads.limit(h.whileAllowed(serve)))
	}
	return []api.Route{
		{Method: "GET", Path: "/v1/recordings", Auth: api.InSomeRoom(auth.Record), Handler: h.listAll},
		{Method: "GET", Path: inRoom, Auth: api.InRoom(auth.Record), Handler: h.list},
		{Method: "POST", Path: inRoom, Location: h.Locate.RoomOwner, Auth: api.InRoom(auth.Record), Handler: h.start, Accepts: api.JSON, Consistency: api.PreferCurrent},
		{Method: "GET", Path: byID, Auth: recorderOrSigned, Handler: h.withRecording(h.get)},
		{Method: "DELETE", Path: byID, Auth: recorderOrSigned, Handler: h.withRecording(h.delete), Consistency: api.CurrentOrOperator},
		{Method: "POST", Path: byID + "/stop", Auth: recorderOrSigned, Handler: h.withRecording(h.stop), Consistency: api.PreferCurrent},
		{Method: "GET", Path: byID + "/file", Auth: recorderOrSigned, Handler: download(serveFile)},
		{Method: "GET", Path: byID + "/files/:part", Auth: recorderOrSigned, Handler: download(serveFile)},
		{Method: "GET", Path: byID + "/thumbnails/:part", Auth: recorderOrSigned, Handler: download(serveThumbnail)},
		{Method: "GET", Path: byID + "/composite", Auth: recorderOrSigned, Handler: download(serveComposite)},
		{Method: "POST", Path: byID + "/composite", Auth: api.InSomeRoom(auth.Record), Handler: h.withRecording(h.compose), Accepts: api.JSON, Consistency: api.Local},
	}
}

// recorderOrSigned accepts a URL that is signed for the path's part, or a caller that may
// record some room. withRecording checks the room.
func recorderOrSigned(a *access.Authority, r *api.Request) error {
	query := r.URL.Query()
	r.Signed = a.Files.Valid(r.Context(), query, r.Param("recording"), signedPart(r))
	if r.Signed {
		return nil
	}
	if a.Enabled() && query.Has("key") && r.Header.Get("Authorization") == "" {
		return problem.Newf("unauthorized", "This URL has expired or is incomplete, or its link was revoked. Open the recording's page again, or ask for a new link.")
	}
	return api.InSomeRoom(auth.Record)(a, r)
}

// signedPart returns the part for which the URL of a request must be signed.
func signedPart(r *api.Request) string {
	if strings.HasSuffix(r.URL.Path, "/"+r.Param("recording")+"/composite") {
		return strconv.Itoa(compositePart)
	}
	return r.Param("part")
}

type recordingHandler func(http.ResponseWriter, *api.Request, record.Found) error

// withRecording is findRecording for a signed URL, or a caller that may record the recording's room.
func (h *Recordings) withRecording(handle recordingHandler) api.Handler {
	return findRecording(h.Locate, h.Service, func(r *api.Request, found record.Found) bool {
		return r.Signed || mayRecord(r, found)
	}, handle)
}

func mayRecord(r *api.Request, found record.Found) bool {
	return allowsRoomOrAll(r.Caller, found.Room, auth.Record) // the room is empty if the manifest is unreadable
}

// findRecording runs handle on the node that has the path's recording, or here if only the
// store has it. A caller that is not allowed gets the response for an unknown ID.
func findRecording(locate *api.Locator, service *record.Service, isAllowed func(*api.Request, record.Found) bool, handle recordingHandler) api.Handler {
	return func(w http.ResponseWriter, r *api.Request) error {
		serve := func(found record.Found) error {
			if !isAllowed(r, found) {
				return recording.ErrNotFound
			}
			return handle(w, r, found)
		}
		id := r.Param("recording")
		if found, ok := service.FindLocal(r.Context(), id); ok {
			err := serve(found)
			if _, moved := service.Archive.Info(id); moved == nil || !errors.Is(err, recording.ErrNotFound) {
				return err
			}
		}
		found, node, err := service.FindElsewhere(r.Context(), id)
		switch {
		case node != "":
			return locate.Proxy.Forward(w, r.Request, node)
		case err == nil:
			return serve(found)
		case errors.Is(err, noderpc.ErrUnreachable) && strings.HasSuffix(r.URL.Path, "/stop"):
			if found, ok := service.FindInterrupted(id); ok {
				return serve(found)
			}
		}
		return err
	}
}

// recordingView is a manifest with URLs for its files.
type recordingView struct {
	recording.Manifest
	Parts     []partView     `json:"parts"`
	Composite *compositeView `json:"composite,omitempty"`
}

type partView struct {
	recording.Part
	URL          string `json:"url"` // signed; needs no token for some hours
	ThumbnailURL string `json:"thumbnail_url,omitempty"`
}

// viewer returns a function that adds signed URLs for the caller of r, which a browser can
// play without a token. If signing fails, as on a full disk, this and all later URLs are
// left unsigned, so that an operator can still see what to delete.
func (h *Recordings) viewer(r *api.Request) func(recording.Manifest) recordingView {
	ctx := r.Context()
	signErr := h.Locate.Node.CheckRegistry() // an outdated node refuses signed URLs
	return func(m recording.Manifest) recordingView {
		view := recordingView{Manifest: m, Parts: []partView{}}
		sign := func(part int) (query string) {
			if signErr == nil {
				query, signErr = h.Access.Files.Sign(ctx, r.Caller, m.Room, m.ID, part)
				if signErr != nil {
					h.Log.Warn("recording URLs cannot be signed and need a token", "err", signErr)
				}
			}
			return query
		}
		if c := m.Composite; c != nil {
			view.Composite = (&compositeView{Composite: *c})
			if c.State == recording.CompositeReady {
				view.Composite.URL = h.Service.CompositeURL(m.ID) + sign(compositePart)
			}
		}
		for _, part := range m.Parts {
			query := sign(part.N)
			v := partView{Part: part, URL: h.Service.URL(m.ID) + "/files/" + strconv.Itoa(part.N) + query}
			if part.Thumbnail != "" {
				v.ThumbnailURL = h.Service.URL(m.ID) + "/thumbnails/" + strconv.Itoa(part.N) + query
			}
			view.Parts = append(view.Parts, v)
		}
		return view
	}
}

func (h *Recordings) list(w http.ResponseWriter, r *api.Request) error {
	span, err := parseSpan(r)
	if err != nil {
		return err
	}
	items, unreachable := h.Service.List(r.Context(), r.Room(), span.After, span.Count)
	return httpx.WritePageAs(w, r.Request, items, func(m recording.Manifest) string { return m.Cursor() }, h.viewer(r), unreachable...)
}

// listedRecordingView is a recording in the list of all rooms.
type listedRecordingView struct {
	recordingView
	RoomTitle  string `json:"room_title"`
	RoomExists bool   `json:"room_exists"`
}

// listAll lists the recordings of all rooms that the caller may record, the newest first.
func (h *Recordings) listAll(w http.ResponseWriter, r *api.Request) error {
	span, err := parseSpan(r)
	if err != nil {
		return err
	}
	items, unreachable := h.Service.Newest(r.Context(), h.Access.ScopeOf(r.Caller, auth.Record), descending(span.After), span.Count)
	view := h.viewer(r)
	return httpx.WritePageAs(w, r.Request, items, func(m recording.Manifest) string { return descending(m.Cursor()) },
		func(m recording.Manifest) listedRecordingView {
			settings, exists := h.Locate.Node.Registry.Room(m.Room)
			return listedRecordingView{view(m), settings.Title, exists}
		}, unreachable...)
}

// descending reverses the order of keys that have one length. It is its own inverse.
func descending(key string) string {
	inverted := []byte(key)
	for i := range inverted {
		inverted[i] ^= 0xff
	}
	return string(inverted)
}

type recordingRequest struct {
	Publication string           `json:"publication"`
	Layers      recording.Layers `json:"layers"`
	Compose     recording.Layout `json:"compose"`
	Share       *bool            `json:"share"` // nil means the node's default
}

// start begins a manual recording of a live room.
func (h *Recordings) start(w http.ResponseWriter, r *api.Request) error {
	var body recordingRequest
	if err := r.ReadJSON(w, &body); err != nil {
		return err
	}
	if err := h.Service.Requests.CheckRoom(r.Room()); err != nil {
		return err
	}
	switch {
	case body.Publication != "" && !name.Valid(body.Publication):
		return problem.InvalidField("publication must be a valid publication name, or absent to record the whole room.")
	case body.Layers != "" && body.Layers != recording.BestLayer && body.Layers != recording.AllLayers:
		return problem.InvalidField("layers must be best or all.")
	case body.Compose != "" && !body.Compose.Valid():
		return problem.InvalidField("compose must be grid or speaker, or absent for no composed video.")
	case body.Compose != "":
		if err := h.Service.Archive.CanCompose(r.Context()); err != nil {
			return h.composeProblem(err)
		}
	}
	options := recording.Options{Room: r.Room(), Publication: body.Publication, Layers: body.Layers, Compose: body.Compose, Share: h.Service.SharesByDefault()}
	if body.Share != nil {
		options.Share = *body.Share
	}
	h.Sources.Demand(r.Context(), r.Room(), cmp.Or(body.Publication, remote.Everything))
	m, err := h.Service.Requests.Start(r.Context(), options)
	if errors.Is(err, recording.ErrNotLive) {
		return problem.Newf("not-live", `Start the recording while the room has a publisher, or give the room "record":"auto".`)
	}
	if err != nil {
		return err
	}
	w.Header().Set("Location", h.Service.URL(m.ID))
	return httpx.WriteJSON(w, http.StatusCreated, h.viewer(r)(m))
}

func (h *Recordings) get(w http.ResponseWriter, r *api.Request, found record.Found) error {
	return httpx.WriteJSON(w, http.StatusOK, h.viewer(r)(found.Manifest))
}

// stop ends a recording, even if the client disconnects in the meantime.
func (h *Recordings) stop(w http.ResponseWriter, r *api.Request, found record.Found) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), httpx.StreamTimeout)
	defer cancel()
	m, err := h.Service.Stop(ctx, found)
	if err != nil {
		return err
	}
	return httpx.WriteJSON(w, http.StatusOK, h.viewer(r)(m))
}

func (h *Recordings) delete(w http.ResponseWriter, r *api.Request, found record.Found) error {
	return noContent(w, h.Service.Delete(r.Context(), found, r.Caller.Identity, r.Subnet()))
}
