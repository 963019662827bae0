package gateway

import (
	"context"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/room/restart"
	"github.com/sluicemedia/sluice/internal/rtc/session"
)

// eventSyncTimeout limits how long the records of rooms wait for the webhook outbox.
const eventSyncTimeout = time.Second

// hasFixedMediaPort reports whether the next process will have the same media address.
func (g *Gateway) hasFixedMediaPort() bool {
	addr, err := g.cfg.mediaAddr(g.http.Addr())
	return err == nil && addr.Port() != 0
}

// onPublisherChange returns the value for session.Config.OnPublisherChange.
func (g *Gateway) onPublisherChange() func(*session.Session) {
	if !g.hasFixedMediaPort() {
		return nil
	}
	return func(s *session.Session) { g.journal.PublisherChanged(s) }
}

func (g *Gateway) openJournal() {
	g.journal = restart.NewJournal(restart.Config{
		Store: g.records, Clustered: g.node.Clustered(), Table: g.media.Sessions, Access: g.access.Sessions, Muter: g.muter, Hub: g.roomLog.Hub, Log: g.log,
		Unrecorded: func() []string { return g.record.Stopped().List() },
		SyncEvents: func(ctx context.Context) {
			if g.outbox.Local == nil {
				return
			}
			ctx, cancel := context.WithTimeout(ctx, eventSyncTimeout)
			defer cancel()
			_ = g.outbox.Local.Sync(ctx) // the outbox logs its failures
		},
	})
	g.access.Sessions.OnRefresh = g.journal.AdmissionChanged
}

// resume continues the WHIP sessions of the earlier process.
func (g *Gateway) resume() {
	rooms := g.journal.Resume(restart.Resumer{
		IsLocal: g.node.IsLocalSession, Gate: g.gate(), KeepUnrecorded: g.record.Stopped().Restore,
		Open: func(r session.Resumption) (*session.Session, error) {
			defer g.collector.ExpectClient(r.Labels, r.Remote, r.Request.Agent, nil)()
			return g.whip.Resume(r)
		},
	})
	g.sfu.ExpectPublishers(rooms, g.media.Sessions.ConsentTimeout())
	if g.node.Clustered() {
		g.owner.Reconcile(rooms)
	}
}

// runJournal keeps the records for the next process. A node in a cluster first resumes its sessions,
// once it knows which credentials still hold. A standalone node has done that before it read any media.
func (g *Gateway) runJournal(ctx context.Context) {
	if g.node.Clustered() {
		select {
		case <-g.node.Registry.Ready():
			g.resume() //nolint:contextcheck // the sessions outlive this worker
		case <-ctx.Done():
			return
		}
	}
	g.journal.Run(ctx)
}

func (g *Gateway) recordedRooms() map[string]bool {
	rooms := map[string]bool{}
	for _, m := range g.record.Archive.Running("") {
		rooms[m.Room] = true
	}
	return rooms
}

// expectsToResume reports whether the next process can continue the WHIP sessions, as far as this
// one can tell. A node in a cluster has asked its publishers to move instead.
func (g *Gateway) expectsToResume() bool {
	if g.node.Clustered() {
		return false
	}
	if g.reloader == nil {
		return true
	}
	next, err := g.reloader.load()
	if err != nil { // the operator will probably repair it
		return true
	}
	// The media address may take its host from that of HTTP.
	host, _, _ := splitAddress(g.cfg.HTTP)
	nextHost, _, _ := splitAddress(next.HTTP)
	hasSameMedia := next.Media == g.cfg.Media && nextHost == host
	return hasSameMedia && next.Data == g.cfg.Data && next.Node == g.cfg.Node
}
