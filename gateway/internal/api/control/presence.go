package control

import (
	"net/http"
	"slices"
	"strings"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/calls"
	"github.com/sluicemedia/sluice/gateway/internal/calls/presence"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/room/share"
)

// Presence serves an identity's event stream, and says who has one open.
type Presence struct {
	Sessions *access.Sessions
	Hub      *presence.Hub
	Calls    *calls.Service
	Contacts *calls.Contacts
	Shared   *Shared
}

// Routes returns the routes of presence.
func (h *Presence) Routes() []api.Route {
	return []api.Route{
		{Method: "GET", Path: "/v1/me/events", Auth: callParty, Handler: h.stream, Origin: api.AnyOrigin},
		{Method: "GET", Path: "/v1/presence", Auth: callGrant, Handler: h.list, Origin: api.AnyOrigin},
	}
}

// callGrant requires the grant call. The handler checks for which identities.
func callGrant(a *access.Authority, r *api.Request) error {
	if !a.Enabled() {
		return problem.New("calls-need-authentication")
	}
	return api.InSomeRoom(auth.Call)(a, r)
}

// callParty is callGrant for a caller that acts as an identity.
func callParty(a *access.Authority, r *api.Request) error {
	err := callGrant(a, r)
	if err == nil && !r.Caller.HasOwnIdentity() {
		return problem.New("identity-required")
	}
	return err
}

func (h *Presence) stream(w http.ResponseWriter, r *api.Request) error {
	if r.Method == http.MethodHead {
		events.WriteSSEHeader(w)
		return nil
	}
	stream, err := h.connect(r)
	if err != nil {
		return err
	}
	caller := r.Caller // the stream outlives the request
	stream.IsBarred = func(room string) bool { return h.Shared.isBarred(caller, room) }
	revoked, stopWatching := h.Sessions.Watch(r.Caller, access.NoRoom)
	stream.Serve(w, r.Request, revoked, stopWatching)
	return nil
}

func (h *Presence) connect(r *api.Request) (*presence.Stream, error) {
	watch, err := identitiesOf(r, "watch")
	if err != nil {
		return nil, err
	}
	visible, hidden, err := h.Contacts.Visible(r.Context(), r.Caller, watch)
	if err != nil {
		return nil, err
	}
	return h.Calls.Connect(r.Caller.Identity, visible, hidden, func() []share.Recording { return h.Shared.sharedWith(r.Caller, "", snapshotRecordings) })
}

func (h *Presence) list(w http.ResponseWriter, r *api.Request) error {
	identities, err := identitiesOf(r, "identities")
	if err != nil {
		return err
	}
	if len(identities) == 0 {
		return problem.Newf("query-malformed", "identities is missing. Send ?identities=a,b.")
	}
	_, hidden, err := h.Contacts.Visible(r.Context(), r.Caller, identities)
	if err != nil {
		return err
	}
	statuses := h.Hub.Statuses(identities)
	for i, status := range statuses {
		statuses[i].Online = status.Online && !slices.Contains(hidden, status.Identity)
	}
	return httpx.WriteJSON(w, http.StatusOK, httpx.Page[presence.Status]{Items: statuses})
}

// identitiesOf returns the distinct identities in a query parameter, which may repeat.
func identitiesOf(r *api.Request, parameter string) (list []string, _ error) {
	for _, value := range r.URL.Query()[parameter] {
		if value == "" {
			continue
		}
		for identity := range strings.SplitSeq(value, ",") {
			switch {
			case !access.ValidIdentity(identity):
				return nil, problem.Newf("query-malformed", "%s must hold identities of 1 to %d bytes, separated by commas, without control characters and without spaces around them.", parameter, access.MaxIdentity)
			case slices.Contains(list, identity):
			case len(list) == presence.MaxIdentities:
				return nil, problem.Newf("query-malformed", "%s must have at most %d identities.", parameter, presence.MaxIdentities)
			default:
				list = append(list, identity)
			}
		}
	}
	return list, nil
}
