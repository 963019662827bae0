package control

import (
	"cmp"
	"errors"
	"net/http"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/room/sessioninfo"
	"github.com/sluicemedia/sluice/internal/base/name"
)

const (
	// maxRevokedName limits token_id and identity, in bytes.
	maxRevokedName = 256
	// maxRevokeAhead limits how long a revocation of all tokens can lock out new ones.
	maxRevokeAhead = 5 * time.Minute
)

// Revocations serves /v1/revocations.
type Revocations struct {
	Registry *cluster.Node
	Access   *access.Authority
	Sessions *sessioninfo.Directory
	// AuthWebhook means that a webhook verifies tokens, whose lifetime then has no limit.
	AuthWebhook bool
}

// Routes returns the routes of revocations.
func (h *Revocations) Routes() []api.Route {
	const path = "/v1/revocations"
	admin := api.InSomeRoom(auth.Admin)
	return []api.Route{
		{Method: "GET", Path: path, Auth: admin, Handler: h.list},
		{Method: "POST", Path: path, Auth: admin, Handler: h.create, Accepts: api.JSON},
		{Method: "DELETE", Path: path + "/:id", Auth: admin, Handler: h.delete},
	}
}

type revocationView struct {
	ID       string      `json:"id"`
	TokenID  string      `json:"token_id,omitempty"`
	Identity string      `json:"identity,omitempty"`
	Room     string      `json:"room,omitempty"`
	Before   *httpx.Time `json:"before,omitempty"`
	Expires  *httpx.Time `json:"expires"` // null for never
}

func viewRevocation(r cluster.Revocation) revocationView {
	return revocationView{r.ID, r.TokenID, r.Identity, r.Room, httpx.TimeOrNil(r.Before), httpx.TimeOrNil(r.Expires)}
}

// newRevocationView is a revocation with its effect.
type newRevocationView struct {
	revocationView
	Sessions    int      `json:"sessions"`
	Unreachable []string `json:"unreachable,omitempty"`
}

type revocationRequest struct {
	TokenID  string     `json:"token_id"`
	Identity string     `json:"identity"`
	Room     string     `json:"room"`
	Before   *time.Time `json:"before"`
	Expires  *time.Time `json:"expires"`
}

func (req *revocationRequest) validate(now time.Time) error {
	allTokens := req.TokenID == "" && req.Identity == "" && req.Room == ""
	switch {
	case allTokens && req.Before == nil:
		return problem.InvalidField("One of token_id, identity, room and before is needed.")
	case allTokens && req.Before.After(now.Add(maxRevokeAhead)):
		return problem.InvalidField("before is more than 5 minutes in the future. Without token_id, identity or room, that would also revoke the administrator tokens that could undo it.")
	case max(len(req.TokenID), len(req.Identity)) > maxRevokedName:
		return problem.InvalidField("token_id and identity must have at most 256 bytes.")
	case req.Room != "" && !name.Valid(req.Room):
		return problem.InvalidField("room must be a valid room name, or absent.")
	case req.Expires != nil && !req.Expires.After(now):
		return problem.InvalidField("expires is in the past.")
	}
	return nil
}

// withDefaults converts a request. Without a token ID it covers the tokens issued until
// now. It lasts until all tokens that it covers have expired, which for a static key or
// a webhook's token is never.
func (h *Revocations) withDefaults(req revocationRequest, now time.Time) cluster.Revocation {
	r := cluster.Revocation{TokenID: req.TokenID, Identity: req.Identity, Room: req.Room}
	if req.Before != nil {
		r.Before = req.Before.UTC()
	} else if req.TokenID == "" {
		r.Before = now.UTC()
	}
	switch {
	case req.Expires != nil:
		r.Expires = req.Expires.UTC()
	case auth.OfOneToken(req.TokenID) || auth.OfOneToken(req.Identity) || h.AuthWebhook && req.TokenID != "":
	case r.Before.After(now):
		r.Expires = r.Before.Add(h.Access.RevocationLifetime())
	default:
		r.Expires = now.Add(h.Access.RevocationLifetime()).UTC()
	}
	return r
}

// create revokes tokens. This node has begun to close their sessions when it responds.
func (h *Revocations) create(w http.ResponseWriter, r *api.Request) error {
	var body revocationRequest
	if err := r.ReadJSON(w, &body); err != nil {
		return err
	}
	now := time.Now()
	if err := body.validate(now); err != nil {
		return err
	}
	if !allowsRoomOrAll(r.Caller, body.Room, auth.Admin) {
		return access.MissingGrant(cmp.Or(body.Room, access.AllRooms), auth.Admin)
	}
	request, err := idempotentRequest(w, r)
	if err != nil {
		return err
	}
	created, err := h.Access.Storage.Revoke(r.Context(), r.Caller, request, h.withDefaults(body, now))
	if err != nil {
		return err
	}
	sessions, unreachable := h.Sessions.EndedBy(r.Context(), created.ID)
	return httpx.WriteJSON(w, http.StatusCreated, newRevocationView{viewRevocation(created), sessions, unreachable})
}

// allowsRoomOrAll reports whether the caller has the grant in the room or, if room is
// empty, in all rooms.
func allowsRoomOrAll(caller access.Principal, room string, grant auth.Grant) bool {
	if room == "" {
		return caller.AllowsEverywhere(grant)
	}
	return caller.Allows(room, grant)
}

// list returns the revocations that the caller could have created.
func (h *Revocations) list(w http.ResponseWriter, r *api.Request) error {
	span, err := parseSpan(r)
	if err != nil {
		return err
	}
	var visible []cluster.Revocation
	for more := true; more && len(visible) < span.Count; {
		batch := h.Registry.RevocationsAfter(span.After, span.Count)
		for _, revocation := range batch {
			span.After = revocation.ID
			if allowsRoomOrAll(r.Caller, revocation.Room, auth.Admin) {
				visible = append(visible, revocation)
			}
		}
		more = len(batch) >= span.Count
	}
	return httpx.WritePageAs(w, r.Request, visible, func(r cluster.Revocation) string { return r.ID }, viewRevocation)
}

// delete makes tokens valid again; their closed sessions stay closed. A revocation that
// the caller could not have created is reported as not found.
func (h *Revocations) delete(w http.ResponseWriter, r *api.Request) error {
	id := r.Param("id")
	if revocation, found := h.Registry.Revocation(id); !found || !allowsRoomOrAll(r.Caller, revocation.Room, auth.Admin) {
		return problem.New("revocation-not-found")
	}
	err := h.Registry.Unrevoke(r.Context(), cluster.Request{}, id)
	if errors.Is(err, cluster.ErrNotFound) { // another request was faster
		return problem.New("revocation-not-found")
	}
	return noContent(w, err)
}
