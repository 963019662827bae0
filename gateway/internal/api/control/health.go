package control

import (
	"net/http"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/room/health"
)

// Health serves the verdict about a room's stream.
type Health struct {
	Locate  *api.Locator
	Monitor *health.Monitor
}

// Routes returns the route of a room's health.
func (h *Health) Routes() []api.Route {
	return []api.Route{{Method: "GET", Path: "/v1/rooms/:room/health", Location: h.Locate.RoomOwner, Auth: api.InRoom(auth.Admin), Handler: h.get}}
}

func (h *Health) get(w http.ResponseWriter, r *api.Request) error {
	report, err := h.Monitor.Report(r.Room())
	if err != nil {
		return err
	}
	return httpx.WriteJSON(w, http.StatusOK, report)
}
