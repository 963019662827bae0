package control

import (
	"errors"
	"net/http"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/room/placement"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// Placement shows and changes which nodes serve a room.
type Placement struct {
	Locate *api.Locator
	Node   *node.Node
	Owner  *placement.Owner
	Edges  *placement.Edges
	SFU    *sfu.Rooms
}

// Routes returns the routes of placement.
func (h *Placement) Routes() []api.Route {
	return []api.Route{
		{Method: "GET", Path: "/v1/rooms/:room/placement", Auth: api.InRoom(auth.Admin), Handler: h.get},
		{Method: "POST", Path: "/v1/rooms/:room/move", Location: h.Locate.RoomOwner, Auth: api.InRoom(auth.Admin), Handler: h.move, Accepts: api.JSON},
	}
}

type ownerView struct {
	Owner string `json:"owner"`
	Epoch uint64 `json:"epoch"`
}

type placementView struct {
	ownerView
	Region string                 `json:"region,omitempty"` // the owner's
	Prev   *string                `json:"prev"`
	Edges  []placement.EdgeStatus `json:"edges"`
	Depth  int                    `json:"depth"` // of the most distant edge
	// Unreachable lists the nodes that did not respond. They may be edges too.
	Unreachable []string `json:"unreachable,omitempty"`
}

func (h *Placement) get(w http.ResponseWriter, r *api.Request) error {
	owner, owned := h.Node.Registry.Owner(r.Room())
	if !h.Node.Clustered() {
		_, err := h.SFU.Info(r.Room())
		owner, owned = cluster.Owner{Node: h.Node.ID}, err == nil
	}
	if !owned {
		return problem.New("room-unowned")
	}
	edges, unreachable := h.Edges.List(r.Context(), r.Room())
	view := placementView{
		ownerView: ownerView{owner.Node, owner.Epoch}, Region: h.Node.RegionOf(owner.Node), Prev: httpx.StringOrNil(owner.Previous),
		Edges: append([]placement.EdgeStatus{}, edges...), Unreachable: unreachable,
	}
	for _, e := range edges {
		view.Depth = max(view.Depth, e.Depth)
	}
	return httpx.WriteJSON(w, http.StatusOK, view)
}

type moveRequest struct {
	To    string `json:"to"`
	Epoch uint64 `json:"epoch"` // if not 0, the room must be in this epoch
}

// move gives a room to another node without interrupting its media.
func (h *Placement) move(w http.ResponseWriter, r *api.Request) error {
	var body moveRequest
	if err := r.ReadJSON(w, &body); err != nil {
		return err
	}
	owner, err := h.Owner.Current(r.Context(), r.Room())
	if err != nil {
		return err
	}
	to, known := h.Node.Member(body.To)
	switch {
	case body.Epoch != 0 && body.Epoch != owner.Epoch:
		return problem.Newf("room-moved", "The room is at node %s, in epoch %d.", owner.Node, owner.Epoch)
	case !known || to.State != cluster.Up:
		return problem.InvalidField("to must name a node that accepts rooms.")
	case to.Node != owner.Node:
		if owner, err = h.Owner.Move(r.Context(), owner, to); errors.Is(err, cluster.ErrConflict) {
			return problem.New("room-moved")
		} else if err != nil {
			return err
		}
	}
	return httpx.WriteJSON(w, http.StatusOK, ownerView{owner.Node, owner.Epoch})
}
