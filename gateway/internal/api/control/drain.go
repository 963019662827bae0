package control

import (
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/room/drain"
	"github.com/sluicemedia/sluice/internal/base/eventstream"
	"github.com/sluicemedia/sluice/internal/base/flagvalue"
)

const (
	watchInterval  = time.Second      // between checks for a change
	watchKeepalive = 15 * time.Second // after which an unchanged status is repeated
)

// Drain starts, shows and undoes the drain of a node.
type Drain struct {
	Locate  *api.Locator
	Drainer *drain.Drainer
	BaseURL string
}

// Routes returns the routes of a drain. The node in the path serves them.
func (h *Drain) Routes() []api.Route {
	const path = "/v1/nodes/:node"
	place := func(w http.ResponseWriter, r *api.Request) (bool, error) {
		return h.Locate.NamedNode(w, r, r.Param("node"))
	}
	return []api.Route{
		{Method: "GET", Path: path + "/drain", Auth: api.Operator, Place: place, Handler: h.get},
		{Method: "POST", Path: path + "/drain", Auth: api.Operator, Place: place, Handler: h.start, Accepts: api.JSON, Consistency: api.PreferCurrent},
		{Method: "POST", Path: path + "/undrain", Auth: api.Operator, Place: place, Handler: h.undo, Consistency: api.PreferCurrent},
	}
}

type drainView struct {
	Phase           drain.Phase `json:"phase"`
	Rooms           int         `json:"rooms_left"`
	Sessions        int         `json:"sessions_left"`
	PlainPublishers int         `json:"plain_publishers"`
	ETA             int64       `json:"eta_s"` // seconds until the deadline
}

func (h *Drain) view() drainView {
	s := h.Drainer.Status()
	return drainView{s.Phase, s.Rooms, s.Sessions, s.PlainPublishers, int64(math.Ceil(s.Left.Seconds()))}
}

type drainRequest struct {
	Deadline   string `json:"deadline"`
	Publishers string `json:"publishers"`
}

func (h *Drain) start(w http.ResponseWriter, r *api.Request) error {
	var body drainRequest
	if err := r.ReadJSON(w, &body); err != nil {
		return err
	}
	request := drain.Request{Deadline: h.Drainer.Settings().Deadline, Kick: body.Publishers == "kick"}
	if body.Deadline != "" {
		var err error
		request.Deadline, err = flagvalue.Duration(body.Deadline)
		if err != nil || request.Deadline < 0 {
			return problem.InvalidField("deadline must be a duration such as 300s or 5m.")
		}
	}
	if body.Publishers != "" && body.Publishers != "wait" && body.Publishers != "kick" {
		return problem.InvalidField("publishers must be wait or kick.")
	}
	h.Drainer.Start(request)
	w.Header().Set("Location", h.BaseURL+"/v1/nodes/"+h.Locate.Node.ID+"/drain")
	return httpx.WriteJSON(w, http.StatusAccepted, h.view())
}

func (h *Drain) undo(w http.ResponseWriter, r *api.Request) error {
	if err := h.Drainer.Undo(r.Context()); err != nil {
		return err
	}
	return httpx.WriteJSON(w, http.StatusOK, h.view())
}

func (h *Drain) get(w http.ResponseWriter, r *api.Request) error {
	watch, err := r.BoolParam("watch")
	if err != nil {
		return err
	}
	if watch && r.Method == http.MethodGet {
		return h.watch(httpx.Stream(w), r)
	}
	return httpx.WriteJSON(w, http.StatusOK, h.view())
}

// watch sends the status as server-sent events until the drain has ended.
func (h *Drain) watch(w http.ResponseWriter, r *api.Request) error {
	eventstream.WriteHeader(w)
	ticker := time.NewTicker(watchInterval)
	defer ticker.Stop()
	var last drainView
	var sent time.Time
	for {
		view := h.view()
		if view != last || time.Since(sent) >= watchKeepalive {
			data, err := json.Marshal(view)
			if err != nil {
				return err
			}
			if _, err := fmt.Fprintf(w, "event: drain\ndata: %s\n\n", data); err != nil {
				return err
			}
			if err := http.NewResponseController(w).Flush(); err != nil {
				return err
			}
			last, sent = view, time.Now()
		}
		if view.Phase == drain.None || view.Phase == drain.Done {
			return nil
		}
		select {
		case <-ticker.C:
		case <-r.Context().Done():
			return r.Context().Err()
		}
	}
}
