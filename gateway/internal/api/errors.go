package api

import (
	"cmp"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"net/http"
	"strconv"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/room/webhook"
	"github.com/sluicemedia/sluice/internal/base/jsonbody"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/rtc/sse"
	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/web"
	"github.com/sluicemedia/sluice/whep"
)

// sentinels maps the errors of other packages to problem types. The first match wins.
var sentinels = []struct {
	err  error
	name string
}{
	{auth.ErrInvalid, "invalid-token"},
	{auth.ErrExpired, "token-expired"},
	{auth.ErrNotYet, "token-not-yet-valid"},
	{auth.ErrUnavailable, "auth-unavailable"},
	{session.ErrNotFound, "session-not-found"},
	{session.ErrMediaType, "media-type"},
	{session.ErrTooLarge, "too-large"},
	{session.ErrTimeout, "too-slow"},
	{session.ErrUnanswered, "offer-unanswered"},
	{session.ErrAnswered, "sdp-unexpected"},
	{session.ErrPrecondition, "precondition-failed"},
	{session.ErrPreconditionRequired, "precondition-missing"},
	{session.ErrClosed, "stopping"},
	{session.ErrTooMany, "overloaded"},
	{session.ErrRateLimited, "too-many-requests"},
	{sfu.ErrNoLayer, whep.ProblemLayer},
	{webhook.ErrNotFound, "dead-letter-not-found"},
	{sse.ErrNoStream, "stream-not-found"},
	{sse.ErrTooManyStreams, "too-many-streams"},
	{events.ErrTooManyListeners, "too-many-listeners"},
	{events.ErrTooManyMessages, "too-many-messages"},
	{events.ErrTooManyParticipants, "too-many-participants"},
	{events.ErrNoParticipant, "participant-not-found"},
	{events.ErrNotParticipant, "not-a-participant"},
	{events.ErrCommand, "json-malformed"},
	{events.ErrClosed, "stopping"},
	{recording.ErrNotFound, "recording-not-found"},
	{recording.ErrRunning, "recording-running"},
	{recording.ErrBusy, "recording-unfinished"},
	{recording.ErrNoComposite, "composite-not-found"},
	{recording.ErrNoSpace, "disk-full"},
	{recording.ErrDisk, "disk-failed"},
	{recording.ErrStore, "store-unavailable"},
	{recording.ErrClosed, "stopping"},
	{sfu.ErrPublicationBusy, "publication-busy"},
	{sfu.ErrNotLive, "not-live"},
	{sfu.ErrPublicationNotFound, "publication-not-found"},
	{sfu.ErrRoomNotFound, "room-not-found"},
	{sfu.ErrRoomExists, "room-exists"},
	{sfu.ErrTooMany, "room-full"},
	{sfu.ErrTooManyRooms, "room-limit"},
	{sfu.ErrName, "not-found"},
	{cluster.ErrExists, "room-exists"},
	{cluster.ErrNotFound, "room-not-found"},
	{cluster.ErrConflict, "room-changed"},
	{cluster.ErrRequestReused, "idempotency-key-reused"},
	{cluster.ErrNoLeader, "registry-unavailable"},
	{cluster.ErrUpgrade, "upgrade-pending"},
	{cluster.ErrInvalid, "field-invalid"},
	{noderpc.ErrUnreachable, "node-unreachable"},
	{sfu.ErrClosed, "stopping"},
}

// ViewerError marks the error of a WHEP offer, which never gets status 400. A widely used
// player takes that status as a request to use a draft protocol of 2022.
type ViewerError struct{ Err error }

func (e ViewerError) Error() string { return e.Err.Error() }
func (e ViewerError) Unwrap() error { return e.Err }

// ProblemOf returns the problem type of an error, and a detail that is safe to show to
// the client. Unknown errors have the type "internal" and no detail.
func ProblemOf(err error) (t problem.Type, detail string) {
	name, detail := classify(err)
	t, known := problem.Lookup(name)
	if !known {
		detail = ""
	}
	if _, viewer := errors.AsType[ViewerError](err); viewer && t.Status == http.StatusBadRequest {
		t.Status = http.StatusUnprocessableEntity
	}
	return t, detail
}

func classify(err error) (name, detail string) {
	if e, ok := errors.AsType[*problem.Error](err); ok {
		return e.Type, e.Detail
	}
	if e, ok := errors.AsType[*negotiate.OfferError](err); ok {
		return e.Problem, e.Detail
	}
	if errors.Is(err, sfu.ErrOffAir) {
		return "unauthorized", "While a room has a program, only what is on air and the mix are public. Play the room without a publication, send a token, or reset the room's program."
	}
	if errors.Is(err, events.ErrTooManyRooms) {
		return "too-many-listeners", "Create the room first, or try again in a minute (" + err.Error() + ")."
	}
	if errors.Is(err, memory.ErrShort) {
		return "overloaded", "The node is short of memory, and this client or room uses the most. Close a session, or retry later."
	}
	if e, ok := errors.AsType[*jsonbody.Error](err); ok {
		return "json-malformed", e.Detail
	}
	if e, ok := errors.AsType[*events.DraftError](err); ok {
		return "field-invalid", e.Detail
	}
	for _, s := range sentinels {
		if errors.Is(err, s.err) {
			return s.name, ""
		}
	}
	return "", ""
}

// Document is a problem document (RFC 9457).
type Document struct {
	Type      string `json:"type"`
	Title     string `json:"title"`
	Status    int    `json:"status"`
	Detail    string `json:"detail"`
	RequestID string `json:"request_id,omitempty"`
	// Advice is what a page tells its user.
	Advice *web.Advice `json:"advice,omitempty"`
	// Publications lists the live publications of a room that has no program.
	Publications []string `json:"publications,omitempty"`
}

// DocumentOf returns the problem document for an error, without a request ID. The text
// of err itself is never included.
func DocumentOf(err error) Document {
	t, detail := ProblemOf(err)
	doc := Document{Type: "/problems/" + t.Name, Title: t.Title, Status: t.Status, Detail: cmp.Or(detail, t.Remedy)}
	doc.Advice = web.AdviceFor(t.Name, doc.Detail)
	if e, ok := errors.AsType[*problem.Error](err); ok {
		doc.Publications = e.Publications
	}
	return doc
}

// writeProblem responds with the problem document for err, or with a page if a browser
// asks, and returns the problem's type.
func writeProblem(w http.ResponseWriter, r *http.Request, err error, requestID string) problem.Type {
	t, _ := ProblemOf(err)
	h := w.Header()
	switch t.Status {
	case http.StatusUnauthorized, http.StatusForbidden:
		h.Set("WWW-Authenticate", challenge(t, err))
	case http.StatusUnsupportedMediaType:
		switch {
		case h.Get("Accept-Patch") != "" || h.Get("Accept-Post") != "": // set by the handler
		case r.Method == http.MethodPatch:
			h.Set("Accept-Patch", "application/trickle-ice-sdpfrag")
		default:
			h.Set("Accept-Post", SDP)
		}
	}
	if t.RetryAfter > 0 && h.Get("Retry-After") == "" {
		h.Set("Retry-After", strconv.Itoa(jitter(t.RetryAfter)))
	}
	// The handler may have set these for a successful response.
	for _, name := range []string{"Location", "ETag", "Link"} {
		h.Del(name)
	}
	doc := DocumentOf(err)
	doc.RequestID = requestID
	var body []byte
	if prefersHTML(r) {
		body = errorPage(doc).Render(h, r)
	} else {
		body, _ = json.Marshal(doc) // strings and a number always encode
		h.Set("Content-Type", "application/problem+json")
	}
	h.Add("Vary", "Accept")
	h.Set("Content-Length", strconv.Itoa(len(body)))
	h.Set("Cache-Control", httpx.NoStore)
	w.WriteHeader(t.Status)
	if r.Method != http.MethodHead {
		_, _ = w.Write(body) // fails only if the client has disconnected
	}
	return t
}

// challenge returns the WWW-Authenticate header of a 401 or 403 (RFC 6750 section 3).
func challenge(t problem.Type, err error) string {
	const realm = `Bearer realm="sluice"`
	switch e, ok := errors.AsType[*problem.Error](err); {
	case t.Name == "unauthorized":
		return realm
	case t.Status == http.StatusUnauthorized:
		return realm + `, error="invalid_token"`
	case ok && e.Scope != "":
		return realm + `, error="insufficient_scope", scope="` + e.Scope + `"`
	default:
		return realm + `, error="insufficient_scope"`
	}
}

// jitter returns mean plus or minus a third, and at least 1, so that refused clients do
// not all retry at once.
func jitter(mean int) int {
	spread := max(1, mean/3)
	return max(1, mean-spread+rand.IntN(2*spread+1)) //nolint:gosec // not a secret
}
