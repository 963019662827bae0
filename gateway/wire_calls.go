package gateway

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"slices"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/api/control"
	"github.com/sluicemedia/sluice/gateway/internal/calls"
	"github.com/sluicemedia/sluice/gateway/internal/calls/datachannel"
	"github.com/sluicemedia/sluice/gateway/internal/calls/direct"
	"github.com/sluicemedia/sluice/gateway/internal/calls/presence"
	"github.com/sluicemedia/sluice/gateway/internal/calls/waiting"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/node/iceserver"
	"github.com/sluicemedia/sluice/gateway/internal/node/metrics"
	"github.com/sluicemedia/sluice/gateway/internal/room/roomlog"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/recording/compose"
)

// composeCPULimit is the share of the CPU up to which composing fills what live media leaves.
const composeCPULimit = 0.75

// newComposer returns the archive's composer. Its ffmpeg is not g.ffmpeg, whose CPU time counts
// as load: a composite must not be the reason for refusing a viewer or a rung.
func newComposer(cfg *Config, ledger *memory.Ledger, log *slog.Logger) *compose.Composer {
	return &compose.Composer{FFmpeg: ffmpeg.New(cmp.Or(cfg.RecordFFmpeg, cfg.FFmpeg), log).WithMaxPixels(cfg.TranscodeMaxPixels).WithLedger(ledger)}
}

// openCompose makes composing give way to the node's load.
func openCompose(g *Gateway) (feature, error) {
	status := g.admission.Status
	g.composer.LimitCPU(func() float64 {
		s := status()
		return (composeCPULimit - s.CPU) * s.Cores
	})
	return feature{}, nil
}

// openDataChannels lets the data channels of sessions carry their room's messages.
func openDataChannels(g *Gateway) (feature, error) {
	channels := datachannel.New(datachannel.Config{
		Node: g.node, RPC: g.rpc, RoomLog: g.roomLog, Access: g.access, Memory: g.memory, Log: g.log,
		Problem: func(err error) any { return api.DocumentOf(err) },
	})
	g.media.Sessions.SetDataHandler(channels)
	return feature{collect: channels.Collect}, nil
}

// openSpeakers reports the active speakers of large calls. Their budgets are part of the SFU.
func openSpeakers(g *Gateway) (feature, error) {
	return feature{run: roomlog.NewSpeakers(g.roomLog.Hub, g.sfu, g.log).Run}, nil
}

// openModeration creates the waiting room and a moderator's other controls of a call.
func openModeration(g *Gateway) (feature, error) {
	lists := &waiting.Lists{}
	g.access.Present = func(ctx context.Context, p access.Participant, room string) bool {
		present, _ := g.participants.Present(ctx, p, room) // false if the owner is unreachable
		return present
	}
	return feature{
		close:   lists.Close,
		collect: lists.Collect,
		apply: func(c cluster.Change) {
			switch {
			case c.Before != nil:
				lists.Wake(c.Before.Name)
			case c.Owner != nil:
				lists.Wake(c.Owner.Room)
			case access.IsCallEnd(c):
				lists.Wake(c.Entry.Room)
			}
		},
		routes: func(locate *api.Locator) []api.Route {
			tokens := &control.Tokens{ICEServers: &iceserver.List{TURN: g.turn, External: g.secrets.externalICEServers}, SFU: g.sfu, BaseURL: g.url}
			return append(
				(&control.Waiting{Locate: locate, Node: g.node, Access: g.access, Tokens: tokens, Lists: lists}).Routes(),
				(&control.Moderation{Locate: locate, Rooms: g.rooms, Muter: g.muter, Participants: g.participants, Recordings: g.record.Requests}).Routes()...)
		},
	}, nil
}

// openDirect creates the planner of direct calls.
func openDirect(g *Gateway) (feature, error) {
	calls := direct.New(direct.Config{
		Settings: g.node.Registry.Room, Owns: g.node.Owns, Publisher: g.access.Sessions.Participant, IsPushed: g.remotes.IsPushed,
		Load: func() float64 { return g.admission.Load().CPU }, Hub: g.roomLog.Hub, Rooms: g.sfu, Log: g.log,
	})
	return feature{
		run: calls.Run, apply: calls.Apply, collect: calls.Collect,
		routes: func(locate *api.Locator) []api.Route {
			return (&control.Direct{Locate: locate, Rooms: g.rooms, Hub: g.roomLog.Hub, Calls: calls}).Routes()
		},
	}, nil
}

// openRinging creates presence, calls and their routes.
func openRinging(g *Gateway) (feature, error) {
	cfg, hub := &g.cfg, g.presence
	replicator := presence.NewReplicator(hub, g.node, g.rpc, g.log)
	service := calls.New(calls.Config{
		Node: g.node.ID, Registry: g.node.Registry, Presence: hub, Webhook: g.onLogEvent, Log: g.log,
		CanPush:  len(cfg.WebhookURL) > 0 && (len(cfg.WebhookEvents) == 0 || slices.Contains(cfg.WebhookEvents, string(events.CallRinging))),
		IsAbsent: g.isAbsent,
	})
	var webhook *auth.Webhook
	if cfg.AuthWebhookCalls {
		webhook = g.secrets.authWebhook
	}
	contacts := calls.NewContacts(webhook)
	return feature{
		run: func(ctx context.Context) {
			g.workers.Go(func() { replicator.Run(ctx) })
			service.Run(ctx)
			hub.Wait() // the HTTP server does not track hijacked connections
		},
		close:   hub.Close,
		apply:   func(c cluster.Change) { replicator.Apply(c); service.Apply(c) },
		collect: func(out metrics.Sink) { hub.Collect(out); service.Collect(out) },
		routes: func(locate *api.Locator) []api.Route {
			return append(
				(&control.Presence{Sessions: g.access.Sessions, Hub: hub, Calls: service, Contacts: contacts, Shared: g.sharedRoutes(locate)}).Routes(),
				(&control.Calls{Service: service, Contacts: contacts, API: func() http.Handler { return g.api.PeerHandler() }, BaseURL: g.url}).Routes()...)
		},
	}, nil
}

// isAbsent is calls.Config.IsAbsent. A room's owner serves all its event streams, and its
// log lists the sessions of all nodes.
func (g *Gateway) isAbsent(room, identity string) bool {
	if _, remote := g.node.RemoteOwner(room); remote || g.access.Sessions.HasConnection(room, identity) {
		return false
	}
	state, _ := g.roomLog.Hub.State(room)
	return !slices.ContainsFunc(state.Sessions, func(s events.Session) bool { return s.Identity == identity && !s.Claimed })
}
