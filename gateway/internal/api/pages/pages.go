// Package pages serves the web pages, the OpenAPI document and the explanations of
// problem types.
package pages

import (
	"net/http"
	"strings"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/linkpreview"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/web"
)

// Handlers serves the routes of this package.
type Handlers struct {
	Pages    *web.Pages
	OpenAPI  []byte // nil for none
	Advice   func(diagnosis.Cause) (diagnosis.Advice, bool)
	Node     *node.Node
	IsPublic func(cluster.Room) bool
}

// Routes returns the routes, all of which are public.
func (h *Handlers) Routes() []api.Route {
	get := func(path string, handler api.Handler) api.Route {
		return api.Route{Method: "GET", Path: path, Auth: api.Public, Handler: handler}
	}
	index := page(h.Pages.Index) // has a form that asks for the room
	return []api.Route{
		get("/openapi.yaml", h.openAPI),
		get("/problems/:name", h.problem),
		get("/", index),
		get("/play", index),
		get("/publish", index),
		get("/meet", index),
		get("/play/:room", h.withPreview(page(h.Pages.Play))),
		get("/embed/:room", h.withPreview(page(h.Pages.Embed))),
		get("/publish/:room", page(h.Pages.Publish)),
		get("/admin", page(h.Pages.Admin)),
		get("/meet/:room", h.withPreview(page(h.Pages.Meet))),
		get("/call", page(h.Pages.Call)),
		get("/wall", page(h.Pages.Wall)),
		get("/recordings", page(http.HandlerFunc(redirectToRecordings))),
		get("/recordings/:room", page(h.Pages.Recordings)),
		get("/client/v1/sluice.js", file(h.Pages.Client)),
		get("/client/v1/player.js", file(h.Pages.Client)),
		get("/client/v1/sluice.d.ts", file(h.Pages.Client)),
		get("/assets/*path", file(h.Pages.Assets)),
	}
}

func (h *Handlers) openAPI(w http.ResponseWriter, _ *api.Request) error {
	if h.OpenAPI == nil {
		return problem.New("not-found")
	}
	w.Header().Set("Content-Type", "application/yaml")
	_, _ = w.Write(h.OpenAPI) // fails only if the client has disconnected
	return nil
}

// redirectToRecordings redirects to the admin page's tab of all recordings. The location is
// relative, unlike that of http.Redirect, so that it keeps a proxy's path prefix.
func redirectToRecordings(w http.ResponseWriter, r *http.Request) {
	location := "admin?view=recordings"
	if strings.HasSuffix(r.URL.Path, "/") {
		location = "../" + location
	}
	w.Header().Set("Location", location)
	w.Header().Set("Cache-Control", httpx.NoStore)
	w.WriteHeader(http.StatusFound)
}

// withPreview gives the page of a public room its title and poster. The page of a private room
// equals that of a room that does not exist, whatever the request's credentials.
func (h *Handlers) withPreview(next api.Handler) api.Handler {
	return func(w http.ResponseWriter, r *api.Request) error {
		if room, ok := h.Node.Registry.Room(r.Room()); ok && h.Node.Started() && h.IsPublic(room) {
			r.Request = linkpreview.With(r.Request, linkpreview.Preview{Title: room.Title, Image: room.Poster})
		}
		return next(w, r)
	}
}

// page is like file, and restores the path's trailing slash, on which a page's relative
// URLs depend.
func page(h http.Handler) api.Handler {
	return file(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if sent, _, _ := strings.Cut(r.RequestURI, "?"); r.URL.Path != "/" && strings.HasSuffix(sent, "/") {
			r = httpx.WithPath(r, r.URL.Path+"/")
		}
		h.ServeHTTP(w, r)
	}))
}

// file adapts a handler of package web, and replaces its 404 with a problem document.
func file(h http.Handler) api.Handler {
	return func(w http.ResponseWriter, r *api.Request) error {
		out := &notFoundWriter{ResponseWriter: w}
		h.ServeHTTP(out, r.Request)
		if out.notFound {
			return problem.Newf("not-found", "The pages have no such file.")
		}
		return nil
	}
}

// notFoundWriter discards a 404 response.
type notFoundWriter struct {
	http.ResponseWriter
	notFound bool
}

func (w *notFoundWriter) WriteHeader(status int) {
	if status == http.StatusNotFound {
		w.notFound = true
		return
	}
	w.ResponseWriter.WriteHeader(status)
}

func (w *notFoundWriter) Write(b []byte) (int, error) {
	if w.notFound {
		return len(b), nil
	}
	return w.ResponseWriter.Write(b)
}

// Unwrap supports http.ResponseController.
func (w *notFoundWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
