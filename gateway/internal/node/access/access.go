// Package access turns credentials into a [Principal] and decides what it may do.
//
// A root credential is a static key, a JWT, a token of the auth webhook, a room's
// password, a membership, an invite or a stream key. Room tokens, event tickets, redirect
// tickets and signed URLs are derived credentials. Each carries its lineage, and every use
// passes through [Authority.Check], which limits it to what its root allows now. Sessions and
// event streams pass through the same check after each change of a room or of the keys.
//
// The package does not depend on the protocol that delivered the credentials.
package access

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/internal/base/workset"
)

// maintenanceInterval is how often keys are rotated and unsaved kicks are retried.
const maintenanceInterval = 5 * time.Second

// Config configures an Authority.
type Config struct {
	Node     string
	Registry *cluster.Node
	Log      *slog.Logger
	// CatchUp is node.Node.CatchUp, whose callers share their requests to the leader. It may be nil
	// if the registry has one member.
	CatchUp func(context.Context) error
	// Verifiers returns the current verifiers, which a reload replaces.
	Verifiers func() *Verifiers
	// KeysChanged receives a value after the verifiers or the keys of their key set have changed.
	KeysChanged <-chan struct{}
	Policy      Policy
}

// Authority authenticates and authorizes callers.
type Authority struct {
	Policy     Policy
	Sessions   *Sessions
	Roster     *Roster
	Storage    *Storage
	Invites    *Invites
	StreamKeys *StreamKeys
	Redirects  *Redirects
	Files      *FileKeys
	Links      *RecordingLinks
	Playlists  *Playlists
	// Present reports whether a participant is in a room on another node. Set it before use.
	Present func(ctx context.Context, p Participant, room string) bool
	// OnTenant, unless nil, is told when a tenant uses one of its rooms, and must not block. A tenant is
	// named by its prefix, such as acme-*, or by a hash of its list of rooms, which is longer than any
	// prefix. Set it before use.
	OnTenant func(room, tenant string)

	registry    *cluster.Node
	catchUp     func(context.Context) error
	verifiers   func() *Verifiers
	keysChanged <-chan struct{}
	log         *slog.Logger
	keys        *keyring
	revoked     *revocations
	leases      *leases
	kicks       *kicks
	removals    *removals
	unchecked   *workset.Set // rooms for checkStreams
	refused     atomic.Uint64
}

// New returns an Authority. The caller passes later registry changes to Apply.
func New(cfg Config) *Authority {
	a := &Authority{
		Policy: cfg.Policy, registry: cfg.Registry, verifiers: cfg.Verifiers, log: cfg.Log,
		keys: newKeyring(cfg.Registry), revoked: &revocations{}, catchUp: cfg.CatchUp,
		unchecked: workset.New(), keysChanged: cfg.KeysChanged,
	}
	a.leases = newLeases(a.revoked)
	a.removals = &removals{registry: cfg.Registry, leases: a.leases, unchecked: a.unchecked, unsaved: map[string]time.Time{}}
	a.kicks = &kicks{store: cfg.Registry.Revoke, leases: a.leases, removals: a.removals, unsaved: map[string]cluster.Revocation{}}
	a.Sessions = &Sessions{
		registry: cfg.Registry, policy: cfg.Policy, leases: a.leases, kicks: a.kicks, withdrawn: a.withdrawn, isAdmitted: a.isAdmitted,
		quotas: multimap[quotaKey, *Admission]{}, unconnected: multimap[string, *Admission]{}, publications: newPublications(),
	}
	a.Roster = &Roster{sessions: a.Sessions, places: map[rosterKey]*rosterPlace{}}
	a.Storage = &Storage{registry: cfg.Registry, maxRooms: cfg.Policy.MaxRooms, log: cfg.Log, quota: defaultQuota}
	a.Storage.reload()
	a.Sessions.storage = a.Storage
	a.Invites = &Invites{registry: cfg.Registry, guestGrants: a.GuestGrants}
	a.StreamKeys = &StreamKeys{registry: cfg.Registry, storage: a.Storage}
	a.Redirects = &Redirects{authority: a, keys: a.keys.list, node: cfg.Node, started: time.Now(), used: map[string]time.Time{}}
	a.Files = &FileKeys{authority: a}
	a.Links = &RecordingLinks{authority: a}
	a.Playlists = &Playlists{authority: a}
	a.revoked.replace(cfg.Registry.Revocations())
	return a
}

// Enabled reports whether authentication is configured.
func (a *Authority) Enabled() bool { return a.verifiers().All != nil }

// Refused returns the number of requests whose credentials were rejected.
func (a *Authority) Refused() uint64 { return a.refused.Load() }

// Apply follows a registry change and ends the sessions that it revokes. It does not block.
func (a *Authority) Apply(c cluster.Change) {
	a.Storage.apply(c)
	a.Sessions.apply(c)
	switch c.Kind {
	case cluster.Revoked:
		a.revoked.add(*c.Revocation)
		a.revoked.setEnded(c.Revocation.ID, a.leases.revoke(*c.Revocation))
	case cluster.Unrevoked, cluster.RevocationExpired:
		a.revoked.remove(c.Revocation.ID)
	case cluster.RoomUpdated:
		if !admitsAlike(*c.Before, *c.Room) {
			a.endWithdrawn(leaseKey{byRoom, c.Room.Name})
		}
		if c.Room.WaitingRoom {
			a.unchecked.Add(c.Room.Name)
		}
	case cluster.RoomCreated:
		a.endWithdrawn(leaseKey{byRoom, c.Room.Name})
		if c.Room.WaitingRoom {
			a.unchecked.Add(c.Room.Name)
		}
	case cluster.EntryPut, cluster.EntryDeleted:
		a.applyEntry(c)
	case cluster.Reloaded:
		a.kicks.reload(a.registry.Revocations())
		a.leases.endIf(everyLease, func(b bearer, room string) bool {
			if b.unlisted != nil {
				a.unchecked.Add(room)
			}
			return a.revoked.covers(b, room, time.Now()) || a.withdrawn(b, room)
		})
	default:
	}
}

func (a *Authority) applyEntry(c cluster.Change) {
	isPut := c.Kind == cluster.EntryPut
	item, _ := c.Item()
	switch {
	case c.Entry.Table == removalTable && isPut:
		a.removals.apply(*c.Entry)
	case !isPut && (c.Entry.Table == inviteTable || item.Kind == cluster.StreamKeyItem):
		// The sessions of a deleted room end with the cause "room-ended" instead.
		if _, exists := a.registry.Room(c.Entry.Room); exists {
			a.endWithdrawn(leaseKey{byRoom, c.Entry.Room})
		}
	}
}

// Run expires sessions, rotates signing keys and retries unsaved kicks until ctx ends.
func (a *Authority) Run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { a.leases.run(ctx) })
	running.Go(func() { a.checkStreams(ctx) })
	running.Go(func() { a.followKeys(ctx) })
	select {
	case <-a.registry.Ready():
	case <-ctx.Done():
		return
	}
	ticker := time.NewTicker(maintenanceInterval)
	defer ticker.Stop()
	for {
		if err := a.keys.rotate(ctx); err != nil && ctx.Err() == nil {
			a.log.Debug("signing key not rotated", "err", err)
		}
		if err := a.announceLifetime(ctx); err != nil && ctx.Err() == nil {
			a.log.Debug("token lifetime not announced", "err", err)
		}
		if err := a.kicks.flush(ctx); err != nil && ctx.Err() == nil {
			a.log.Warn("kicks are not stored yet and hold only on this node", "err", err)
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}
