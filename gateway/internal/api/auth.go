package api

import (
	"cmp"
	"net/http"
	"strings"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
)

// TicketParam is the query parameter of redirect tickets and event tickets.
const TicketParam = "ticket"

// Auth authenticates a request, sets its Caller and checks the caller's grants.
type Auth func(*access.Authority, *Request) error

// Public is the Auth of a route that needs no credentials, or whose handler checks them.
func Public(*access.Authority, *Request) error { return nil }

// Authenticated accepts any valid token.
func Authenticated(a *access.Authority, r *Request) (err error) {
	r.Caller, err = a.Authenticate(r.Context(), r.Credentials)
	return err
}

// InRoom requires one of the grants in the room of the path.
func InRoom(anyOf ...auth.Grant) Auth {
	return func(a *access.Authority, r *Request) error {
		if err := Authenticated(a, r); err != nil {
			return err
		}
		return a.Authorize(r.Caller, r.Room(), anyOf...)
	}
}

// InSomeRoom requires the grant in at least one room. The handler checks which.
func InSomeRoom(grant auth.Grant) Auth {
	return func(a *access.Authority, r *Request) error {
		err := Authenticated(a, r)
		if err == nil && !r.Caller.AllowsSomewhere(grant) {
			return access.MissingGrant(access.AnyRoom, grant)
		}
		return err
	}
}

// Operator requires the grant admin for all rooms.
func Operator(a *access.Authority, r *Request) error {
	err := Authenticated(a, r)
	if err == nil && !r.Caller.AllowsEverywhere(auth.Admin) {
		return access.MissingGrant(access.AllRooms, auth.Admin)
	}
	return err
}

// credentials reads a request's bearer token: from the Authorization header, a
// WebSocket subprotocol or, if the operator allows it, a WHIP, WHEP or HLS URL.
func (s *Server) credentials(r *http.Request) (c access.Credentials) {
	headers := r.Header.Values("Authorization")
	if user, password, ok := r.BasicAuth(); ok && len(headers) == 1 && allowsBasic(r) {
		headers = []string{"Bearer " + cmp.Or(password, user)}
	}
	if len(headers) == 0 {
		headers = subprotocolTokens(r)
	}
	if len(headers) == 0 && s.cfg.AllowQueryToken && (isEndpoint(r.URL.Path) || isHLS(r.URL.Path)) {
		for _, token := range r.URL.Query()["token"] {
			headers = append(headers, "Bearer "+token)
		}
	}
	c.Token, c.Kind = auth.Bearer(headers, s.cfg.AllowBareToken)
	return c
}

// allowsBasic reports whether a token may come as Basic credentials, as clients
// send them for https://user:TOKEN@host. The node never challenges for them, but
// after a proxy's challenge a browser adds them to the requests of any site.
// Browsers must therefore use Bearer on the control API.
func allowsBasic(r *http.Request) bool {
	return !strings.HasPrefix(r.URL.Path, "/v1/") || r.Header.Get("Origin") == "" && r.Header.Get("Sec-Fetch-Site") == ""
}

// subprotocolTokens returns the WebSocket subprotocols "bearer.TOKEN" as Authorization
// values. A browser cannot set that header on a WebSocket.
func subprotocolTokens(r *http.Request) (headers []string) {
	for _, value := range r.Header.Values("Sec-WebSocket-Protocol") {
		for protocol := range strings.SplitSeq(value, ",") {
			if token, ok := strings.CutPrefix(strings.TrimSpace(protocol), "bearer."); ok {
				headers = append(headers, "Bearer "+token)
			}
		}
	}
	return headers
}

// isEndpoint reports whether a path is a WHIP or WHEP endpoint.
func isEndpoint(path string) bool {
	return strings.HasPrefix(path, "/whip/") || strings.HasPrefix(path, "/whep/")
}

// isHLS reports whether a path is that of an HLS playlist or of its media, live or stored.
func isHLS(path string) bool {
	return strings.HasPrefix(path, "/hls/") || strings.HasPrefix(path, "/dvr/")
}
