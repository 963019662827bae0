package api

import (
	"net/http"

	"github.com/sluicemedia/sluice/gateway/internal/analytics"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

// ReadReport decodes and validates a player's report; see analytics.Report.Validate.
func (r *Request) ReadReport(w http.ResponseWriter, standalone bool) (report analytics.Report, err error) {
	body, err := r.ReadBody(w)
	if err != nil {
		return report, err
	}
	if len(body) > analytics.MaxReportSize {
		return report, problem.Newf("too-large", "A report is limited to %d bytes.", analytics.MaxReportSize)
	}
	if err := r.ReadJSON(w, &report); err != nil {
		return report, err
	}
	return report, report.Validate(standalone)
}
