package web

import (
	"context"
	"io/fs"
	"net/http"
	"sync"
)

const hlsjsFile = "hls.min.js"

// EmbedsHLSJS reports whether this build contains hls.js.
func EmbedsHLSJS() bool {
	_, err := fs.Stat(assets, "third_party/"+hlsjsFile)
	return err == nil
}

// sourceOfHLSJS returns the word that tells the player how the node gets hls.js, and the handler
// of the file if the node fetches it.
func sourceOfHLSJS(embedded bool, fetch func(context.Context) ([]byte, error)) (string, *fetchedHandler) {
	switch {
	case embedded:
		return "embedded", nil
	case fetch == nil:
		return "off", nil
	}
	return "fetched", &fetchedHandler{fetch: fetch}
}

// fetchedHandler serves hls.js in a build that does not embed it.
type fetchedHandler struct {
	fetch func(context.Context) ([]byte, error)
	once  sync.Once // sets file
	file  file
}

// ServeHTTP responds with 404 while the node cannot get the file.
func (h *fetchedHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	content, err := h.fetch(r.Context())
	if err != nil {
		http.NotFound(w, r)
		return
	}
	h.once.Do(func() { h.file = newFile(hlsjsFile, func() []byte { return content }) })
	w.Header().Set("Cache-Control", cacheRevalidate) // the version of the assets does not cover it
	serve(w, r, h.file)
}
