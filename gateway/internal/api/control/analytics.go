package control

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/analytics/summary"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

// Analytics serves /v1/analytics.
type Analytics struct {
	Access  *access.Authority
	Service *summary.Service // nil if this node keeps no roll-ups
}

// Routes returns the route of the summary.
func (h *Analytics) Routes() []api.Route {
	return []api.Route{{Method: "GET", Path: "/v1/analytics/summary", Auth: api.InSomeRoom(auth.Admin), Handler: h.summarize}}
}

func (h *Analytics) summarize(w http.ResponseWriter, r *api.Request) error {
	if h.Service == nil {
		return problem.New("analytics-off")
	}
	request, err := summary.ParseRequest(r.URL.Query(), time.Now())
	if err != nil {
		return err
	}
	if request.Room != "" {
		if err := h.Access.Authorize(r.Caller, request.Room, auth.Admin); err != nil {
			return err
		}
	}
	result, err := h.Service.Summarize(r.Context(), request, h.Access.ScopeOf(r.Caller, auth.Admin))
	if err != nil {
		return err
	}
	if request.CSV {
		return writeSummaryCSV(w, result)
	}
	return httpx.WriteJSON(w, http.StatusOK, result)
}

// writeSummaryCSV responds with a file. Headers carry what its rows cannot.
func writeSummaryCSV(w http.ResponseWriter, result *summary.Result) error {
	body, err := result.CSV()
	if err != nil {
		return fmt.Errorf("encode response: %w", err)
	}
	if err := httpx.ChargeBody(w, len(body)); err != nil {
		return err
	}
	w.Header().Set("Sluice-Range", result.From.UTC().Format(time.RFC3339)+"/"+result.To.UTC().Format(time.RFC3339))
	const layout = "20060102T1504Z"
	h := w.Header()
	h.Set("Content-Type", "text/csv; charset=utf-8; header=present")
	h.Set("Content-Disposition", fmt.Sprintf(`attachment; filename="sluice-%s-%s-%s.csv"`, result.By, result.From.UTC().Format(layout), result.To.UTC().Format(layout)))
	h.Set("Content-Length", strconv.Itoa(len(body)))
	if len(result.Unreachable) > 0 {
		h.Set("Sluice-Unreachable", strings.Join(result.Unreachable, ", "))
	}
	if result.Truncated {
		h.Set("Sluice-Truncated", "true")
	}
	if exposed := h.Get("Access-Control-Expose-Headers"); exposed != "" {
		h.Set("Access-Control-Expose-Headers", exposed+", Content-Disposition, Sluice-Unreachable, Sluice-Truncated")
	}
	w.WriteHeader(http.StatusOK)
	_, _ = w.Write(body) // fails only if the client has disconnected
	return nil
}
