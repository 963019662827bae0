// Package sessioninfo describes sessions for the API, and lists those of a room across
// the cluster.
package sessioninfo

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/whep"
)

const (
	pathSessions = "/node/sessions" // lists a node's sessions in a room
	pathEnded    = "/node/ended"    // counts the sessions that a revocation has ended on a node
)

// Config configures a Directory.
type Config struct {
	NodeID string
	RPC    *noderpc.RPC
	Table  *session.Table
	SFU    *sfu.Rooms
	WHEP   *whep.Endpoint
	Tokens *access.Sessions
	// EndedBy is access.Authority.EndedBy.
	EndedBy func(ctx context.Context, revocation string) int
	// Freezes is analytics.Collector.Freezes.
	Freezes func(session string) *int64
	// LacksFFmpeg reports whether no node can transcode.
	LacksFFmpeg func() bool
}

// Directory finds and describes sessions. It is safe for concurrent use.
type Directory struct{ cfg Config }

// New returns a Directory and registers its RPC handler.
func New(cfg Config) *Directory {
	d := &Directory{cfg}
	cfg.RPC.HandleQuery(pathSessions, func(_ context.Context, q url.Values) (any, error) {
		return d.listLocal(q.Get("room"), q.Get("state"), noderpc.ParseSpan(q)), nil
	})
	cfg.RPC.HandleQuery(pathEnded, func(ctx context.Context, q url.Values) (any, error) {
		return cfg.EndedBy(ctx, q.Get("revocation")), nil
	})
	return d
}

// EndedBy returns the number of sessions that a new revocation has ended on all nodes, and the
// nodes that did not respond.
func (d *Directory) EndedBy(ctx context.Context, revocation string) (sessions int, unreachable []string) {
	byNode, unreachable := noderpc.Gather[int](ctx, d.cfg.RPC, pathEnded, url.Values{"revocation": {revocation}})
	for _, n := range byNode {
		sessions += n
	}
	return sessions + d.cfg.EndedBy(ctx, revocation), unreachable
}

// Describe converts a session of this node.
func (d *Directory) Describe(s session.Info) Session {
	if s.Role != session.RolePublisher || s.State == "ended" {
		return d.describe(s, sfu.PublicationInfo{})
	}
	return d.describe(s, d.publications(s.Labels.Room)[s.ID])
}

// publications returns the publications of a room by session ID.
func (d *Directory) publications(room string) map[string]sfu.PublicationInfo {
	info, _ := d.cfg.SFU.Info(room) // a room that has ended has none
	bySession := map[string]sfu.PublicationInfo{}
	for _, pub := range info.Publications {
		bySession[pub.Session] = pub
	}
	return bySession
}

// Find returns a session of a room on this node by its public ID, also for a minute
// after its end.
func (d *Directory) Find(room, id string) (Session, error) {
	for _, s := range d.cfg.Table.List() {
		if s.Labels().Room == room && session.PublicID(s.ID()) == id {
			return d.describe(s.Info(), d.publications(room)[id]), nil
		}
	}
	for _, s := range d.cfg.Table.ListEnded() {
		if s.Labels.Room == room && s.ID == id {
			return d.describe(s, d.publications(room)[id]), nil
		}
	}
	return Session{}, session.ErrNotFound
}

// List returns the sessions of a room in span from each node, and the nodes that did not
// respond. The state "" selects all sessions that have not ended.
func (d *Directory) List(ctx context.Context, room, state string, span noderpc.Span) (_ []Session, unreachable []string) {
	sessions := d.listLocal(room, state, span)
	query := span.Query()
	query.Set("room", room)
	query.Set("state", state)
	byNode, unreachable := noderpc.Gather[[]Session](ctx, d.cfg.RPC, pathSessions, query)
	for _, remote := range byNode {
		sessions = append(sessions, remote...)
	}
	return sessions, unreachable
}

func (d *Directory) listLocal(room, state string, span noderpc.Span) []Session {
	var infos []session.Info
	if state == "ended" {
		infos = d.cfg.Table.ListEnded()
	} else {
		for _, s := range d.cfg.Table.List() {
			if s.Labels().Room == room {
				infos = append(infos, s.Info())
			}
		}
	}
	byKey := map[string]*session.Info{}
	for i, s := range infos {
		if s.Labels.Room != room || state != "" && state != s.State {
			continue
		}
		if key := sortKey(s.Since, s.ID); key > span.After {
			byKey[key] = &infos[i]
		}
	}
	sessions, publications := []Session{}, d.publications(room)
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		s := byKey[key]
		sessions = append(sessions, d.describe(*s, publications[s.ID]))
		if len(sessions) == span.Count {
			break
		}
	}
	return sessions
}

// Key returns the key by which sessions are sorted and paged.
func (s Session) Key() string { return sortKey(time.Time(s.Since), s.ID) }

// sortKey has the precision of a time in JSON, so that all nodes compute the same key.
func sortKey(since time.Time, id string) string {
	return since.Truncate(time.Millisecond).UTC().Format("20060102150405.000000000") + id
}

// Advice returns c.Advice, extended with a hint if this node lacks ffmpeg or has only loopback candidates.
func (d *Directory) Advice(c diagnosis.Cause) (diagnosis.Advice, bool) {
	a, ok := c.Advice()
	if c == diagnosis.CauseBFrames && d.cfg.LacksFFmpeg() {
		a.Title += " The server has no ffmpeg to repair them."
	}
	if c != diagnosis.CauseNoICE {
		return a, ok
	}
	if remedy := LoopbackRemedy(d.cfg.Table); remedy != "" {
		hint := "The node offers media only on loopback. Firefox, like any client on another machine, " + remedy + ". Other clients: "
		a.Publisher, a.Viewer = hint+a.Publisher, hint+a.Viewer
	}
	return a, ok
}

// LoopbackRemedy returns the setting that Firefox needs if every candidate is loopback,
// and "" otherwise. Firefox sends no connectivity checks to loopback addresses.
func LoopbackRemedy(table *session.Table) string {
	switch {
	case slices.ContainsFunc(table.Candidates(), func(a netip.AddrPort) bool { return !a.Addr().IsLoopback() }):
		return ""
	case table.MediaAddr().Addr().IsLoopback():
		return fmt.Sprintf("needs --media 0.0.0.0:%d, which opens the media port to the network", table.MediaAddr().Port())
	default:
		return "needs an address in --advertise that is not loopback"
	}
}
