package control

import (
	"net/http"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/mix"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/room"
)

// Mixes serves the state of a room's mix. Its settings are a field of the room.
type Mixes struct {
	Locate *api.Locator
	Rooms  *room.Service
	Mixes  *mix.Service
}

// Routes returns the route of the mix.
func (h *Mixes) Routes() []api.Route {
	return []api.Route{{Method: "GET", Path: "/v1/rooms/:room/mix", Location: h.Locate.RoomOwner, Auth: api.InRoom(auth.Moderate, auth.Admin), Handler: h.get}}
}

type mixStateView struct {
	State  mix.State `json:"state"`
	Reason *string   `json:"reason"`
	Detail string    `json:"detail,omitempty"`
}

type mixSourceView struct {
	Name  string       `json:"name"`
	Audio mixStateView `json:"audio"`
	Video mixStateView `json:"video"`
}

type mixStatusView struct {
	mixStateView
	Node    string          `json:"node,omitempty"`
	Sources []mixSourceView `json:"sources"`
}

func viewMixState(c mix.Condition) mixStateView {
	return mixStateView{State: c.State, Reason: httpx.StringOrNil(string(c.Reason)), Detail: c.Reason.Detail()}
}

func (h *Mixes) get(w http.ResponseWriter, r *api.Request) error {
	if _, err := h.Rooms.Find(r.Room()); err != nil {
		return err
	}
	status := h.Mixes.Status(r.Room())
	view := mixStatusView{mixStateView: viewMixState(status.Condition), Node: status.Node, Sources: []mixSourceView{}}
	for _, s := range status.Sources {
		view.Sources = append(view.Sources, mixSourceView{s.Name, viewMixState(s.Audio), viewMixState(s.Video)})
	}
	return httpx.WriteJSON(w, http.StatusOK, view)
}
