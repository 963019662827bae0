package media

import (
	"errors"
	"net/http"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/gateway/internal/room"
	"github.com/sluicemedia/sluice/gateway/internal/room/sessioninfo"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sse"
	"github.com/sluicemedia/sluice/whep"
	"github.com/sluicemedia/sluice/whip"
)

// Sessions serves the session URLs, under /s.
type Sessions struct {
	Node      *node.Node
	Access    *access.Authority
	Proxy     *noderpc.Proxy
	Table     *session.Table
	Directory *sessioninfo.Directory
	WHIP      *whip.Endpoint
	WHEP      *whep.Endpoint
	// RequireAuth makes a token mandatory, in addition to the session URL.
	RequireAuth bool
	// Transcoder decides the warning about HLS.
	Transcoder room.Transcoder
}

// Routes returns the routes of a session.
func (s *Sessions) Routes() []api.Route {
	routes := []api.Route{
		{Method: "GET", Path: "", Auth: s.authorize, Handler: s.get},
		{Method: "PATCH", Path: "", Auth: s.authorize, Handler: s.patch},
		{Method: "DELETE", Path: "", Auth: s.authorize, Handler: s.delete},
		{Method: "POST", Path: "/refresh", Auth: api.Public, Handler: s.refresh}, // the handler verifies the new token
		{Method: "GET", Path: "/status", Auth: s.authorize, Handler: s.status},
		{Method: "GET", Path: "/events", Auth: s.authorize, Handler: s.withEvents(getEvents)},
		{Method: "POST", Path: "/events", Auth: s.authorize, Handler: s.withEvents(s.createStream), Accepts: api.JSON},
		{Method: "GET", Path: "/events/:stream", Auth: s.authorizeStream, Handler: s.withEvents(getStream)},
		{Method: "DELETE", Path: "/events/:stream", Auth: s.authorize, Handler: s.withEvents(deleteStream)},
		{Method: "POST", Path: "/layer", Auth: s.authorize, Handler: s.selectLayer, Accepts: api.JSON},
		{Method: "DELETE", Path: "/layer", Auth: s.authorize, Handler: s.resetLayer},
	}
	for i := range routes {
		routes[i].Path, routes[i].Location = "/s/:session"+routes[i].Path, s.locate
	}
	return routes
}

func sessionID(r *api.Request) string { return r.Param("session") }

// locate proxies a request to the node that created the session. It never redirects,
// because clients need not follow a redirect of a session URL (RFC 9725 section 4.5).
func (s *Sessions) locate(w http.ResponseWriter, r *api.Request) (served bool, err error) {
	id := node.OfSession(sessionID(r))
	if !s.Node.Clustered() || id == s.Node.ID {
		return false, nil
	}
	if s.Node.Alive(id) {
		if err := s.Proxy.Forward(w, r.Request, id); !errors.Is(err, noderpc.ErrUnreachable) || r.Method != http.MethodDelete {
			return true, err
		}
	}
	return true, s.serveLost(w, r)
}

// serveLost responds for a session that has ended with its node, if it ever existed.
func (s *Sessions) serveLost(w http.ResponseWriter, r *api.Request) error {
	if err := s.authorize(s.Access, r); err != nil {
		return err
	}
	switch {
	case !session.IsID(sessionID(r)):
		return session.ErrNotFound
	case r.Method == http.MethodDelete:
		w.WriteHeader(http.StatusOK) // OBS treats any other status as a failure
	case r.Method == http.MethodGet && r.Param("stream") != "":
		w.WriteHeader(http.StatusNoContent) // stops an EventSource from reconnecting
	default:
		return session.ErrNotFound
	}
	return nil
}

// authorize guards a session URL. By default the URL is a capability and needs no token,
// because several encoders send none on DELETE, but a wrong token is refused.
func (s *Sessions) authorize(a *access.Authority, r *api.Request) error {
	return s.checkToken(a, r, s.RequireAuth)
}

// authorizeStream guards a session's event stream. It never requires a token: an
// EventSource cannot send one, and the stream's URL has its own secret.
func (s *Sessions) authorizeStream(a *access.Authority, r *api.Request) error {
	return s.checkToken(a, r, false)
}

func (s *Sessions) checkToken(a *access.Authority, r *api.Request, required bool) (err error) {
	anonymous := r.Credentials.Kind == auth.NoCredentials
	if anonymous && !required {
		return nil
	}
	info, notFound := s.Table.Status(sessionID(r))
	public := access.AdmissionOf(info.Labels).IsPublic()
	if anonymous && public {
		return nil
	}
	r.Caller, err = a.Resume(r.Context(), r.Credentials)
	if err != nil || public || notFound != nil || info.State == "ended" { // the handler reports the last two
		return err
	}
	return a.Authorize(r.Caller, info.Labels.Room, grantOf(info.Role))
}

// grantOf returns the grant that a session of the role requires.
func grantOf(role session.Role) auth.Grant {
	if role == session.RolePublisher {
		return auth.Publish
	}
	return auth.Subscribe
}

func (s *Sessions) get(w http.ResponseWriter, r *api.Request) error {
	if _, err := s.Table.Find(sessionID(r)); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

func (s *Sessions) patch(w http.ResponseWriter, r *api.Request) error {
	return s.Table.Patch(w, r.Request, sessionID(r))
}

func (s *Sessions) delete(w http.ResponseWriter, r *api.Request) error {
	return s.Table.Delete(w, r.Request, sessionID(r))
}

type statusResponse struct {
	sessioninfo.Session
	Warning *warning `json:"warning,omitempty"`
}

// warning tells a publisher why some viewers cannot watch a healthy session.
type warning struct {
	Title string `json:"title"`
	Next  string `json:"next"` // what to do
}

// status describes the session to its client, also for a minute after its end.
func (s *Sessions) status(w http.ResponseWriter, r *api.Request) error {
	info, err := s.Table.Status(sessionID(r))
	if err != nil {
		return err
	}
	view := statusResponse{Session: s.Directory.Describe(info)}
	view.Offsets = s.WHEP.Offsets(sessionID(r))
	if info.Role == session.RolePublisher {
		settings, _ := s.Node.Registry.Room(info.Labels.Room) // an unregistered room has no HLS
		for _, t := range view.Tracks {
			if room.BlocksHLS(settings, info.Labels.Publication, t.Codec, s.Transcoder) {
				view.Warning = &warning{
					Title: "HLS cannot carry " + t.Codec + ", so viewers who need HLS cannot watch this publication.",
					Next:  "Start again with the codec H264, or ask the operator to set up transcoding.",
				}
			}
		}
	}
	return httpx.WriteJSON(w, http.StatusOK, view)
}

type refreshResponse struct {
	Expires *httpx.Time `json:"expires"` // null if the session needs no further token
}

// refresh extends a session with a newer token, without touching its media.
func (s *Sessions) refresh(w http.ResponseWriter, r *api.Request) error {
	caller, tokenErr := s.Access.Verify(r.Context(), r.Credentials)
	if tokenErr != nil && s.Access.Enabled() { // before revealing whether the session exists
		return tokenErr
	}
	found, err := s.Table.Find(sessionID(r))
	if err != nil {
		return err
	}
	info := found.Info()
	expires, known := s.Access.Sessions.Expires(info.ID)
	if known && expires.IsZero() && (!s.Access.Enabled() || access.AdmissionOf(info.Labels).IsPublic()) {
		return httpx.WriteJSON(w, http.StatusOK, refreshResponse{})
	}
	if tokenErr != nil {
		return tokenErr
	}
	if err := s.Access.Authorize(caller, info.Labels.Room, grantOf(info.Role)); err != nil {
		return err
	}
	if err := s.Node.CheckRegistry(); err != nil && s.Access.Enabled() { // the token may be revoked
		return err
	}
	if err := s.Access.Sessions.Refresh(info.ID, info.Labels.Room, caller); err != nil {
		return err
	}
	return httpx.WriteJSON(w, http.StatusOK, refreshResponse{httpx.TimeOrNil(caller.Expires)})
}

func (s *Sessions) selectLayer(w http.ResponseWriter, r *api.Request) error {
	return s.WHEP.PostLayer(w, r.Request, sessionID(r))
}

func (s *Sessions) resetLayer(w http.ResponseWriter, r *api.Request) error {
	return s.WHEP.DeleteLayer(w, r.Request, sessionID(r))
}

// withEvents passes the event streams of the path's session, of either role, to handle.
func (s *Sessions) withEvents(handle func(http.ResponseWriter, *api.Request, *sse.Session) error) api.Handler {
	return func(w http.ResponseWriter, r *api.Request) error {
		events, err := s.WHIP.Events(sessionID(r))
		if err != nil {
			if events, err = s.WHEP.Events(sessionID(r)); err != nil {
				return err
			}
		}
		return handle(w, r, events)
	}
}

func getEvents(w http.ResponseWriter, r *api.Request, events *sse.Session) error {
	return events.Get(w, r.Request)
}

func (s *Sessions) createStream(w http.ResponseWriter, r *api.Request, events *sse.Session) error {
	return events.Post(w, r.Request, s.Table.EventsURL(sessionID(r)))
}

func getStream(w http.ResponseWriter, r *api.Request, events *sse.Session) error {
	return events.GetStream(w, r.Request, r.Param("stream"))
}

func deleteStream(w http.ResponseWriter, r *api.Request, events *sse.Session) error {
	return events.DeleteStream(w, r.Param("stream"))
}
