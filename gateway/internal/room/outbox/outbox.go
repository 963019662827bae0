// Package outbox connects a node's webhook outbox to the cluster. It sums the status
// of the endpoints over all nodes, and hands undelivered events to another node when
// this one stops.
package outbox

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/url"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/node/metrics"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/gateway/internal/room/webhook"
)

const (
	// pathWebhooks returns a node's endpoint status on GET, and adopts events on POST.
	pathWebhooks = "/node/webhooks"
	// handOverTimeout limits how long a stopping node passes events to its peers.
	handOverTimeout = 10 * time.Second
)

// Outbox is a node's webhook outbox. It also works on a node without webhooks, which
// can still report those of other nodes.
type Outbox struct {
	// Local is nil if this node has no endpoints.
	Local *webhook.Outbox

	node *node.Node
	rpc  *noderpc.RPC
	log  *slog.Logger
}

// New takes ownership of local, which may be nil, and registers the RPC handlers.
func New(local *webhook.Outbox, n *node.Node, rpc *noderpc.RPC, log *slog.Logger) *Outbox {
	o := &Outbox{Local: local, node: n, rpc: rpc, log: log}
	rpc.HandleQuery(pathWebhooks, func(context.Context, url.Values) (any, error) { return o.localEndpoints() })
	noderpc.Handle(rpc, pathWebhooks, func(_ context.Context, batch json.RawMessage) error {
		if local == nil {
			return errors.New("no webhook is configured")
		}
		return local.Adopt(batch)
	})
	return o
}

// Put queues an event for the endpoints. It does not block.
func (o *Outbox) Put(e events.Event) {
	if o.Local != nil {
		o.Local.Put(e)
	}
}

// Close stops delivery. The remaining events are sent after the next start.
func (o *Outbox) Close() error {
	if o.Local == nil {
		return nil
	}
	return o.Local.Close()
}

// HandOver passes undelivered events and dead letters to the peers that accept them.
func (o *Outbox) HandOver(ctx context.Context) {
	if o.Local == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, handOverTimeout)
	defer cancel()
	for _, peer := range o.node.Peers() {
		if ctx.Err() != nil {
			return
		}
		batches := 0
		err := o.Local.HandOver(ctx, func(ctx context.Context, batch json.RawMessage) error {
			batches++
			return o.rpc.CallWithin(ctx, noderpc.CallTimeout, peer.Node, pathWebhooks, batch)
		})
		if err == nil {
			if batches > 0 {
				o.log.Info("webhook events and dead letters handed over", "peer", peer.Node)
			}
			return
		}
		o.log.Info("a peer did not accept webhook events", "peer", peer.Node, "err", err)
	}
}

// Collect is a metrics.Source. Endpoints are labelled by ID, because a URL may hold a secret.
func (o *Outbox) Collect(out metrics.Sink) {
	var stats webhook.Stats
	var endpoints []webhook.Status
	if o.Local != nil {
		var err error
		stats = o.Local.Stats()
		if endpoints, err = o.Local.Endpoints(); err != nil {
			o.log.Warn("webhook status cannot be read", "err", err)
		}
	}
	metrics.Counter(out, "sluice_webhook_lost_total", "Webhook events that were lost before they were written to disk.", stats.Lost)
	metrics.Counter(out, "sluice_webhook_disk_errors_total", "Failed disk writes of webhook events.", stats.FailedWrites)
	for _, e := range endpoints {
		id := []string{"endpoint", e.ID}
		var oldest time.Duration
		if !e.Oldest.IsZero() {
			oldest = max(0, time.Since(e.Oldest))
		}
		metrics.Counter(out, "sluice_webhook_sent_total", "Events that the endpoint accepted.", e.Sent, id...)
		metrics.CounterBy(out, "sluice_webhook_failed_total", "Failed delivery attempts, by class.", "class", e.Failed, id...)
		metrics.Gauge(out, "sluice_webhook_backlog", "Events queued on disk for the endpoint.", e.Backlog, id...)
		metrics.Gauge(out, "sluice_webhook_oldest_seconds", "Age of the oldest event queued for the endpoint; 0 if there is none.", oldest.Seconds(), id...)
		metrics.Gauge(out, "sluice_webhook_dead", "Dead letters stored for the endpoint: events that are no longer retried.", e.Dead, id...)
		metrics.Counter(out, "sluice_webhook_dead_total", "Events that became dead letters.", e.Buried, id...)
		metrics.Counter(out, "sluice_webhook_dropped_total", "Dead letters dropped because of their age or number.", e.Dropped, id...)
	}
}
