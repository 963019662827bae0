package hls

import (
	"bytes"
	"io"
	"net/http"
	"net/netip"
	"strconv"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/hls"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

const (
	playlistType = "application/vnd.apple.mpegurl"
	mediaType    = "video/mp4"
)

// Values of Cache-Control.
const (
	cacheMedia        = "public, max-age=3600, immutable"
	cachePrivateMedia = "public, max-age=60, immutable" // limits the use of a leaked URL
	cacheReload       = "public, max-age=12"            // the URL of a blocking reload names its content
	cachePlaylist     = "public, max-age=1"
)

// errGone keeps a player that has left, or has switched renditions, out of the log and
// of the alert on internal errors.
var errGone = problem.Newf("too-slow", "The client closed the request while it was waiting.")

// get returns the response to a request. Time spent waiting does not count towards the
// server's write timeout.
func (h *Handlers) get(w http.ResponseWriter, r *api.Request, request hls.Request) (*hls.Response, error) {
	if response := h.Service.Cached(request); response != nil {
		return response, nil
	}
	control := http.NewResponseController(w)
	_ = control.SetWriteDeadline(time.Time{}) // fails only if w has no deadlines
	response, err := h.Service.Get(r.Context(), request)
	_ = control.SetWriteDeadline(time.Now().Add(httpx.StreamTimeout))
	if err != nil && r.Context().Err() != nil {
		return nil, errGone
	}
	return response, err
}

// send writes a body, or the requested range of it.
func (h *Handlers) send(w http.ResponseWriter, r *api.Request, body []byte, contentType, cacheControl string) error {
	header, values := w.Header(), []string{contentType, cacheControl, "bytes", strconv.Itoa(len(body))}
	for i, name := range [...]string{"Content-Type", "Cache-Control", "Accept-Ranges", "Content-Length"} {
		header[name] = values[i : i+1 : i+1]
	}
	out := countingWriter{w, h, r.Subnet()}
	if len(r.Header["Range"]) > 0 {
		return api.ServeContent(out, r, time.Time{}, bytes.NewReader(body))
	}
	if r.Method != http.MethodHead {
		_, _ = out.Write(body) // fails only if the client has disconnected
	}
	return nil
}

// sendMedia is send for media that is read while it is written.
func (h *Handlers) sendMedia(w http.ResponseWriter, r *api.Request, content io.ReadSeeker, cacheControl string) error {
	w.Header().Set("Content-Type", mediaType)
	w.Header().Set("Cache-Control", cacheControl)
	return api.ServeContent(countingWriter{w, h, r.Subnet()}, r, time.Time{}, content)
}

// countingWriter counts the bytes that a client's connection has taken.
type countingWriter struct {
	http.ResponseWriter
	handlers *Handlers
	client   netip.Addr
}

func (w countingWriter) Write(b []byte) (int, error) {
	n, err := w.ResponseWriter.Write(b)
	w.handlers.sent.Add(uint64(n))
	w.handlers.OnSent(w.client, n)
	return n, err
}
