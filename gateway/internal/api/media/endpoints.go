// Package media serves the WHIP and WHEP endpoints and the URLs of sessions.
package media

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/analytics"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/iceserver"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/room/gate"
	"github.com/sluicemedia/sluice/gateway/internal/room/placement"
	"github.com/sluicemedia/sluice/internal/base/fairqueue"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/whep"
	"github.com/sluicemedia/sluice/whip"
)

// Endpoints serves /whip and /whep.
type Endpoints struct {
	Node       *node.Node
	Access     *access.Authority
	Placer     *placement.Placer
	Regions    placement.RegionMap
	Proxy      *noderpc.Proxy
	Gate       *gate.Gate
	ICEServers *iceserver.List
	WHIP       *whip.Endpoint
	WHEP       *whep.Endpoint
	Analytics  *analytics.Collector // may be nil
}

// Routes returns the routes of both endpoints.
func (e *Endpoints) Routes() (routes []api.Route) {
	for _, path := range []string{"/:room", "/:room/:publication"} {
		routes = append(routes, []api.Route{
			{Method: "GET", Path: "/whip" + path, Auth: api.Public, Handler: probeWHIP},
			{Method: "GET", Path: "/whep" + path, Auth: api.Public, Handler: probeWHEP},
			{Method: "OPTIONS", Path: "/whip" + path, Auth: api.Public, Handler: e.options},
			{Method: "OPTIONS", Path: "/whep" + path, Auth: api.Public, Handler: e.options},
			{Method: "POST", Path: "/whip" + path, Auth: e.authorize, Place: e.place, Handler: e.publish, Opens: session.RolePublisher},
			{Method: "POST", Path: "/whep" + path, Auth: e.authorize, Place: e.place, Handler: e.play, Opens: session.RoleViewer},
		}...)
	}
	return routes
}

// targetOf returns what a request to an endpoint asks for.
func targetOf(r *api.Request) access.Target {
	target := access.Target{Room: r.Room(), Publication: r.Param("publication"), Action: auth.Subscribe}
	if strings.HasPrefix(r.URL.Path, "/whip/") {
		target.Action = auth.Publish
	}
	return target
}

func playbackOf(r *api.Request) sfu.Playback {
	return whep.PlaybackOf(r.Room(), r.Param("publication"), r.URL.Query())
}

// isPreview reports whether an administrator asks to watch without being counted. Other callers'
// parameter is ignored, or viewers could hide from limits and analytics.
func (e *Endpoints) isPreview(r *api.Request) bool {
	if targetOf(r).Action != auth.Subscribe || r.URL.Query().Get("preview") != "true" {
		return false
	}
	_, err := e.Access.Enter(r.Context(), r.Credentials, r.Room(), auth.Admin) // r.Caller may be anonymous in a public room
	return err == nil
}

// probeWHIP responds to GET without content (RFC 9725 section 4.1).
func probeWHIP(w http.ResponseWriter, _ *api.Request) error {
	w.Header().Set("Accept-Post", api.SDP)
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// probeWHEP lets players recognize a WHEP endpoint with HEAD (WHEP section 4.2). The
// response is the same for every room.
func probeWHEP(w http.ResponseWriter, _ *api.Request) error {
	w.Header().Set("Accept-Post", api.SDP)
	session.AddLink(w.Header(), "urn:ietf:params:whep", "profile")
	w.Header().Set("Content-Type", api.SDP)
	w.Header().Set("Content-Length", "0")
	w.WriteHeader(http.StatusOK)
	return nil
}

// options responds to OPTIONS. An authorized client also gets the ICE servers, which it
// may need before its offer (RFC 9725 section 4.6). A CORS preflight does not, because
// the page never sees that response.
func (e *Endpoints) options(w http.ResponseWriter, r *api.Request) error {
	w.Header().Set("Accept-Post", api.SDP)
	respond := api.Options(api.SDP)
	if r.Header.Get("Origin") != "" && r.Header.Get("Access-Control-Request-Method") != "" {
		return respond(w, r)
	}
	var err error
	if e.Access.Enabled() || e.Access.HasWaitingRoom(r.Room()) {
		_, err = e.Access.Offer(r.Context(), r.Credentials, r.Room(), targetOf(r).Action)
	}
	if err == nil && e.Access.Enabled() {
		err = e.Node.CheckRegistry()
	}
	if err == nil {
		e.ICEServers.AddLinks(r.Request, w.Header(), iceserver.RandomUser())
	} else if t, _ := api.ProblemOf(err); t.Status == http.StatusUnauthorized && t.Name != "unauthorized" {
		// The missing links reveal that the token is wrong, so this counts as a guess.
		return &api.SilentError{Err: err, Fallback: respond}
	}
	return respond(w, r)
}

// authorize checks an offer's token, or the redirect ticket that another node issued for it.
func (e *Endpoints) authorize(a *access.Authority, r *api.Request) (err error) {
	if err := e.Node.AwaitStart(r.Context()); err != nil {
		return err
	}
	target, ticket := targetOf(r), redirectTicket(r.Request)
	if ticket == "" {
		r.Caller, err = a.Offer(r.Context(), r.Credentials, target.Room, target.Action)
		return err
	}
	var hops int
	r.Caller, hops, err = a.Redirects.Redeem(r.Context(), ticket, target)
	r.Request = noderpc.WithHop(r.Request, noderpc.Hop{Count: hops})
	return err
}

func (e *Endpoints) publish(w http.ResponseWriter, r *api.Request) error {
	return e.open(w, r, e.WHIP.Post)
}

func (e *Endpoints) play(w http.ResponseWriter, r *api.Request) error {
	if r.Caller.Public && r.URL.Query().Get(whep.FollowParameter) == whep.FollowSpeakers { // it would play publications that the viewer cannot list
		return &problem.Error{Type: "unauthorized", Detail: "follow=speakers needs a token that allows subscribe, even in a public room."}
	}
	switch err := e.open(w, r, e.WHEP.Post); {
	case err == nil:
		return nil
	case errors.Is(err, sfu.ErrRoomNotFound):
		// A room starts with its publisher, so to a viewer it is just not live yet.
		return sfu.ErrNotLive
	case errors.Is(err, sfu.ErrNotLive) && r.Param("publication") == "" && !r.Caller.Public:
		// Anonymous viewers of a public room may play it, but not list it.
		return e.noProgram(r.Room())
	default:
		return api.ViewerError{Err: err}
	}
}

// noProgram returns the error for a room whose program is not live. It names the
// publications that are.
func (e *Endpoints) noProgram(room string) error {
	info, err := e.WHEP.Rooms.Info(room)
	var live []string
	for _, pub := range info.Publications {
		if pub.Live {
			live = append(live, pub.Name)
		}
	}
	if err != nil || len(live) == 0 {
		return sfu.ErrNotLive
	}
	slices.Sort(live)
	return &problem.Error{
		Type: "not-live", Publications: live,
		Detail: "The selected program is not live. Play another publication by name, such as /whep/" + room + "/" + live[0] + ", or reset the room's program, or set its backup.",
	}
}

// open admits an offer by the room's lock, the caller's limits and the node's load, and
// then passes it to the endpoint.
func (e *Endpoints) open(w http.ResponseWriter, r *api.Request, endpoint func(http.ResponseWriter, *http.Request, session.Labels) error) error {
	// The endpoint's queue for a slot needs to know the caller, and how long it has waited at the gate.
	r.Request = r.WithContext(fairqueue.WithHolder(r.Context(), r.Caller.Holder(r.Room(), r.Subnet())))
	ctx, target := r.Context(), targetOf(r)
	if err := e.Gate.CheckLock(ctx, r.Caller, target.Room); err != nil {
		return err
	}
	isPreview := e.isPreview(r)
	return e.Gate.AdmitPlayback(ctx, r.Caller, target, r.Subnet(), playbackOf(r), func(labels session.Labels) error {
		labels.Preview = isPreview
		reports := e.Analytics != nil && target.Action == auth.Subscribe && !labels.Preview
		defer e.Analytics.Expect(labels, r.Request)()
		var body bytes.Buffer // for further attempts; the endpoint limits how much it reads
		offer := new(*r.Request)
		offer.Body = struct {
			io.Reader
			io.Closer
		}{io.TeeReader(r.Body, &body), r.Body}
		return e.Gate.TakePlace(ctx, labels, func() error {
			err := endpoint(&linkWriter{w, r.Request, e.ICEServers, reports}, offer, labels)
			if err != nil {
				offer = httpx.WithBody(r.Request, body.Bytes())
			}
			return err
		})
	})
}

// linkWriter adds the ICE servers and the URL for reports to the response that creates a
// session. Both contain the session's ID, which is not known earlier.
type linkWriter struct {
	http.ResponseWriter
	request *http.Request
	servers *iceserver.List
	reports bool
}

func (w *linkWriter) WriteHeader(status int) {
	if location := w.Header().Get("Location"); location != "" {
		w.servers.AddLinks(w.request, w.Header(), session.PublicID(path.Base(location)))
		if w.reports {
			session.AddLink(w.Header(), location+"/stats", relReports)
		}
	}
	w.ResponseWriter.WriteHeader(status)
}

// Unwrap supports http.ResponseController.
func (w *linkWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
