package media

import (
	"net/http"

	"github.com/sluicemedia/sluice/gateway/internal/analytics"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/rtc/session"
)

// relReports is the link relation that announces where a viewer sends its reports.
const relReports = "https://github.com/sluicemedia/sluice#player-reports"

// StatsRoute returns the route that takes the reports of WHEP players.
func (s *Sessions) StatsRoute(reports *analytics.Reports) api.Route {
	handler := func(w http.ResponseWriter, r *api.Request) error {
		info, err := s.Table.Status(sessionID(r)) // also of an ended session, whose DELETE may overtake the last report
		if err != nil {
			return err
		}
		if info.Role != session.RoleViewer {
			return problem.Newf("not-found", "Only a viewer's session takes reports.")
		}
		report, err := r.ReadReport(w, false)
		if err != nil {
			return err
		}
		receipt, err := reports.AddSession(sessionID(r), info.Since, report)
		if err != nil {
			return err
		}
		return httpx.WriteJSON(w, http.StatusOK, receipt)
	}
	return api.Route{Method: "POST", Path: "/s/:session/stats", Location: s.locate, Auth: s.authorize, Handler: handler, Accepts: api.JSON}
}
