package control

import (
	"net/http"

	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/dvr"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/room"
)

// Orphans adopts and erases the DVR video that the registry does not explain.
type Orphans struct {
	Locate *api.Locator
	Rooms  *room.Service
	DVR    *dvr.Service
}

type orphansView struct {
	amountView
	Keep        int      `json:"keep,omitempty"` // of the room, after an adoption
	Unreachable []string `json:"unreachable"`
}

// Routes returns the routes of orphans. They are the operator's, because a room of the same name may
// have had another tenant.
func (h *Orphans) Routes() []api.Route {
	owner := h.Locate.PreferRoomOwner
	return []api.Route{
		{Method: "POST", Path: "/v1/rooms/:room/dvr/adopt", Location: owner, Auth: api.Operator, Handler: h.adopt},
		{Method: "DELETE", Path: "/v1/rooms/:room/dvr/orphans", Location: owner, Auth: api.Operator, Handler: h.erase},
	}
}

func (h *Orphans) adopt(w http.ResponseWriter, r *api.Request) error {
	if _, err := h.Rooms.Find(r.Room()); err != nil {
		return problem.Newf("room-not-found", "Create the room first, with the access that it should have: sluice rooms create %s", r.Room())
	}
	found, err := h.DVR.Orphans(r.Context(), r.Room())
	if err != nil {
		return err
	}
	settings, err := h.Rooms.AdoptOrphans(r.Context(), authorOf(r), r.Room(), found.Orphans, preconditions(r.Header))
	if err != nil {
		return err
	}
	return writeOrphans(w, found, settings.DVR.Keep)
}

func (h *Orphans) erase(w http.ResponseWriter, r *api.Request) error {
	found, err := h.DVR.Orphans(r.Context(), r.Room())
	if err != nil {
		return err
	}
	if found.IsForeign {
		return problem.New("store-foreign")
	}
	if err := h.Rooms.EraseOrphans(r.Context(), authorOf(r), r.Room(), found.Orphans, preconditions(r.Header)); err != nil {
		return err
	}
	return writeOrphans(w, found, 0)
}

func writeOrphans(w http.ResponseWriter, found dvr.FoundOrphans, keep int) error {
	return httpx.WriteJSON(w, http.StatusOK, orphansView{viewAmount(found.Amount), keep, append([]string{}, found.Unreachable...)})
}
