package control

import (
	"context"
	"net/http"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/room"
)

// maxEraseLead is how far in the future the time of an erasure may be. Tomorrow's date is no mistake.
const maxEraseLead = 24 * time.Hour

// DVR erases what rooms with dvr have stored.
type DVR struct {
	Locate *api.Locator
	Rooms  *room.Service
	// DatedUntil is dvr.Service.DatedUntil.
	DatedUntil func(context.Context, cluster.Room) time.Time
}

// Routes returns the route of the erasure. The room's owner serves it, because its clock dates the media.
func (h *DVR) Routes() []api.Route {
	return []api.Route{{
		Method: "DELETE", Path: "/v1/rooms/:room/dvr", Location: h.Locate.PreferRoomOwner, Auth: api.InRoom(auth.Record), Handler: h.erase,
		Query: []string{"to"},
	}}
}

func (h *DVR) erase(w http.ResponseWriter, r *api.Request) error {
	query, now := r.URL.Query(), time.Now()
	before := now
	if query.Has("to") {
		to, err := httpx.ParseTime("to", query.Get("to"), now, 0) // a date means its start
		if err != nil {
			return err
		}
		if to.Sub(now) > maxEraseLead {
			return problem.Newf("query-malformed", "%s is in the future, so nothing was erased. To erase everything, omit the time.", to.Format(time.RFC3339))
		}
		if to.Before(now) {
			before = to
		}
	}
	settings, _ := h.Locate.Node.Registry.Room(r.Room())
	if settings.DVR == nil {
		return problem.New("dvr-off")
	}
	if before.Equal(now) {
		before = h.DatedUntil(r.Context(), settings)
	}
	err := h.Rooms.ErasePast(r.Context(), authorOf(r), r.Room(), before, preconditions(r.Header))
	if err == nil {
		w.Header().Set("Sluice-Erased-To", before.UTC().Format(time.RFC3339Nano))
	}
	return noContent(w, err)
}
