package gateway

import (
	"context"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/api/control"
	"github.com/sluicemedia/sluice/gateway/internal/calls/presence"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/node/metrics"
	"github.com/sluicemedia/sluice/gateway/internal/room/share"
	"github.com/sluicemedia/sluice/internal/base/jsonbody"
)

// openSharing tells the participants of shared recordings, on their streams and by webhook.
func openSharing(g *Gateway) (feature, error) {
	g.attendance.Attach(g.record.Archive, g.roomLog.Hub)
	g.presence = presence.NewHub()
	g.inbox = share.NewInbox(share.InboxConfig{
		Registry: g.node.Registry, BaseURL: g.URL, Log: g.log,
		Send: func(identity string, r share.Recording) {
			if g.presence.IsLocal(identity) {
				e := presence.NewEvent(events.RecordingAvailable, r)
				e.Room = r.Room
				g.presence.Send(identity, e)
			}
		},
	})
	notifier := g.record.Notifier
	return feature{
		run: func(ctx context.Context) { notifier.Run(ctx, g.record.Archive, g.inbox, g.onRecordingAvailable) },
		flush: func(ctx context.Context) {
			if ran := g.stopWorkers != nil; ran && g.node.Clustered() {
				notifier.Flush(ctx, g.record.Archive)
			}
		},
		apply:   g.inbox.Apply,
		collect: func(out metrics.Sink) { g.inbox.Collect(out); notifier.Collect(out) },
		routes:  func(locate *api.Locator) []api.Route { return g.sharedRoutes(locate).Routes() },
	}, nil
}

func (g *Gateway) sharedRoutes(locate *api.Locator) *control.Shared {
	return &control.Shared{Locate: locate, Access: g.access, Service: g.record, Inbox: g.inbox}
}

// onSharedRecordingStart shares a new recording with those who are in its room already.
func (g *Gateway) onSharedRecordingStart(room string) {
	state, _ := g.roomLog.Hub.State(room)
	g.attendance.AddPresent(room, state)
}

// onRecordingAvailable sends the notice of a shared recording to the webhook.
func (g *Gateway) onRecordingAvailable(r share.Recording, identities []string) {
	data, _ := jsonbody.Marshal(struct { // the notice was encoded before
		share.Recording
		Identities []string `json:"identities"`
		Offline    []string `json:"offline"`
	}{r, identities, g.presence.Offline(identities)})
	g.outbox.Put(events.Event{Time: events.Time(time.Now()), Room: r.Room, Type: events.RecordingAvailable, Data: data})
}
