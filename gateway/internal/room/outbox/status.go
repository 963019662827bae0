package outbox

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/gateway/internal/room/webhook"
)

// Endpoint is the status of a webhook endpoint on one node, in the JSON of the API.
type Endpoint struct {
	ID          string            `json:"id"`
	URL         string            `json:"url"`
	State       webhook.State     `json:"state"`
	NextTry     *httpx.Time       `json:"next_try"`
	Backlog     int               `json:"backlog"`
	Bytes       int64             `json:"backlog_bytes"`
	Oldest      *httpx.Time       `json:"oldest"`
	InFlight    int               `json:"in_flight"`
	Sent        uint64            `json:"sent"`
	Failed      map[string]uint64 `json:"failed"`
	LastSuccess *httpx.Time       `json:"last_success"`
	LastFailure *httpx.Time       `json:"last_failure"`
	LastError   *string           `json:"last_error"`
	Dead        int               `json:"dead"`
}

// Total is the status of an endpoint, summed over all nodes.
type Total struct {
	Endpoint
	Nodes map[string]Endpoint `json:"nodes"`
}

// Endpoints returns the endpoints of all nodes, in no order, and the nodes that did
// not respond. Those include dead nodes, which may hold a backlog.
func (o *Outbox) Endpoints(ctx context.Context) (totals []*Total, unreachable []string, err error) {
	local, err := o.localEndpoints()
	if err != nil {
		return nil, nil, err
	}
	byNode, _ := noderpc.Gather[[]Endpoint](ctx, o.rpc, pathWebhooks, nil)
	byNode[o.node.ID] = local
	for _, m := range o.node.Registry.Members() {
		if _, responded := byNode[m.Node]; !responded {
			unreachable = append(unreachable, m.Node)
		}
	}
	byID := map[string]*Total{}
	for node, endpoints := range byNode {
		for _, e := range endpoints {
			if byID[e.ID] == nil {
				byID[e.ID] = &Total{Endpoint{ID: e.ID, URL: e.URL, State: webhook.StateWell, Failed: map[string]uint64{}}, map[string]Endpoint{}}
			}
			byID[e.ID].add(node, e)
		}
	}
	return slices.Collect(maps.Values(byID)), unreachable, nil
}

func (o *Outbox) localEndpoints() (endpoints []Endpoint, err error) {
	if o.Local == nil {
		return nil, nil
	}
	list, err := o.Local.Endpoints()
	for _, s := range list {
		endpoints = append(endpoints, Endpoint{
			ID: s.ID, URL: s.URL, State: s.State, NextTry: httpx.TimeOrNil(s.Next),
			Backlog: s.Backlog, Bytes: s.BacklogBytes, Oldest: httpx.TimeOrNil(s.Oldest), InFlight: s.InFlight,
			Sent: s.Sent, Failed: s.Failed, Dead: s.Dead, LastSuccess: httpx.TimeOrNil(s.LastSuccess),
			LastFailure: httpx.TimeOrNil(s.LastFailure), LastError: httpx.StringOrNil(s.LastError),
		})
	}
	return endpoints, err
}

func (t *Total) add(node string, e Endpoint) {
	t.Nodes[node] = e
	t.Backlog += e.Backlog
	t.Bytes += e.Bytes
	t.InFlight += e.InFlight
	t.Sent += e.Sent
	t.Dead += e.Dead
	for class, n := range e.Failed {
		t.Failed[class] += n
	}
	if e.State != webhook.StateWell {
		t.State = e.State
	}
	t.NextTry = pickTime(t.NextTry, e.NextTry, time.Time.Before)
	t.Oldest = pickTime(t.Oldest, e.Oldest, time.Time.Before)
	t.LastSuccess = pickTime(t.LastSuccess, e.LastSuccess, time.Time.After)
	if pickTime(t.LastFailure, e.LastFailure, time.Time.After) == e.LastFailure {
		t.LastFailure, t.LastError = e.LastFailure, e.LastError
	}
}

// pickTime returns the preferred one of two optional times.
func pickTime(a, b *httpx.Time, prefer func(a, b time.Time) bool) *httpx.Time {
	if b == nil || a != nil && prefer(time.Time(*a), time.Time(*b)) {
		return a
	}
	return b
}
