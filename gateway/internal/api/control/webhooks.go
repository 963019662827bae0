package control

import (
	"cmp"
	"encoding/json"
	"net/http"
	"time"

	"golang.org/x/time/rate"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/room/outbox"
	"github.com/sluicemedia/sluice/gateway/internal/room/webhook"
)

// Webhooks serves /v1/webhooks.
type Webhooks struct {
	Locate  *api.Locator
	Outbox  *outbox.Outbox
	Timeout time.Duration // of a request to an endpoint

	// tests limits test requests. On a node without authentication any client can ask
	// for them, and each sends requests to other servers.
	tests *rate.Limiter
}

// Routes returns the routes of webhooks. Dead letters are served by the node that the
// query parameter "node" names, by default this one.
func (h *Webhooks) Routes() []api.Route {
	const path = "/v1/webhooks"
	h.tests = rate.NewLimiter(1, 3)
	place := func(w http.ResponseWriter, r *api.Request) (bool, error) {
		return h.Locate.NamedNode(w, r, cmp.Or(r.URL.Query().Get("node"), node.Self))
	}
	return []api.Route{
		{Method: "GET", Path: path, Auth: webhookAdmin, Handler: h.list},
		{Method: "GET", Path: path + "/dead", Auth: webhookAdmin, Place: place, Handler: h.listDead},
		{Method: "POST", Path: path + "/dead/:letter/replay", Auth: webhookAdmin, Place: place, Handler: h.replay, Query: []string{"node"}, Consistency: api.Local},
		{Method: "POST", Path: path + "/replay", Auth: webhookAdmin, Place: place, Handler: h.replayAll, Query: []string{"node"}, Consistency: api.Local},
		{Method: "POST", Path: path + "/test", Auth: webhookAdmin, Handler: h.test, Consistency: api.Local},
	}
}

// webhookAdmin requires the grant admin for the pattern "*", because webhooks carry the
// events of all rooms.
func webhookAdmin(a *access.Authority, r *api.Request) error {
	if err := api.Authenticated(a, r); err != nil {
		return err
	}
	return a.Authorize(r.Caller, access.AllRooms, auth.Admin)
}

func (h *Webhooks) list(w http.ResponseWriter, r *api.Request) error {
	endpoints, unreachable, err := h.Outbox.Endpoints(r.Context())
	if err != nil {
		return err
	}
	return httpx.WritePage(w, r.Request, endpoints, func(e *outbox.Total) string { return e.ID }, unreachable...)
}

// deadLetterView is an event whose delivery was given up.
type deadLetterView struct {
	ID        string          `json:"id"`
	MessageID string          `json:"webhook_id"`
	Webhook   string          `json:"webhook"`
	Room      string          `json:"room"`
	Event     json.RawMessage `json:"event"`
	Died      httpx.Time      `json:"died"`
	Reason    string          `json:"reason"`
	Error     *string         `json:"error"`
	Tries     int             `json:"tries"`
}

// listDead reads only one page from the disk, because all dead letters may not fit in memory.
func (h *Webhooks) listDead(w http.ResponseWriter, r *api.Request) error {
	limit, after, err := httpx.ParsePage(r.Request)
	if err != nil {
		return err
	}
	page := httpx.Page[deadLetterView]{Items: []deadLetterView{}}
	if h.Outbox.Local == nil {
		return httpx.WriteJSON(w, http.StatusOK, page)
	}
	letters, more, err := h.Outbox.Local.Dead(after, limit)
	if err != nil {
		return err
	}
	for _, l := range letters {
		page.Items = append(page.Items, deadLetterView{
			l.ID, l.MessageID, l.Endpoint, l.Room, l.Event, httpx.Time(l.Died), l.Reason, httpx.StringOrNil(l.Failure), l.Tries,
		})
	}
	if more {
		page.Next = httpx.Cursor(letters[len(letters)-1].ID)
	}
	return httpx.WriteJSON(w, http.StatusOK, page)
}

type replayResponse struct {
	Replayed int `json:"replayed"`
}

func (h *Webhooks) replay(w http.ResponseWriter, r *api.Request) error {
	if h.Outbox.Local == nil {
		return webhook.ErrNotFound
	}
	if err := h.Outbox.Local.Replay(r.Param("letter")); err != nil {
		return err
	}
	return httpx.WriteJSON(w, http.StatusAccepted, replayResponse{1})
}

func (h *Webhooks) replayAll(w http.ResponseWriter, _ *api.Request) (err error) {
	var response replayResponse
	if h.Outbox.Local != nil {
		response.Replayed, err = h.Outbox.Local.ReplayAll()
		if err != nil {
			return err
		}
	}
	return httpx.WriteJSON(w, http.StatusAccepted, response)
}

// testResult is an endpoint's response to a test event.
type testResult struct {
	Webhook string  `json:"webhook"`
	URL     string  `json:"url"`
	OK      bool    `json:"ok"`
	Took    int64   `json:"took_ms"`
	Class   *string `json:"class"`
	Error   *string `json:"error"`
}

func (h *Webhooks) test(w http.ResponseWriter, r *api.Request) error {
	page := httpx.Page[testResult]{Items: []testResult{}}
	if h.Outbox.Local == nil {
		return httpx.WriteJSON(w, http.StatusOK, page)
	}
	if !h.tests.Allow() {
		return problem.New("too-many-tests")
	}
	// An endpoint may take longer than the server's write timeout.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(h.Timeout + httpx.StreamTimeout)) // fails only if there is no deadline
	results, err := h.Outbox.Local.Ping(r.Context())
	if err != nil {
		return err
	}
	for _, p := range results {
		page.Items = append(page.Items, testResult{p.Endpoint, p.URL, p.OK, p.Took.Milliseconds(), httpx.StringOrNil(p.Class), httpx.StringOrNil(p.Failure)})
	}
	return httpx.WriteJSON(w, http.StatusOK, page)
}
