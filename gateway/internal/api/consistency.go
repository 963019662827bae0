package api

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

// Consistency says how current this node's copy of the registry must be before a route's
// handler runs. The zero value is Current for POST, PUT, PATCH and DELETE under /v1, and
// otherwise Local.
type Consistency int

const (
	// Current catches up with the leader, or responds with 503.
	Current Consistency = iota + 1
	// PreferCurrent is for actions that take effect on this node and must work without a
	// quorum. If the node cannot catch up promptly, the handler runs with Request.Stale
	// set, and a 404, 409 or 412 becomes a 503.
	PreferCurrent
	// Local uses the copy as it is.
	Local
	// CurrentOrOperator is for what a revoked token must never do. It is Current, except for the
	// operator's static key, which may have to repair a cluster without a quorum, and gets PreferCurrent.
	CurrentOrOperator
)

func (r *Route) consistency() Consistency {
	switch {
	case r.Consistency != 0:
		return r.Consistency
	case r.isControlWrite():
		return Current
	default:
		return Local
	}
}

// catchUp brings the registry up to date and returns r.Stale. It tries once per request.
func (r *Request) catchUp(n *node.Node, c Consistency) error {
	if r.triedCatchUp {
		return r.Stale
	}
	r.triedCatchUp = true
	if c == PreferCurrent {
		r.Stale = n.TryCatchUp(r.Context())
	} else {
		r.Stale = n.CatchUp(r.Context())
	}
	return r.Stale
}

// locateAndAuthorize runs Route.Location and Route.Auth on a registry that is as current as
// the route requires. It catches up after Auth, so that only genuine credentials cause a
// request to the leader, and repeats both stages if the registry has changed.
func (s *Server) locateAndAuthorize(w http.ResponseWriter, r *Request, route *Route) (served bool, err error) {
	stages := func() (served bool, err error) {
		if served, err := route.Location.run(w, r); served || err != nil {
			return served, err
		}
		if err := route.Auth(s.cfg.Access, r); err != nil {
			return false, err
		}
		return false, s.checkRegistry(r, route)
	}
	n, c := s.cfg.Node, route.consistency()
	if c == Local || n == nil || !n.Clustered() {
		return stages()
	}
	applied := n.Registry.Status().Applied
	if served, err := stages(); served || err != nil {
		if !served && mayBeLifted(err) && r.catchUp(n, PreferCurrent) == nil && n.Registry.Status().Applied != applied {
			return stages()
		}
		return served, err
	}
	if c == CurrentOrOperator {
		c = PreferCurrent
		// Without authentication, nothing can have been revoked.
		isOperator := r.hasStaticKey() && r.Caller.AllowsEverywhere(auth.Admin)
		if s.cfg.Access.Enabled() && !isOperator {
			c = Current
		}
	}
	if err := r.catchUp(n, c); err != nil && c == Current {
		return false, err
	}
	if room := r.Room(); room != "" {
		s.cfg.Reconcile(room)
	}
	if n.Registry.Status().Applied == applied {
		return false, nil
	}
	return stages()
}

func (r *Request) hasStaticKey() bool { return r.Caller.Static && !r.Caller.Joined }

// checkRegistry refuses the control API, offers and HLS while the registry may lack revocations, or
// that a room has become private. Running sessions continue. A static key for all rooms keeps the control
// API, so that an operator can repair the cluster and fetch recordings: the node's own key file vouches for it.
func (s *Server) checkRegistry(r *Request, route *Route) error {
	isControl := strings.HasPrefix(route.Path, "/v1/")
	guarded := isControl || route.Opens != "" || isHLS(route.Path)
	if !guarded || r.Method == http.MethodOptions || s.cfg.Node == nil || !s.cfg.Access.Enabled() {
		return nil
	}
	if isControl && r.hasStaticKey() && (r.Caller.AllowsEverywhere(auth.Admin) || r.Caller.AllowsEverywhere(auth.Record)) {
		return nil
	}
	return s.cfg.Node.CheckRegistry()
}

// mayBeLifted reports whether err refuses genuine credentials for a reason in the registry.
func mayBeLifted(err error) bool {
	refusal, ok := errors.AsType[*problem.Error](err)
	return ok && (refusal.Type == "token-revoked" || refusal.Type == "room-locked")
}

// unlessStale returns err, or r.Stale if err describes a state that may be outdated. A client
// would take such a response to mean that nothing is left to do.
func (r *Request) unlessStale(err error) error {
	if err == nil || r.Stale == nil || r.Method == http.MethodGet || r.Method == http.MethodHead {
		return err
	}
	switch t, _ := ProblemOf(err); t.Status {
	case http.StatusNotFound, http.StatusConflict, http.StatusPreconditionFailed:
		return fmt.Errorf("%s in a stale registry: %w", t.Name, r.Stale)
	default:
		return err
	}
}
