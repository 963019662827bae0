package api

import (
	"fmt"
	"log/slog"
	"net/http"
	"path"
	"slices"
	"sync/atomic"

	"github.com/julienschmidt/httprouter"
	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/time/rate"

	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/inflight"
	"github.com/sluicemedia/sluice/gateway/internal/node/metrics"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/node/ratelimit"
)

// Config configures a Server.
type Config struct {
	// Node is the node whose registry Route.Consistency refers to; nil for none. After
	// catching up, Reconcile copies the path's room to the SFU.
	Node      *node.Node
	Reconcile func(room string)

	Access    *access.Authority
	LocalOnly bool // while it has no authentication, the node serves only its own machine
	Origins   Origins
	URLs      URLs
	Aliases   []string // AliasMediaMTX and AliasBroadcastBox

	AllowQueryToken bool // accept ?token= on WHIP, WHEP and HLS URLs
	AllowBareToken  bool // accept an Authorization header without "Bearer"

	InFlight *inflight.Budget // nil for no limit

	// OnEncoder, if not nil, learns the outcome of each WHIP offer that does not come from a page.
	// The reason is the name of a problem type, or "" if the offer was accepted.
	OnEncoder func(room, protocol, reason, detail string)

	Log *slog.Logger
}

// Server serves a fixed set of routes.
type Server struct {
	cfg      Config
	routes   []Route
	router   *httprouter.Router
	failures *ratelimit.Failures
	// logRate limits the log lines about refused requests, so that a flood cannot fill the disk.
	logRate *rate.Limiter

	panics, limited    atomic.Uint64
	requests           *prometheus.HistogramVec
	refusals, problems *prometheus.CounterVec
}

// New returns a Server for the routes. It returns an error if one has no Auth.
func New(cfg Config, routes ...Route) (*Server, error) {
	cfg.URLs.origins = &cfg.Origins
	s := &Server{
		cfg: cfg, routes: withDefaultMethods(routes), router: httprouter.New(),
		failures: ratelimit.NewFailures(), logRate: rate.NewLimiter(2, 20),
		requests: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "sluice_http_request_seconds",
			Help:    "Duration of HTTP requests, by method, route and status.",
			Buckets: []float64{.001, .005, .025, .1, .5, 2.5, 10},
		}, []string{"method", "route", "status"}),
		refusals: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "sluice_session_refused_total",
			Help: "Refused offers, by role and cause. The cause is the problem type of the response.",
		}, []string{"role", "cause"}),
		problems: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "sluice_refused_total",
			Help: "Refused and failed HTTP requests, by problem type.",
		}, []string{"problem"}),
	}
	// Clients do not repeat a POST reliably, and RFC 9725 section 4.5 forbids 301.
	s.router.RedirectTrailingSlash = false
	s.router.RedirectFixedPath = false
	// The router's own responses would be plain text without CORS headers.
	s.router.HandleOPTIONS = false
	s.router.NotFound = s.misdirected("not-found")
	s.router.MethodNotAllowed = s.misdirected("method-not-allowed") // the router sets Allow
	byPattern := map[[2]string][]*Route{}
	for _, route := range s.routes {
		if route.Auth == nil {
			return nil, fmt.Errorf("api: route %s %s has no Auth", route.Method, route.Path)
		}
		if route.Pattern == "" {
			s.router.Handle(route.Method, route.Path, s.handlerOf(&route))
		} else {
			key := [2]string{route.Method, route.Pattern}
			byPattern[key] = append(byPattern[key], &route)
		}
	}
	for key, routes := range byPattern {
		s.router.Handle(key[0], key[1], s.handlerOf(routes...))
	}
	return s, nil
}

// handlerOf serves the route whose last segment is the request's, or else the first.
func (s *Server) handlerOf(routes ...*Route) httprouter.Handle {
	return func(w http.ResponseWriter, r *http.Request, p httprouter.Params) {
		route := routes[0]
		for _, other := range routes[1:] {
			if path.Base(other.Path) == path.Base(r.URL.Path) {
				route = other
			}
		}
		s.serve(w, r, p, route)
	}
}

// withDefaultMethods adds the HEAD and OPTIONS routes.
func withDefaultMethods(routes []Route) []Route {
	all := slices.Clone(routes)
	accepts := map[string]string{}
	for _, route := range routes {
		if route.Accepts != "" {
			accepts[route.Path] = route.Accepts
		}
	}
	for _, route := range routes {
		if route.Method == http.MethodGet {
			route.Method = http.MethodHead // net/http omits the body
			all = append(all, route)
		}
		if !slices.ContainsFunc(all, func(r Route) bool { return r.Path == route.Path && r.Method == http.MethodOptions }) {
			all = append(all, Route{Method: http.MethodOptions, Path: route.Path, Pattern: route.Pattern, Auth: Public, Handler: Options(accepts[route.Path])})
		}
	}
	return all
}

// Options returns a handler for OPTIONS that announces a media type for POST, if one is
// given. The pipeline adds the CORS headers. Browsers send no token in a preflight.
func Options(accepts string) Handler {
	return func(w http.ResponseWriter, _ *Request) error {
		if accepts != "" {
			w.Header().Set("Accept-Post", accepts)
		}
		w.Header().Set("Content-Length", "0")
		w.WriteHeader(http.StatusOK)
		return nil
	}
}

// Routes returns the routes, including those for HEAD and OPTIONS.
func (s *Server) Routes() []Route { return slices.Clone(s.routes) }

// Handler returns the handler for requests from clients.
func (s *Server) Handler() http.Handler {
	return httpx.TrimTrailingSlash(s.withAliases(withPublicationParam(s.router)))
}

// PeerHandler returns the handler for requests that other nodes proxy, whose paths are
// canonical already.
func (s *Server) PeerHandler() http.Handler { return s.router }

// ProblemHandler returns a handler that responds to every request with one problem type.
func (s *Server) ProblemHandler(name string) http.Handler {
	route := failingRoute("none", problem.New(name))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.serve(w, r, nil, route) })
}

func failingRoute(path string, err error) *Route {
	return &Route{Path: path, Auth: Public, Handler: func(http.ResponseWriter, *Request) error { return err }}
}

// Collect is a metrics.Source.
func (s *Server) Collect(out metrics.Sink) {
	s.requests.Collect(out)
	s.refusals.Collect(out)
	s.problems.Collect(out)
	metrics.Counter(out, "sluice_http_panics_total", "Panics in request handlers; each is a bug.", s.panics.Load())
	metrics.Counter(out, "sluice_http_limited_total", "Failed requests that got status 429 because their address had too many failures.", s.limited.Load())
}
