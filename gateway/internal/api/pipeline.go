package api

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"runtime/debug"
	"strconv"
	"strings"
	"time"

	"github.com/julienschmidt/httprouter"

	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/inflight"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/diskspace"
	"github.com/sluicemedia/sluice/internal/base/name"
)

// serve runs the pipeline for one request.
func (s *Server) serve(w http.ResponseWriter, raw *http.Request, params httprouter.Params, route *Route) {
	start, id := time.Now(), noderpc.HopOf(raw).RequestID
	if id == "" {
		id = rand.Text()[:16]
	}
	if route.Frequent {
		setMinimalHeaders(w.Header(), id)
	} else {
		setCommonHeaders(w.Header(), id)
	}
	raw, release := s.cfg.InFlight.Hold(w, raw, params.ByName("room"))
	defer release()
	r := &Request{Request: raw, Params: params, Credentials: s.credentials(raw), urls: &s.cfg.URLs}
	out := &statusWriter{ResponseWriter: w, budget: s.cfg.InFlight, request: raw, served: r, route: route}

	err := inflight.Err(raw.Context())
	if err == nil {
		err = r.unlessStale(s.runStages(out, r, route))
	}
	if out.status == 0 {
		err = cmp.Or(inflight.Err(raw.Context()), httpx.TimeoutErr(raw.Context()), err)
	}

	var problemType string
	if err != nil && out.status == 0 {
		if route.Frequent && !errors.Is(err, inflight.ErrEvicted) { // a refusal in a flood must be cheap
			setCommonHeaders(w.Header(), id)
		}
		if err = s.limitFailures(out, r, route, err); err != nil {
			problemType = writeProblem(out, raw, err, id).Name
			s.problems.WithLabelValues(problemType).Inc()
		}
	}
	res := result{id, cmp.Or(out.status, http.StatusOK), problemType, time.Since(start), err}
	s.observe(r, route, res)
	s.reportEncoder(r, route, res)
}

// runStages runs the stages up to the handler. It turns a panic into an error.
func (s *Server) runStages(w http.ResponseWriter, r *Request, route *Route) (err error) {
	defer func() {
		if v := recover(); v != nil {
			s.panics.Add(1)
			s.cfg.Log.Error("handler panicked", "route", route.Path, "panic", fmt.Sprint(v), "stack", string(debug.Stack()))
			err = fmt.Errorf("api: panic: %v", v)
		}
	}()
	if err := checkPath(r); err != nil {
		return err
	}
	if err := s.checkSecrets(r); err != nil {
		return err
	}
	if err := s.checkOrigin(r, route); err != nil {
		return err
	}
	if err := checkTrailingSlash(r, route); err != nil {
		return err
	}
	if served, err := s.locateAndAuthorize(w, r, route); served || err != nil {
		return err
	}
	if err := checkQuery(r, route); err != nil {
		return err
	}
	if err := checkDestructive(w, r, route); err != nil {
		return err
	}
	if served, err := route.Place.run(w, r); served || err != nil {
		return err
	}
	nameWriter(r, route)
	return route.Handler(w, r)
}

// nameWriter charges a request's changes of the registry to its caller. Those of other requests count as
// the node's own, which must leave the last disk space to moderators.
func nameWriter(r *Request, route *Route) {
	if r.Method != http.MethodGet && strings.HasPrefix(route.Path, "/v1/") {
		r.Request = r.WithContext(diskspace.WithWriter(r.Context(), r.Caller.Writer(r.Room())))
	}
}

func (l Location) run(w http.ResponseWriter, r *Request) (served bool, err error) {
	if l == nil {
		return false, nil
	}
	return l(w, r)
}

// setMinimalHeaders makes one allocation for all values.
func setMinimalHeaders(h http.Header, requestID string) {
	values := []string{requestID, "nosniff", "*", "*"}
	for i, name := range [...]string{"X-Request-Id", "X-Content-Type-Options", "Access-Control-Allow-Origin", "Access-Control-Expose-Headers"} {
		h[name] = values[i : i+1 : i+1]
	}
}

func setCommonHeaders(h http.Header, requestID string) {
	setMinimalHeaders(h, requestID)
	h.Set("Cache-Control", httpx.NoStore) // a CDN stores what has none; handlers may replace it
	h.Set("Referrer-Policy", "no-referrer")
	// In the Fetch standard, "*" does not cover Authorization.
	h.Set("Access-Control-Allow-Headers", "Authorization, Content-Type, If-Match, If-None-Match, ETag, Link, Prefer, Last-Event-ID, Idempotency-Key")
	h.Set("Access-Control-Allow-Methods", "OPTIONS, GET, HEAD, POST, PUT, PATCH, DELETE")
	h.Set("Access-Control-Expose-Headers", "Location, ETag, Link, Accept-Patch, Accept-Post, Retry-After, WWW-Authenticate, Preference-Applied, Idempotency-Replayed, Sluice-Access, Sluice-Encryption, Sluice-Fallback, Sluice-Latency, Access-Control-Allow-Methods")
	h.Set("Access-Control-Max-Age", "86400")
}

// checkPath requires valid names, no empty segment and no escaped slash, which the
// router would have taken for a separator.
func checkPath(r *Request) error {
	if strings.Contains(strings.ToLower(r.URL.RawPath), "%2f") {
		return problem.New("not-found")
	}
	for _, p := range r.Params {
		switch {
		case (p.Key == "room" || p.Key == "publication") && !name.Valid(p.Value):
			return problem.Newf("not-found", "The %s name is not valid. A name has 1 to 64 ASCII letters, digits, dots, underscores or hyphens, and does not begin with a dot.", p.Key)
		case p.Value == "" || p.Value == "/":
			return problem.New("not-found")
		}
	}
	return nil
}

// checkSecrets refuses a path that has a key or token in the place of a name.
func (s *Server) checkSecrets(r *Request) error {
	ctx, a, token := r.Context(), s.cfg.Access, r.Credentials.Token
	for _, p := range r.Params {
		// A deletion shows the name to no one, and an earlier release may have stored it.
		isName := (p.Key == "publication" || p.Key == "name") && r.Method != http.MethodDelete
		if p.Key == "room" && a.IsSecretRoom(ctx, p.Value, token) || isName && a.IsSecret(ctx, p.Value, token) {
			return problem.Newf("not-found", "A key is in the place of a name. Leave it out of the URL, and send it as the bearer token.")
		}
	}
	return nil
}

// SilentError is an error that counts towards the limit on failed requests, but is
// not shown: within the limit, Fallback responds instead.
type SilentError struct {
	Err      error
	Fallback Handler
}

func (e *SilentError) Error() string { return e.Err.Error() }
func (e *SilentError) Unwrap() error { return e.Err }

// limitFailures counts a client's mistake and returns the error to respond with, which
// is too-many-failures beyond the limit. Pages are exempt, because they hold no secrets.
// For HLS only a wrong token or key counts: a CDN is one address, and its viewers ask for
// expired segments and ended streams all the time.
func (s *Server) limitFailures(w http.ResponseWriter, r *Request, route *Route, err error) error {
	t, _ := ProblemOf(err)
	guarded := isEndpoint(route.Path) || strings.HasPrefix(route.Path, "/s/") || strings.HasPrefix(route.Path, "/v1/") ||
		isHLS(route.Path) && t.Name == "invalid-token"
	if guarded && isClientMistake(t.Status) && !s.failures.Allow(r.Subnet()) {
		s.limited.Add(1)
		return problem.New("too-many-failures")
	}
	if silent, ok := errors.AsType[*SilentError](err); ok {
		return silent.Fallback(w, r)
	}
	return err
}

// isClientMistake excludes statuses that depend on the node's state, and those that
// have their own limit.
func isClientMistake(status int) bool {
	switch status {
	case http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound,
		http.StatusRequestTimeout, http.StatusRequestEntityTooLarge, http.StatusUnsupportedMediaType, http.StatusUnprocessableEntity:
		return true
	default:
		return false
	}
}

// result is the outcome of a request.
type result struct {
	id       string
	status   int
	problem  string // "" if no problem document was written
	duration time.Duration
	err      error
}

// observe counts and logs a request. It logs the route and not the path, because a
// session URL is a secret.
func (s *Server) observe(r *Request, route *Route, res result) {
	method := r.Method
	switch method {
	case http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete, http.MethodOptions:
	default:
		method = "other" // clients must not create label values
	}
	s.requests.WithLabelValues(method, route.Path, strconv.Itoa(res.status)).Observe(res.duration.Seconds())

	if res.err == nil && res.status < http.StatusInternalServerError && !s.cfg.Log.Enabled(r.Context(), slog.LevelDebug) {
		return // before the arguments are allocated
	}
	log, message := s.cfg.Log.Debug, "request answered"
	if res.problem != "" && route.Opens != "" {
		s.refusals.WithLabelValues(string(route.Opens), res.problem).Inc()
		// OBS and ffmpeg do not show why an offer was refused, so the operator needs the
		// log. Viewers that wait for a publisher are normal.
		if res.problem != "not-live" && s.logRate.Allow() {
			log, message = s.cfg.Log.Info, "session refused"
		}
	} else if (res.problem == "insufficient-scope" || res.problem == "origin-refused") && s.logRate.Allow() {
		log, message = s.cfg.Log.Info, "request refused"
	}
	if res.status >= http.StatusInternalServerError && res.status != http.StatusServiceUnavailable {
		log, message = s.cfg.Log.Error, "request failed"
	}
	room, err := r.Room(), res.err
	if s.roomMayBeSecret(r, res) {
		room, err = s.hideUnknownRoom(room, err)
	}
	log(message, "request", res.id, "method", r.Method, "route", route.Path, "room", room,
		"status", res.status, "problem", res.problem, "duration_ms", res.duration.Milliseconds(), "err", err)
}

// roomMayBeSecret reports whether the room of a request may contain a key, an invite or a token.
func (s *Server) roomMayBeSecret(r *Request, res result) bool {
	room, token := r.Room(), r.Credentials.Token
	if !name.Valid(room) || access.ResemblesInvite(room) {
		return true
	}
	// Without valid credentials, it may be a token that only the auth webhook knows.
	refused := res.status == http.StatusUnauthorized || res.problem == "too-many-failures"
	return refused || token == "" && s.cfg.Access.Enabled() || s.cfg.Access.IsSecret(r.Context(), room, token)
}

// statusWriter records the status of a response, adapts its URLs, and charges its body to the request.
type statusWriter struct {
	http.ResponseWriter
	status  int // 0 until the response has begun
	budget  *inflight.Budget
	request *http.Request
	served  *Request
	route   *Route
}

// ChargeBody supports httpx.ChargeBody.
func (w *statusWriter) ChargeBody(size int) error { return w.budget.ChargeBody(w.request, int64(size)) }

func (w *statusWriter) WriteHeader(status int) {
	if w.status == 0 && status >= http.StatusOK {
		w.status = status
		w.served.rebaseHeaders(w.Header(), w.route)
	}
	w.ResponseWriter.WriteHeader(status)
}

func (w *statusWriter) Write(b []byte) (int, error) {
	if w.status == 0 {
		w.status = http.StatusOK
	}
	return w.ResponseWriter.Write(b)
}

// Unwrap supports http.ResponseController.
func (w *statusWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
