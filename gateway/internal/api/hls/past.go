package hls

import (
	"bytes"
	"net/http"
	"strconv"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/dvr"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/hls"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/acceptenc"
	"github.com/sluicemedia/sluice/internal/base/memory"
)

const clipFile = "clip.mp4"

// Values of Cache-Control for a room's past.
const (
	cachePast        = "public, max-age=2"
	cachePastMedia   = "public, max-age=3600"
	cachePrivatePast = "private, no-store"
)

var errDVROff = problem.New("dvr-off")

// Past serves what rooms with dvr have stored. Unlike live media, it stays for weeks, so every
// request is authorized.
type Past struct {
	Live    *Handlers
	Access  *access.Authority
	Service *dvr.Service
	Memory  *memory.Ledger

	clips clipLimiter
}

// Routes returns the routes that read a room's past.
func (h *Past) Routes() []api.Route {
	const top = "/dvr/:room/:key"
	return []api.Route{
		{Method: "GET", Path: "/dvr/:room/" + hls.Index, Pattern: top, Auth: h.authorizeTop, Handler: h.index, Origin: api.MarkedOrigins, Frequent: true},
		{Method: "GET", Path: "/dvr/:room/" + clipFile, Pattern: top, Auth: h.authorizeTop, Handler: h.clip, Origin: api.MarkedOrigins, Frequent: true},
		{Method: "GET", Path: top + "/:generation/:file", Auth: h.authorizeFile, Handler: h.file, Origin: api.MarkedOrigins, Frequent: true},
		{Method: "GET", Path: "/v1/rooms/:room/dvr", Auth: h.authorizeByQuery, Handler: h.spans, Origin: api.MarkedOrigins},
	}
}

func (h *Past) authorizeTop(a *access.Authority, r *api.Request) error {
	if file := r.Param("key"); file != hls.Index && file != clipFile {
		return problem.Newf("not-found", "A room's past is at /dvr/%[1]s/%s, and a clip at /dvr/%[1]s/%[3]s.", r.Room(), hls.Index, clipFile)
	}
	return h.authorizeByQuery(a, r)
}

func (h *Past) authorizeByQuery(_ *access.Authority, r *api.Request) error {
	return h.Live.authorizePast(r, r.URL.Query().Get(keyParam))
}

func (h *Past) authorizeFile(_ *access.Authority, r *api.Request) error {
	if key := r.Param("key"); key != dvr.NoKey {
		return h.Live.authorizePast(r, key)
	}
	return h.Live.authorizePast(r, "")
}

func (h *Handlers) authorizePast(r *api.Request, key string) (err error) {
	if err := h.checkStarted(); err != nil {
		return err
	}
	r.Caller, r.Signed, err = h.Playlists.AuthorizePast(r.Context(), r.Credentials, key, r.Room(), !r.Untrusted)
	return err
}

// pastRequest is an authorized request for a room's past.
type pastRequest struct {
	*api.Request
	room  cluster.Room
	sight dvr.Sight
	// isShared reports that every caller sees the room's public spans.
	isShared bool
	meter    *meter
}

// admit returns what a request may see by the room's current settings. Unless it fails, the
// caller closes p.meter.
func (h *Past) admit(w http.ResponseWriter, r *api.Request) (p pastRequest, view dvr.View, err error) {
	room := h.Live.Service.Settings(r.Room())
	if room.DVR == nil && h.Live.Node.CatchUp(r.Context()) == nil {
		room, _ = h.Live.Node.Registry.Room(r.Room())
	}
	room.Name = r.Room()
	rights, err := h.Live.Playlists.PastRights(r.Caller, room, !r.Untrusted)
	if err != nil {
		return p, view, err
	}
	if room.DVR == nil {
		return p, view, errDVROff
	}
	viewers := room.DVR.Viewers
	p = pastRequest{
		Request: r, room: room, isShared: viewers && h.Live.Playlists.IsPublic(room),
		sight: dvr.Sight{Public: rights.Records || viewers, Private: rights.Records || viewers && rights.Subscribes, Locked: rights.Records},
		meter: &meter{ledger: h.Memory, owner: memory.Owner{Holder: r.Caller.Holder(room.Name, r.Subnet())}, w: w},
	}
	return p, h.Service.View(room, p.sight, p.meter.charge), nil
}

// cacheControl returns shared if every caller may have what belongs to an audience.
func (p pastRequest) cacheControl(audience dvr.Audience, shared string) string {
	if p.isShared && audience == dvr.Public {
		return shared
	}
	return cachePrivatePast
}

// isAnonymous reports whether the caller sees exactly what every caller sees.
func (p pastRequest) isAnonymous() bool { return p.isShared && p.sight == dvr.Sight{Public: true} }

// parseRange reads the query parameters from and to.
func parseRange(r *api.Request) (dvr.Range, error) { return parseRangeAt(r, time.Now()) }

func parseRangeAt(r *api.Request, now time.Time) (span dvr.Range, err error) {
	query := r.URL.Query()
	for _, field := range []struct {
		name      string
		value     *time.Time
		afterDate time.Duration
	}{{"from", &span.From, 0}, {"to", &span.To, 24 * time.Hour}} {
		if text := query.Get(field.name); text != "" {
			*field.value, err = httpx.ParseTime(field.name, text, now, field.afterDate)
			if err != nil {
				return span, err
			}
		}
	}
	if !span.To.IsZero() && !span.From.Before(span.To) {
		return span, problem.Newf("query-malformed", "from (%s) must be before to (%s).", span.From.Format(time.RFC3339), span.To.Format(time.RFC3339))
	}
	return span, nil
}

type spanView struct {
	From     httpx.Time   `json:"from"`
	To       httpx.Time   `json:"to"`
	Open     bool         `json:"open"`
	Audience dvr.Audience `json:"audience"`
	Bytes    int64        `json:"bytes"`
}

type spansView struct {
	Items       []spanView `json:"items"`
	Next        *string    `json:"next"`
	Now         httpx.Time `json:"now"`
	Keep        int        `json:"keep"`
	Unreachable []string   `json:"unreachable"`
}

// spans lists the spans that the caller may see.
func (h *Past) spans(w http.ResponseWriter, r *api.Request) error {
	p, view, err := h.admit(w, r)
	if err != nil {
		return err
	}
	defer p.meter.close()
	span, err := parseRange(r)
	if err != nil {
		return err
	}
	list, unreachable, err := view.Spans(r.Context(), span)
	if err != nil {
		return unlessGone(r, err)
	}
	// Spans do not overlap, and only the end of the last one moves. The digits sort by time.
	key := func(s dvr.Span) string { return strconv.FormatInt(s.To.UnixMilli(), 10) }
	return httpx.WritePageIn(w, r.Request, list, key,
		func(s dvr.Span) spanView {
			return spanView{httpx.Time(s.From), httpx.Time(s.To), s.Open, s.Audience, s.Bytes}
		},
		func(page httpx.Page[spanView]) any {
			return spansView{page.Items, page.Next, httpx.Time(time.Now()), p.room.DVR.Keep, append([]string{}, unreachable...)}
		})
}

// admitPlaylist is admit for a playlist, and also returns its range. It first waits for the last piece
// of a range that has just ended, because players begin near the end of a playlist that still grows.
func (h *Past) admitPlaylist(w http.ResponseWriter, r *api.Request) (p pastRequest, view dvr.View, span dvr.Range, err error) {
	p, view, err = h.admit(w, r)
	if err != nil {
		return p, view, span, err
	}
	span, err = parseRange(r)
	if err == nil && (span.To.IsZero() || span.To.After(time.Now())) {
		return p, view, span, nil
	}
	defer p.meter.close()
	if err != nil {
		return p, view, span, err
	}
	httpx.Stream(w) // it extends the deadlines
	view.AwaitPiece(r.Context(), span.To)
	p, view, err = h.admit(w, r) // the room may have changed during the wait
	return p, view, span, err
}

// index serves the multivariant playlist, whose URLs have the caller's key.
func (h *Past) index(w http.ResponseWriter, r *api.Request) error {
	p, view, span, err := h.admitPlaylist(w, r)
	if err != nil {
		return err
	}
	defer p.meter.close()
	response, err := view.Index(r.Context(), span)
	if err != nil {
		return unlessGone(r, err)
	}
	if r.Caller.Public {
		w.Header().Set("Sluice-Access", "public")
	}
	if p.isAnonymous() {
		return h.sendPlaylist(w, r, response, cachePast)
	}
	key := r.URL.Query().Get(keyParam) // it is passed on as it is, so that it cannot be extended
	if !r.Signed {
		key, err = h.Live.Playlists.SignPast(r.Context(), r.Caller, p.room, access.MaxPlaylistKeyLife)
		if err != nil {
			return err
		}
	}
	body := response.Body
	if key != "" {
		for _, before := range []string{"\n", `URI="`} {
			body = bytes.ReplaceAll(body, []byte(before+dvr.NoKey+"/"), []byte(before+key+"/"))
		}
	}
	if isVLC(r) {
		return h.Live.sendToVLC(w, r, body, cachePrivatePast)
	}
	return h.Live.send(w, r, body, playlistType, cachePrivatePast)
}

func (h *Past) mediaPlaylist(w http.ResponseWriter, r *api.Request, generation, name string) error {
	p, view, span, err := h.admitPlaylist(w, r)
	if err != nil {
		return err
	}
	defer p.meter.close()
	target, _ := strconv.Atoi(r.URL.Query().Get("target")) // without a number, no pieces are joined
	response, audience, err := view.Playlist(r.Context(), generation, name, span, target)
	if err != nil {
		return unlessGone(r, err)
	}
	return h.sendPlaylist(w, r, response, p.cacheControl(audience, cachePast))
}

// file serves a media playlist, an initialization section or a piece.
func (h *Past) file(w http.ResponseWriter, r *api.Request) error {
	generation, name := r.Param("generation"), r.Param("file")
	if hls.IsPlaylist(name) {
		return h.mediaPlaylist(w, r, generation, name)
	}
	p, view, err := h.admit(w, r)
	if err != nil {
		return err
	}
	defer p.meter.close()
	initName, name := splitInit(name)
	file, err := view.Open(r.Context(), generation, name)
	if err != nil {
		return unlessGone(r, err)
	}
	content := file.SectionReader
	if initName != "" {
		init, err := view.Open(r.Context(), generation, initName)
		if err != nil {
			return unlessGone(r, err)
		}
		content = concat(init, file)
	}
	return h.Live.sendMedia(httpx.Stream(w), r, content, p.cacheControl(file.Audience, cachePastMedia))
}

// sendPlaylist charges the body to the request, because a slow client can hold it for longer than
// the cache does.
func (h *Past) sendPlaylist(w http.ResponseWriter, r *api.Request, response *hls.Response, cacheControl string) error {
	if isVLC(r) {
		return h.Live.sendToVLC(httpx.Stream(w), r, response.Body, cacheControl)
	}
	body, compress := response.Body, acceptenc.Gzip(r.Header) && r.Header.Get("Range") == ""
	if compress {
		body = response.Gzip()
	}
	if err := httpx.ChargeBody(w, len(body)); err != nil {
		return err
	}
	w.Header().Set("Vary", "Accept-Encoding")
	if compress {
		w.Header().Set("Content-Encoding", "gzip")
	}
	return h.Live.send(httpx.Stream(w), r, body, playlistType, cacheControl)
}

// unlessGone returns errGone in place of the error of a request that has ended.
func unlessGone(r *api.Request, err error) error {
	if r.Context().Err() != nil {
		return errGone
	}
	return err
}
