package api

import (
	"net/http"
	"slices"
	"strings"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/name"
)

// Products whose URLs a Server can accept, so that encoders and players keep their
// settings after a migration.
const (
	AliasMediaMTX     = "mediamtx"      // /{room}/whip and /{room}/whep
	AliasBroadcastBox = "broadcast-box" // /api/whip and /api/whep; the bearer token names the room
)

// withAliases rewrites the paths of the configured aliases. It runs before the router,
// because httprouter does not allow /:room/whip beside /whip/:room (ADR 27).
func (s *Server) withAliases(next http.Handler) http.Handler {
	if len(s.cfg.Aliases) == 0 {
		return next
	}
	mediaMTX := slices.Contains(s.cfg.Aliases, AliasMediaMTX)
	broadcastBox := slices.Contains(s.cfg.Aliases, AliasBroadcastBox)
	reserved := map[string]bool{} // the first segments of routes cannot be rooms in an alias
	for _, route := range s.routes {
		first, _, _ := strings.Cut(strings.TrimPrefix(route.Path, "/"), "/")
		reserved[first] = true
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		first, endpoint, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
		switch {
		case endpoint != "whip" && endpoint != "whep":
		case broadcastBox && first == "api":
			s.serveBroadcastBox(w, r, next, endpoint)
			return
		case mediaMTX && !reserved[first] && name.Valid(first):
			r = httpx.WithPath(r, "/"+endpoint+"/"+first)
		}
		next.ServeHTTP(w, r)
	})
}

// serveBroadcastBox passes a request to the endpoint of the room that its token names.
func (s *Server) serveBroadcastBox(w http.ResponseWriter, r *http.Request, next http.Handler, endpoint string) {
	room := "main" // other methods get the same response for every room
	switch path := "/api/" + endpoint; r.Method {
	case http.MethodOptions:
		s.serve(w, r, nil, &Route{Path: path, Auth: Public, Handler: Options(SDP)})
		return
	case http.MethodPost:
		var err error
		if room, err = s.roomOfToken(r); err != nil {
			s.serve(w, r, nil, failingRoute(path, err))
			return
		}
	}
	next.ServeHTTP(w, httpx.WithPath(r, "/"+endpoint+"/"+room))
}

// roomOfToken returns the only room of the request's token. Without authentication the
// token is the room's name.
func (s *Server) roomOfToken(r *http.Request) (string, error) {
	c := s.credentials(r)
	switch {
	case s.cfg.Access.Enabled():
		if n := s.cfg.Node; n != nil { // its registry may lack the stream key so far
			if err := n.AwaitStart(r.Context()); err != nil {
				return "", err
			}
		}
		caller, err := s.cfg.Access.Authenticate(r.Context(), c)
		if err != nil {
			return "", err
		}
		if room, ok := caller.Room(); ok {
			return room, nil
		}
		return "", problem.Newf("alias-without-room", "The token is for several rooms. Use the URL /whip/{room} or /whep/{room}.")
	case c.Kind == auth.NoCredentials:
		return "", problem.New("unauthorized")
	case c.Kind != auth.BearerToken || !name.Valid(c.Token):
		return "", problem.New("alias-without-room")
	}
	return c.Token, nil
}
