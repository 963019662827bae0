package control

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"slices"
	"strconv"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/dvr"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/room/health"
	"github.com/sluicemedia/sluice/gateway/internal/room/record"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/base/version"
)

// Cluster serves /v1/cluster and /v1/nodes.
type Cluster struct {
	Node   *node.Node
	Proxy  *noderpc.Proxy
	Roster *record.Roster
	DVR    *dvr.Service
	Memory *memory.Ledger
	Health *health.Monitor
	// ReloadError returns the error of the last reload of the configuration, or nil.
	ReloadError func() error
}

// Routes returns the routes of the cluster and its members.
func (h *Cluster) Routes() []api.Route {
	return []api.Route{
		{Method: "GET", Path: "/v1/cluster", Auth: api.Operator, Handler: h.get},
		{Method: "POST", Path: "/v1/cluster/transfer", Auth: api.Operator, Handler: h.transferLeadership, Accepts: api.JSON},
		{Method: "GET", Path: "/v1/cluster/snapshot", Auth: api.Operator, Handler: h.backup, Consistency: api.CurrentOrOperator}, // contains keys
		{Method: "GET", Path: "/v1/nodes", Auth: api.Operator, Handler: h.listNodes},
		{Method: "GET", Path: "/v1/nodes/:node", Auth: api.Operator, Place: h.placeDirect, Handler: h.getNode},
		{Method: "DELETE", Path: "/v1/nodes/:node", Auth: api.Operator, Handler: h.removeNode, Query: []string{"force"}},
	}
}

type clusterView struct {
	ID      string              `json:"id"`
	Leader  *string             `json:"leader"` // null if none is known
	Term    uint64              `json:"term"`
	Quorum  bool                `json:"quorum"`
	Voters  []string            `json:"voters"`
	Applied uint64              `json:"applied"`
	Skew    int                 `json:"version_skew"`      // between the oldest and the newest running node
	Regions map[string][]string `json:"regions,omitempty"` // the nodes of each region that are not dead
}

func (h *Cluster) get(w http.ResponseWriter, _ *api.Request) error {
	oldest, newest := math.MaxInt, 0
	regions := map[string][]string{}
	for _, m := range h.Node.Registry.Members() {
		if m.State == cluster.Dead {
			continue
		}
		oldest, newest = min(oldest, m.Version), max(newest, m.Version)
		if m.Region != "" {
			regions[m.Region] = append(regions[m.Region], m.Node)
		}
	}
	s := h.Node.Registry.Status()
	return httpx.WriteJSON(w, http.StatusOK, clusterView{
		ID: s.ID, Leader: httpx.StringOrNil(s.Leader), Term: s.Term, Quorum: s.Quorum,
		Voters: append([]string{}, s.Voters...), Applied: s.Applied, Skew: max(0, newest-oldest), Regions: regions,
	})
}

type transferRequest struct {
	To string `json:"to"` // "" for any voter
}

// transferLeadership makes the leader hand over to another voter.
func (h *Cluster) transferLeadership(w http.ResponseWriter, r *api.Request) error {
	var body transferRequest
	if err := r.ReadJSON(w, &body); err != nil {
		return err
	}
	registry := h.Node.Registry
	switch leader := registry.Status().Leader; leader {
	case "":
		return cluster.ErrNoLeader
	case h.Node.ID:
	default:
		return h.Proxy.Forward(w, r.Request, leader)
	}
	if m, known := h.Node.Member(body.To); known && m.State != cluster.Up {
		return problem.InvalidField("That node is %s: to must name a node that is up.", m.State)
	}
	ctx, cancel := context.WithTimeout(r.Context(), noderpc.CallTimeout)
	defer cancel()
	switch err := registry.HandOver(ctx, body.To); {
	case errors.Is(err, cluster.ErrInvalid):
		return problem.InvalidField("to must name a node that votes: see GET /v1/cluster.")
	case err != nil:
		return fmt.Errorf("%w: %w", cluster.ErrNoLeader, err)
	}
	if err := registry.Sync(ctx); err != nil { // so that the response shows the new leader
		return err
	}
	return h.get(w, r)
}

// backup sends a copy of the registry, for sluice cluster recover --snapshot.
func (h *Cluster) backup(w http.ResponseWriter, r *api.Request) error {
	return h.Node.Registry.Backup(func(size int64) io.Writer {
		header := w.Header()
		header.Set("Content-Type", "application/octet-stream")
		header.Set("Content-Length", strconv.FormatInt(size, 10))
		header.Set("Content-Disposition", `attachment; filename="sluice-registry.db"`)
		w.WriteHeader(http.StatusOK)
		if r.Method == http.MethodHead {
			return io.Discard
		}
		return httpx.Stream(w)
	})
}

type nodeView struct {
	ID          string  `json:"id"`
	URL         string  `json:"url"` // "" if it has no URL of its own
	Region      string  `json:"region,omitempty"`
	Role        string  `json:"role"` // voter or member
	State       string  `json:"state"`
	Reporting   bool    `json:"heard"` // it has reported its load recently
	Incarnation uint64  `json:"inc"`
	Load        float64 `json:"load"` // 0 to 1
	Full        bool    `json:"full"`
	Rooms       int     `json:"rooms"`
	Sessions    int     `json:"sessions"`
	Version     string  `json:"version,omitempty"`      // a node knows only its own
	ReloadError string  `json:"reload_error,omitempty"` // likewise
	Overload    string  `json:"overload,omitempty"`     // likewise

	Memory  *memoryView        `json:"memory,omitempty"`  // likewise, and not in lists
	History *health.NodeSeries `json:"history,omitempty"` // likewise
}

// largestRooms is the number of rooms in a memoryView.
const largestRooms = 5

type memoryView struct {
	Usage float64          `json:"usage"`
	Rooms []roomMemoryView `json:"rooms"`
}

type roomMemoryView struct {
	Name  string `json:"name"`
	Bytes int64  `json:"bytes"`
}

func viewMemory(u memory.Usage) *memoryView {
	view := &memoryView{Usage: u.Ratio, Rooms: []roomMemoryView{}}
	for _, room := range u.Rooms {
		view.Rooms = append(view.Rooms, roomMemoryView(room))
	}
	return view
}

func (h *Cluster) viewNode(m cluster.Member) nodeView {
	load, reporting := h.Node.Registry.Load(m.Node)
	if m.Node == h.Node.ID {
		load, reporting = h.Node.Load(), true
	}
	view := nodeView{
		ID: m.Node, URL: m.URL, Region: m.Region, Role: "member", State: string(m.State), Reporting: reporting, Incarnation: m.Incarnation,
		Load: load.CPU, Full: load.Full, Rooms: load.Rooms, Sessions: load.Viewers,
	}
	if slices.Contains(h.Node.Registry.Status().Voters, m.Node) {
		view.Role = "voter"
	}
	if m.Node == h.Node.ID {
		view.Version, view.Overload = version.String(), h.Health.Overload()
		if err := h.ReloadError(); err != nil {
			view.ReloadError = fmt.Sprintf("%.500s", err)
		}
	}
	return view
}

func (h *Cluster) listNodes(w http.ResponseWriter, r *api.Request) error {
	return httpx.WritePageAs(w, r.Request, h.Node.Registry.Members(), func(m cluster.Member) string { return m.Node }, h.viewNode)
}

// nodeID returns the ID of the path's node.
func (h *Cluster) nodeID(r *api.Request) string {
	if id := r.Param("node"); id != node.Self {
		return id
	}
	return h.Node.ID
}

// placeDirect forwards a request with the query parameter "direct" to the path's node.
func (h *Cluster) placeDirect(w http.ResponseWriter, r *api.Request) (served bool, err error) {
	direct, err := r.BoolParam("direct")
	if err != nil || !direct {
		return false, err
	}
	locate := api.Locator{Node: h.Node, Proxy: h.Proxy}
	return locate.NamedNode(w, r, r.Param("node"))
}

func (h *Cluster) getNode(w http.ResponseWriter, r *api.Request) error {
	m, known := h.Node.Member(h.nodeID(r))
	if !known {
		return problem.New("node-not-found")
	}
	view := h.viewNode(m)
	if m.Node == h.Node.ID {
		view.Memory, view.History = viewMemory(h.Memory.Usage(largestRooms)), h.Health.NodeHistory()
	}
	return httpx.WriteJSON(w, http.StatusOK, view)
}

// removeNode removes a node from the cluster permanently.
func (h *Cluster) removeNode(w http.ResponseWriter, r *api.Request) error {
	force, err := r.BoolParam("force")
	if err != nil {
		return err
	}
	err = h.Node.Registry.Remove(r.Context(), h.nodeID(r), force)
	if err == nil || errors.Is(err, cluster.ErrNotFound) { // a former member may still hold recordings
		if forgetErr := h.Roster.Forget(r.Context(), h.nodeID(r)); !errors.Is(forgetErr, cluster.ErrNotFound) {
			err = forgetErr
		}
	}
	if err == nil || errors.Is(err, cluster.ErrNotFound) { // or DVR video
		if forgetErr := h.DVR.ForgetNode(r.Context(), h.nodeID(r)); !errors.Is(forgetErr, cluster.ErrNotFound) {
			err = forgetErr
		}
	}
	switch {
	case errors.Is(err, cluster.ErrNotFound):
		return problem.New("node-not-found")
	case errors.Is(err, cluster.ErrConflict) && (force || slices.Equal(h.Node.Registry.Status().Voters, []string{h.nodeID(r)})):
		return problem.Newf("node-alive", "Node %s is the cluster's only voter, so force=1 cannot remove it, and stopping it stops all changes. "+
			"Add nodes until there are three, or name another node in --cluster-voters on all nodes.", h.nodeID(r))
	case errors.Is(err, cluster.ErrConflict), errors.Is(err, cluster.ErrInvalid):
		return problem.New("node-alive")
	}
	return noContent(w, err)
}
