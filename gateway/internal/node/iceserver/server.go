// Package iceserver runs the node's TURN server and issues credentials for it and for
// the operator's own STUN and TURN servers.
//
// Each session gets its own credentials. The keys that sign them are in the registry,
// so credentials from one node are valid on all.
package iceserver

import (
	"cmp"
	"crypto/rand"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/pion/turn/v4"

	"github.com/sluicemedia/sluice/internal/base/reach"
)

// credentialLifetime is longer than a session is expected to last, because a TURN
// server may end an allocation when its credentials expire.
const credentialLifetime = 24 * time.Hour

// Server is a STUN or TURN server that is advertised to clients.
type Server struct {
	URI                  string // RFC 7064 or RFC 7065
	username, credential string
	secret               string // shared with the server, to derive credentials from
}

// rank orders servers: TURN over UDP, STUN, TURN over TCP, TURN over TLS. libjuice uses
// only the first servers, and only UDP.
func (s Server) rank() int {
	switch {
	case strings.HasPrefix(s.URI, "turn:") && strings.HasSuffix(s.URI, "?transport=udp"):
		return 0
	case strings.HasPrefix(s.URI, "stun"):
		return 1
	case strings.HasPrefix(s.URI, "turn:"):
		return 2
	default:
		return 3
	}
}

func sortByRank(servers []Server) {
	slices.SortStableFunc(servers, func(a, b Server) int { return cmp.Compare(a.rank(), b.rank()) })
}

// HasSecret reports whether the server's entry contains a password or a shared secret.
func (s Server) HasSecret() bool { return s.secret != "" || s.credential != "" }

// Login returns the credentials for a user, which are empty for a STUN server. The user
// appears in the server's log.
func (s Server) Login(user string) (username, credential string) {
	if s.secret == "" {
		return s.username, s.credential
	}
	username, credential, _ = turn.GenerateLongTermTURNRESTCredentials(s.secret, user, credentialLifetime) // writing to a hash cannot fail
	return username, credential
}

// link returns the Link header of RFC 9725 section 4.6. It includes credential-type
// from the drafts up to 16, which one player still requires.
func (s Server) link(user string) string {
	text := "<" + s.URI + `>; rel="ice-server"`
	if username, credential := s.Login(user); username != "" {
		text += `; username="` + username + `"; credential="` + credential + `"; credential-type="password"`
	}
	return text
}

// RandomUser returns a user name for a client that has no session yet.
func RandomUser() string { return strings.ToLower(rand.Text()[:12]) }

// List advertises the node's TURN server and the operator's servers.
type List struct {
	TURN *TURN
	// External returns the operator's servers, which a reload replaces.
	External func() []Server
}

// servers returns the servers in the order of preference. Within a rank the node's own
// comes first, because it has the shortest path to the media socket.
func (l *List) servers(r *http.Request, user string) []Server {
	servers := slices.Concat(l.TURN.servers(r.Context(), user, reach.Of(r).Near), l.External())
	sortByRank(servers)
	return servers
}

// AddLinks adds one Link header per server, because OBS mishandles a combined one.
// user is the public ID of a session, or a RandomUser.
func (l *List) AddLinks(r *http.Request, h http.Header, user string) {
	for _, s := range l.servers(r, user) {
		h.Add("Link", s.link(user))
	}
}

// RTCIceServer is the dictionary of that name in the browser's WebRTC API.
type RTCIceServer struct {
	URLs       []string `json:"urls"`
	Username   string   `json:"username,omitempty"`
	Credential string   `json:"credential,omitempty"`
}

// ForBrowser returns the servers with credentials for a RandomUser.
func (l *List) ForBrowser(r *http.Request) []RTCIceServer {
	user, out := RandomUser(), []RTCIceServer{}
	for _, s := range l.servers(r, user) {
		username, credential := s.Login(user)
		out = append(out, RTCIceServer{[]string{s.URI}, username, credential})
	}
	return out
}
