package control

import (
	"net/http"

	"github.com/sluicemedia/sluice/gateway/internal/analytics"
	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

// PlayerReports takes the reports of players that have no session URL: those of HLS and
// of direct calls.
type PlayerReports struct {
	Locate  *api.Locator
	Node    *node.Node
	Hub     *events.Hub
	Reports *analytics.Reports
	OnHLS   func() // called after each report of an HLS player
}

// Routes returns the routes of the reports.
func (h *PlayerReports) Routes() []api.Route {
	return []api.Route{
		{Method: "POST", Path: "/v1/rooms/:room/hls/stats", Auth: playlistViewer(h.Node), Place: h.placeHLS, Origin: api.AnyOrigin, Handler: h.hls, Query: []string{"key"}, Accepts: api.JSON, Consistency: api.Local},
		{Method: "POST", Path: "/v1/rooms/:room/direct/stats", Location: h.Locate.RoomOwner, Auth: participant, Origin: api.AnyOrigin, Handler: h.direct, Query: participantQuery(), Accepts: api.JSON, Consistency: api.Local},
	}
}

// playlistViewer admits the callers that get the room's playlists.
func playlistViewer(n *node.Node) api.Auth {
	return func(a *access.Authority, r *api.Request) (err error) {
		if !n.Started() {
			return problem.New("starting")
		}
		r.Caller, r.Signed, err = a.Playlists.Authorize(r.Context(), r.Credentials, r.URL.Query().Get("key"), r.Room())
		return err
	}
}

// placeHLS sends all reports of a player to one node, wherever a load balancer delivers them.
func (h *PlayerReports) placeHLS(w http.ResponseWriter, r *api.Request) (served bool, err error) {
	if !h.Node.Clustered() || r.Hops() > 0 {
		return false, nil
	}
	report, err := r.ReadReport(w, true)
	if err != nil {
		return false, err
	}
	if id := analytics.ReportNode(h.Node.Registry.Members(), h.Node.Region, report.Player); id != "" && id != h.Node.ID {
		return h.Locate.Forward(w, r, id)
	}
	return false, nil
}

func (h *PlayerReports) hls(w http.ResponseWriter, r *api.Request) error {
	report, err := r.ReadReport(w, true)
	if err != nil {
		return err
	}
	if room, _ := h.Node.Registry.Room(r.Room()); !room.HLS && !h.Reports.IsOpen(schema.HLS, r.Room(), report.Player) {
		return problem.New("hls-off")
	}
	report.Publication = "" // anyone could otherwise have a name of their choice hashed, and exported
	var client string
	if subnet := r.Subnet(); !subnet.IsLoopback() {
		client = subnet.String()
	}
	defer h.OnHLS()
	return h.add(w, r, schema.HLS, client, report)
}

func (h *PlayerReports) direct(w http.ResponseWriter, r *api.Request) error {
	report, err := r.ReadReport(w, true)
	if err != nil {
		return err
	}
	id, err := participantOf(r)
	if err != nil {
		return err
	}
	// The final report may arrive after the participant has left, or after direct calls were turned off.
	if h.Reports != nil && !h.Reports.IsOpen(schema.Direct, r.Room(), report.Player) {
		if room, _ := h.Node.Registry.Room(r.Room()); !room.Direct {
			return problem.New("direct-off")
		}
		if !h.Hub.HasParticipant(r.Room(), id, "") {
			return events.ErrNotParticipant
		}
	}
	return h.add(w, r, schema.Direct, id, report)
}

func (h *PlayerReports) add(w http.ResponseWriter, r *api.Request, protocol, client string, report analytics.Report) error {
	receipt, err := h.Reports.AddStandalone(analytics.Player{
		Protocol: protocol, Room: r.Room(), Publication: report.Publication,
		Identity: r.Caller.Identity, UserAgent: r.UserAgent(), Addr: httpx.RemoteAddr(r.Request),
	}, client, report)
	if err != nil {
		return err
	}
	return httpx.WriteJSON(w, http.StatusOK, receipt)
}
