// Package hls serves the playlists and media of rooms under /hls and their past under /dvr,
// and issues URLs for players that cannot send a token.
//
// Every request for a playlist is authorized. Live media is not: its URLs cannot be guessed,
// and are the same for all viewers, so that a CDN shares them.
package hls

import (
	"bytes"
	"cmp"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/hls"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/metrics"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/acceptenc"
)

// keyParam is the query parameter that holds a playlist key.
const keyParam = "key"

// Handlers serves HLS.
type Handlers struct {
	Node      *node.Node
	Playlists *access.Playlists
	Service   *hls.Service
	BaseURL   string
	// OnViewer is called for each media playlist that a client gets.
	OnViewer func(room string, client netip.Addr)
	// OnSent is called with the size of each piece of a body that has been written.
	OnSent func(client netip.Addr, bytes int)

	sent atomic.Uint64 // bytes
}

// Routes returns the routes of HLS.
func (h *Handlers) Routes() []api.Route {
	return []api.Route{
		{Method: "GET", Path: "/hls/:room/" + hls.Index, Pattern: "/hls/:room/:generation", Auth: h.authorizeIndex, Handler: h.index, Frequent: true},
		{Method: "GET", Path: "/hls/:room/:generation/:file", Auth: h.authorizeFile, Handler: h.file, Frequent: true},
		{Method: "GET", Path: "/v1/rooms/:room/hls", Auth: h.authorizeToken, Handler: h.url, Origin: api.AnyOrigin},
	}
}

func (h *Handlers) authorizeIndex(_ *access.Authority, r *api.Request) error {
	if r.Param("generation") != hls.Index {
		return problem.Newf("not-found", "A room's playlist is at /hls/%s/%s.", r.Room(), hls.Index)
	}
	return h.authorize(r, r.URL.Query().Get(keyParam))
}

func (h *Handlers) authorizeFile(_ *access.Authority, r *api.Request) error {
	if !hls.IsPlaylist(r.Param("file")) {
		return h.checkStarted()
	}
	return h.authorize(r, r.URL.Query().Get(keyParam))
}

// authorizeToken takes no key, which could otherwise renew itself.
func (h *Handlers) authorizeToken(_ *access.Authority, r *api.Request) error {
	return h.authorize(r, "")
}

func (h *Handlers) authorize(r *api.Request, key string) (err error) {
	if err := h.checkStarted(); err != nil {
		return err
	}
	r.Caller, r.Signed, err = h.Playlists.Authorize(r.Context(), r.Credentials, key, r.Room())
	return err
}

func (h *Handlers) checkStarted() error {
	if !h.Node.Started() {
		return problem.New("starting")
	}
	return nil
}

// room returns the settings by which an authorized request is served. The room may have
// become private since, or this node may only now learn that it is.
func (h *Handlers) room(r *api.Request) (cluster.Room, error) {
	room, err := h.Service.Room(r.Context(), r.Room())
	if err != nil {
		return room, err
	}
	return room, h.Playlists.Recheck(r.Caller, room)
}

// index serves the multivariant playlist.
func (h *Handlers) index(w http.ResponseWriter, r *api.Request) error {
	room, err := h.room(r)
	if err != nil {
		return err
	}
	if r.Caller.Public {
		w.Header().Set("Sluice-Access", "public")
	}
	return h.playlist(w, r, room, hls.IndexRequest(room, h.Playlists.IsPublic(room)), "")
}

// file serves a media playlist, an initialization section, a segment or a part.
func (h *Handlers) file(w http.ResponseWriter, r *api.Request) error {
	generation, file := r.Param("generation"), r.Param("file")
	if !hls.IsPlaylist(file) {
		return h.media(w, r, generation, file)
	}
	room, err := h.room(r)
	if err != nil {
		return err
	}
	request, err := hls.ParseRequest(room, h.Playlists.IsPublic(room), generation, file, r.URL.RawQuery)
	if err != nil {
		return err
	}
	return h.playlist(w, r, room, request, generation)
}

func (h *Handlers) playlist(w http.ResponseWriter, r *api.Request, room cluster.Room, request hls.Request, generation string) error {
	response, err := h.get(w, r, request)
	if current := h.Service.Settings(room.Name); current.Revision != room.Revision && current.HLS { // it changed while the request waited
		err = cmp.Or(h.Playlists.Recheck(r.Caller, current), err)
	}
	if err != nil {
		return err
	}
	public := request.IsPublic()
	var query string
	if !public {
		if query, err = h.keyQuery(r, room); err != nil {
			return err
		}
	}
	header := w.Header()
	if generation != "" && generation != response.Generation {
		// Native players never load the multivariant playlist again. The location is
		// relative, so that it stays at the CDN.
		header.Set("Location", "../"+response.Generation+"/"+r.Param("file")+query)
		if asksForVLC(r) {
			header.Set("Location", vlcPlaylistURL(header.Get("Location")))
		}
		header.Set("Cache-Control", httpx.NoStore)
		w.WriteHeader(http.StatusFound)
		return nil
	}
	if generation != "" {
		h.OnViewer(room.Name, r.Subnet())
	}
	cacheControl := cachePlaylist
	if !public {
		// The key is the only secret and the only text of the client, so the compressed
		// size reveals nothing.
		response = &hls.Response{Body: bytes.ReplaceAll(response.Body, []byte(".m3u8"), []byte(".m3u8"+query))}
		if err := httpx.ChargeBody(w, len(response.Body)); err != nil {
			return err
		}
		cacheControl = httpx.NoStore
	} else if request.IsBlocking() {
		cacheControl = cacheReload
	}
	if isVLC(r) {
		return h.sendToVLC(w, r, response.Body, cacheControl)
	}
	header.Set("Vary", "Accept-Encoding")
	if acceptenc.Gzip(r.Header) && r.Header.Get("Range") == "" {
		header.Set("Content-Encoding", "gzip")
		return h.send(w, r, response.Gzip(), playlistType, cacheControl)
	}
	return h.send(w, r, response.Body, playlistType, cacheControl)
}

// keyQuery returns the query for the playlist URLs in a private playlist. A key is passed
// on as it is, so that it cannot be extended.
func (h *Handlers) keyQuery(r *api.Request, room cluster.Room) (query string, err error) {
	key := r.URL.Query().Get(keyParam)
	// Players match rendition reports by URL, so a media playlist keeps its key even
	// when a token has authorized it.
	if !r.Signed && (key == "" || r.Param("file") == "") {
		key, _, err = h.Playlists.Sign(r.Context(), r.Caller, room, access.MaxPlaylistKeyLife)
	}
	return "?" + keyParam + "=" + url.QueryEscape(key), err
}

// media serves a caller that has not been authorized. Unless the room is public, its
// errors do not show whether the room exists.
func (h *Handlers) media(w http.ResponseWriter, r *api.Request, generation, file string) error {
	room := h.Service.Settings(r.Room())
	if !room.HLS {
		return hls.ErrNotFound
	}
	public, cacheControl := h.Playlists.IsPublic(room), cachePrivateMedia
	if public {
		cacheControl = cacheMedia
	}
	initName, file := splitInit(file)
	response, err := h.getMedia(w, r, room, public, generation, file)
	if err != nil {
		return err
	}
	defer h.Service.Sending(w, room.Name, response)()
	if initName == "" {
		return h.send(w, r, response.Body, mediaType, cacheControl)
	}
	init, err := h.getMedia(w, r, room, public, generation, initName)
	if err != nil {
		return err
	}
	defer h.Service.Sending(w, room.Name, init)()
	return h.sendMedia(w, r, concat(bytes.NewReader(init.Body), bytes.NewReader(response.Body)), cacheControl)
}

func (h *Handlers) getMedia(w http.ResponseWriter, r *api.Request, room cluster.Room, public bool, generation, file string) (*hls.Response, error) {
	request, err := hls.ParseRequest(room, public, generation, file, "")
	if err != nil {
		return nil, err
	}
	response, err := h.get(w, r, request)
	if err == nil || public {
		return response, err
	}
	if t, _ := api.ProblemOf(err); t.Name == "hls-stalled" { // only for the name of a real part
		return nil, err
	}
	return nil, hls.ErrNotFound
}

// urlView is a URL that plays without a token.
type urlView struct {
	URL     string      `json:"url"`
	Expires *httpx.Time `json:"expires"` // nil in a public room
	DVRURL  string      `json:"dvr_url,omitempty"`
}

// url returns the URL of the multivariant playlist, with a key if the room needs one.
func (h *Handlers) url(w http.ResponseWriter, r *api.Request) error {
	life := access.MaxPlaylistKeyLife
	if ttl, given := r.URL.Query()["ttl"]; given {
		seconds, err := strconv.ParseUint(strings.Join(ttl, ","), 10, 32)
		life = time.Duration(seconds) * time.Second
		if err != nil || life == 0 || life > access.MaxPlaylistKeyLife {
			return problem.Newf("query-malformed", "ttl must be a number of seconds from 1 to %.0f.", access.MaxPlaylistKeyLife.Seconds())
		}
	}
	record, err := r.BoolParam("record")
	if err != nil {
		return err
	}
	room, err := h.room(r)
	if err != nil {
		return err
	}
	var view urlView
	var key string
	if !h.Playlists.IsPublic(room) {
		var until time.Time
		key, until, err = h.Playlists.Sign(r.Context(), r.Caller, room, life)
		if err != nil {
			return err
		}
		view.Expires = new(httpx.Time(until))
	}
	view.URL = h.indexURL(r, "/hls/", key)
	if room.DVR != nil {
		if record { // otherwise both URLs can be given to viewers
			key, err = h.Playlists.SignPast(r.Context(), r.Caller, room, life)
			if err != nil {
				return err
			}
		}
		view.DVRURL = h.indexURL(r, "/dvr/", key)
	}
	return httpx.WriteJSON(w, http.StatusOK, view)
}

// indexURL returns the URL of the room's live or stored multivariant playlist. key may be "".
func (h *Handlers) indexURL(r *api.Request, prefix, key string) string {
	index := h.BaseURL + prefix + r.Room() + "/" + hls.Index
	if key == "" {
		return r.Rebase(index)
	}
	return r.Present(index) + "?" + keyParam + "=" + key
}

// Collect is a metrics.Source.
func (h *Handlers) Collect(out metrics.Sink) {
	h.Service.Collect(out)
	metrics.Counter(out, "sluice_hls_sent_bytes_total", "Bytes of HLS playlists and media sent to clients.", h.sent.Load())
}

// SentBytes returns the total of the playlists and media sent to clients.
func (h *Handlers) SentBytes() uint64 { return h.sent.Load() }
