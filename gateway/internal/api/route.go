package api

import (
	"net/http"
	"net/netip"

	"github.com/julienschmidt/httprouter"

	"github.com/sluicemedia/sluice/cluster/link"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/gateway/internal/node/ratelimit"
	"github.com/sluicemedia/sluice/internal/rtc/session"
)

// Route describes one method of one path. A GET route also serves HEAD, and each path
// without an OPTIONS route gets a default one.
type Route struct {
	Method, Path string // Path is an httprouter pattern
	// Pattern replaces Path in the router, which does not allow a fixed segment beside
	// another route's parameter. The route must then check that segment itself. Routes that share
	// a Pattern differ in their last segment, and the first of them gets all others.
	Pattern string

	Location Location // nil if any node can serve the request
	Auth     Auth     // required; use Public for none
	Place    Location // like Location, but runs after Auth
	Handler  Handler

	// Consistency says how current the registry must be.
	Consistency Consistency
	// Origin says which web pages may call a route under /v1 while the node has no
	// authentication.
	Origin OriginPolicy
	// Query lists the query parameters of a write under /v1, which refuses all others.
	Query []string
	// Accepts is the media type that OPTIONS announces in Accept-Post, if any.
	Accepts string
	// Opens is the role of the session that the request opens, if any. Refusals of such
	// requests are logged and counted separately.
	Opens session.Role
	// Frequent marks a route that each viewer requests several times a second. Its
	// successful responses omit the headers that only a CORS preflight needs.
	Frequent bool
	// Destructive marks a route without a body that deletes or ends something, although its
	// method is not DELETE. Like a DELETE, it refuses a body.
	Destructive bool
}

// Media types for Route.Accepts.
const (
	JSON = "application/json"
	SDP  = "application/sdp"
)

// Handler writes a response or returns an error. An error after the response has begun
// is only logged.
type Handler func(http.ResponseWriter, *Request) error

// Location decides where a request is served. It returns true if it has responded,
// usually with another node's response, and false to continue on this node.
type Location func(http.ResponseWriter, *Request) (served bool, err error)

// Request is a parsed request.
type Request struct {
	*http.Request
	Params      httprouter.Params
	Credentials access.Credentials

	// Route.Auth sets these.
	Caller access.Principal
	Signed bool // a signed URL stands in for Caller

	// Untrusted is set for a page that may not use the control API; see MarkedOrigins.
	Untrusted bool

	// Stale is the error with which the node failed to catch up, for a route with
	// PreferCurrent. A handler returns it instead of deciding on a registry write.
	Stale        error
	triedCatchUp bool

	urls     *URLs // nil outside a Server
	body     []byte
	buffered bool // body holds the request body
}

// Param returns a parameter of the path.
func (r *Request) Param(name string) string { return r.Params.ByName(name) }

// Room returns the path's parameter "room".
func (r *Request) Room() string { return r.Param("room") }

// isProxied reports whether another node has passed on the request, and will pass on the response.
func (r *Request) isProxied() bool { return link.From(r.Request) != "" }

// Subnet returns the client's address as rate limits count it.
func (r *Request) Subnet() netip.Addr { return ratelimit.Subnet(httpx.RemoteAddr(r.Request)) }

// Hops returns the number of nodes that have proxied or redirected the request.
func (r *Request) Hops() int { return noderpc.HopOf(r.Request).Count }

// ReadBody returns the request body and rewinds it, so that each call allows the
// request to be proxied or handled again.
func (r *Request) ReadBody(w http.ResponseWriter) (_ []byte, err error) {
	if !r.buffered {
		r.body, err = httpx.ReadBody(w, r.Request)
		if err != nil {
			return nil, err
		}
		r.buffered = true
	}
	r.Request = httpx.WithBody(r.Request, r.body)
	return r.body, nil
}

// ReadJSON decodes the request body into v; see httpx.DecodeJSON.
func (r *Request) ReadJSON(w http.ResponseWriter, v any) error {
	body, err := r.ReadBody(w)
	if err != nil {
		return err
	}
	return httpx.DecodeJSON(w, r.Request, body, v)
}
