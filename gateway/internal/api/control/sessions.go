package control

import (
	"net/http"
	"slices"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/room/sessioninfo"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// Sessions serves a room's sessions.
type Sessions struct {
	Locate    *api.Locator
	Registry  *cluster.Node
	Tokens    *access.Sessions
	Directory *sessioninfo.Directory
	Table     *session.Table
	SFU       *sfu.Rooms
}

// Routes returns the routes of sessions.
func (h *Sessions) Routes() []api.Route {
	const path = "/v1/rooms/:room/sessions"
	return []api.Route{
		{Method: "GET", Path: path, Auth: api.InRoom(auth.Admin), Handler: h.list},
		{Method: "GET", Path: path + "/:session", Location: h.Locate.SessionNode, Auth: api.InRoom(auth.Admin), Handler: h.get},
		{Method: "DELETE", Path: path + "/:session", Location: h.Locate.SessionNode, Auth: api.InRoom(auth.Moderate), Handler: h.kick, Consistency: api.PreferCurrent},
	}
}

func (h *Sessions) list(w http.ResponseWriter, r *api.Request) error {
	state := r.URL.Query().Get("state")
	if !slices.Contains([]string{"", "connecting", "live", "silent", "ended"}, state) {
		return problem.New("query-malformed")
	}
	span, err := parseSpan(r)
	if err != nil {
		return err
	}
	_, notFound := h.SFU.Info(r.Room())
	sessions, unreachable := h.Directory.List(r.Context(), r.Room(), state, span)
	if _, owned := h.Registry.Owner(r.Room()); notFound != nil && !owned && len(sessions) == 0 {
		return notFound
	}
	return httpx.WritePage(w, r.Request, sessions, sessioninfo.Session.Key, unreachable...)
}

func (h *Sessions) get(w http.ResponseWriter, r *api.Request) error {
	if _, err := h.SFU.Info(r.Room()); err != nil {
		return err
	}
	s, err := h.Directory.Find(r.Room(), r.Param("session"))
	if err != nil {
		return err
	}
	return httpx.WriteJSON(w, http.StatusOK, s)
}

// kick closes a session, named by its public or its full ID, and revokes its token in the room.
func (h *Sessions) kick(w http.ResponseWriter, r *api.Request) error {
	id := r.Param("session")
	for _, s := range h.Table.List() {
		if s.Labels().Room == r.Room() && (s.ID() == id || session.PublicID(s.ID()) == id) {
			defer h.Tokens.TrimKicks(r.Context(), r.Caller, r.Room())
			return noContent(w, h.Tokens.Kick(r.Context(), session.PublicID(s.ID()), r.Room(), s.Close))
		}
	}
	return session.ErrNotFound
}
