package room

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"reflect"
	"sync/atomic"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/gateway/internal/node/ratelimit"
	"github.com/sluicemedia/sluice/gateway/internal/room/dvrseries"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// Config configures a Service.
type Config struct {
	Node *node.Node
	RPC  *noderpc.RPC
	SFU  *sfu.Rooms
	Hub  *events.Hub // is informed of locked rooms

	MaxRooms int // 0 for no limit
	Rate     *ratelimit.Rooms
	// Warnings describes the settings of a room that do not work as they appear to.
	Warnings func(cluster.Room) []string
	// GuestGrants is access.Authority.GuestGrants.
	GuestGrants func(cluster.Room) []auth.Grant
	// Health returns the verdict about the stream of a room on this node. It may be nil.
	Health func(sfu.RoomInfo) string
	// OnKeepRaised is called after a request has raised dvr.keep, and before its response.
	OnKeepRaised func(context.Context, cluster.Room)
	Log          *slog.Logger
}

// Service manages rooms. It is safe for concurrent use.
type Service struct {
	node       *node.Node
	rpc        *noderpc.RPC
	sfu        *sfu.Rooms
	reconciler *reconciler
	maxRooms   int
	rate       *ratelimit.Rooms
	log        *slog.Logger
	creating   atomic.Int64 // running calls of Create, which count towards maxRooms

	guestGrants  func(cluster.Room) []auth.Grant
	health       func(sfu.RoomInfo) string
	onKeepRaised func(context.Context, cluster.Room)
}

// New loads the registered rooms into the SFU and registers the RPC handlers.
func New(cfg Config) *Service {
	s := &Service{node: cfg.Node, rpc: cfg.RPC, sfu: cfg.SFU, reconciler: newReconciler(cfg), maxRooms: cfg.MaxRooms, rate: cfg.Rate, health: cfg.Health, onKeepRaised: cfg.OnKeepRaised, log: cfg.Log}
	s.guestGrants = cfg.GuestGrants
	s.reconciler.syncRegistered()
	cfg.RPC.HandleQuery(pathRooms, s.serveActiveRooms)
	return s
}

// Apply receives a registry change. It does not block.
func (s *Service) Apply(c cluster.Change) { s.reconciler.apply(c) }

// Run updates the SFU after registry changes until ctx is done.
func (s *Service) Run(ctx context.Context) { s.reconciler.run(ctx) }

// Reconcile applies a room's registry changes to the SFU now, instead of in Run.
func (s *Service) Reconcile(name string) { s.reconciler.syncOrLog(name) }

// Warnings describes the settings of a room that do not have their apparent effect.
func (s *Service) Warnings(r cluster.Room) []string { return s.reconciler.warnings(r) }

// Find returns a room's settings. An implicit room has revision 0.
func (s *Service) Find(name string) (cluster.Room, error) {
	if r, registered := s.node.Registry.Room(name); registered {
		return r, nil
	}
	return s.reconciler.find(name) // the SFU may still have a room that was just deleted
}

// findToChange is Find for a write. It does not speak for an implicit room of another node.
func (s *Service) findToChange(name string) (cluster.Room, error) {
	r, err := s.reconciler.find(name)
	if owner, remote := s.node.RemoteOwner(name); remote && r.Revision == 0 {
		return r, fmt.Errorf("%w: room %s is on node %s", noderpc.ErrUnreachable, name, owner)
	}
	return r, err
}

// SettingsOf is like Find for a room that List has returned.
func (s *Service) SettingsOf(info sfu.RoomInfo) cluster.Room {
	if r, registered := s.node.Registry.Room(info.Name); registered {
		return r
	}
	return implicit(info)
}

func implicit(info sfu.RoomInfo) cluster.Room {
	return cluster.Room{
		Name: info.Name, Created: info.Created, Wait: info.Settings.Wait, Replace: info.Settings.Replace,
		MaxPublications: info.Settings.MaxPublications, MaxViewers: info.Settings.MaxViewers,
	}
}

// Creator identifies a caller for the limit on new rooms.
type Creator struct {
	Subnet   netip.Addr
	Identity string
}

// Create registers a new room. If the registry has seen the request before, Create
// returns the earlier result and sets replayed.
func (s *Service) Create(ctx context.Context, by Creator, request cluster.Request, name string, change Change) (r cluster.Room, replayed bool, err error) {
	registry := s.node.Registry
	replayed = registry.Answered(request)
	if !replayed {
		// The registry cannot detect a conflict with an implicit room. It is checked
		// second, so that a concurrent copy of this request gets the replayed result.
		if found, err := s.reconciler.find(name); err == nil && found.Revision == 0 {
			return r, false, sfu.ErrRoomExists
		}
		creating := s.creating.Add(1)
		defer s.creating.Add(-1)
		if s.maxRooms > 0 && s.sfu.Len()+int(creating) > s.maxRooms {
			return r, false, sfu.ErrTooManyRooms
		}
		if err := s.rate.Take(by.Subnet, by.Identity); err != nil {
			return r, false, err
		}
	}
	e, err := change.prepare(ctx)
	if err != nil {
		return r, false, err
	}
	r = s.withGuests(e.apply(cluster.Room{Name: name}), cluster.Room{Name: name})
	if err := cmp.Or(checkMix(r.Mix), checkDVR(r), checkEncryption(r)); err != nil {
		return r, false, err
	}
	plan, err := dvrseries.Plan(registry, cluster.Room{Name: name}, r.DVR, e.video)
	if err != nil {
		return r, false, err
	}
	r, err = plan.Commit(ctx, request, &r)
	if err != nil {
		return r, false, err
	}
	return r, replayed, s.reconciler.sync(r.Name)
}

// Precondition makes a write depend on the room's revision.
type Precondition interface {
	// Check returns an error if the write must not be applied to this revision.
	Check(revision uint64) error
	// Exact reports whether Check accepts only particular revisions.
	Exact() bool
}

// Update applies a change to the current settings, so concurrent changes to other
// fields are not lost. An empty change only registers the room.
func (s *Service) Update(ctx context.Context, name string, change Change, pre Precondition) (cluster.Room, error) {
	e, err := change.prepare(ctx)
	if err != nil {
		return cluster.Room{}, err
	}
	// A new hash revokes the guests' tokens, so keep the old one for the same password.
	if old, _ := s.node.Registry.Room(name); old.PasswordHash != "" && e.hash != "" {
		same, err := auth.CheckPassword(ctx, old.PasswordHash, change.Password.Value)
		if err != nil {
			return cluster.Room{}, err
		}
		if same {
			e.sameHash = old.PasswordHash
		}
	}
	return s.write(ctx, name, e, pre)
}

// SetProgram makes a publication the room's program. With selected false, it clears
// the program if that is still this publication.
func (s *Service) SetProgram(ctx context.Context, name, publication string, selected bool, pre Precondition) error {
	e := edit{clearProgram: publication}
	if selected {
		e = edit{}
		e.change.Program.Set, e.change.Program.Value = true, publication
	}
	_, err := s.write(ctx, name, e, pre)
	return err
}

// write applies an edit to the room, and retries if another write comes first.
func (s *Service) write(ctx context.Context, name string, e edit, pre Precondition) (cluster.Room, error) {
	for {
		current, err := s.findToChange(name)
		if err != nil {
			return current, err
		}
		if err := pre.Check(current.Revision); err != nil {
			return current, err
		}
		changed := e.apply(current)
		if err := cmp.Or(checkMix(changed.Mix), checkDVR(changed), checkEncryption(changed), s.checkEncryptionChange(current, changed)); err != nil {
			return current, err
		}
		isUnchanged := current.Revision != 0 && reflect.DeepEqual(changed, current) && !e.storesGuests
		plan, err := dvrseries.Plan(s.node.Registry, current, changed.DVR, e.video)
		switch {
		case err != nil:
			return current, err
		case current.Revision == 0 && e.clearProgram != "": // an implicit room has no program to clear
			return current, nil
		case isUnchanged && !plan.HasRecords():
			return current, nil
		}
		changed, err = plan.Commit(ctx, cluster.Request{}, new(s.withGuests(changed, current)))
		switch {
		case err == nil:
			s.logOrder(current, &changed, e)
			err = s.reconciler.sync(name)
			if current.DVR != nil && changed.DVR != nil && changed.DVR.Keep > current.DVR.Keep {
				s.onKeepRaised(ctx, changed)
			}
			return changed, err
		case !errors.Is(err, cluster.ErrConflict) && !errors.Is(err, cluster.ErrExists) && !errors.Is(err, cluster.ErrNotFound):
			return current, err
		case ctx.Err() != nil:
			return current, ctx.Err()
		}
	}
}

// Delete ends a registered or implicit room, and its sessions.
func (s *Service) Delete(ctx context.Context, by Author, name string, pre Precondition) error {
	for {
		current, err := s.findToChange(name)
		if err != nil {
			return err
		}
		if err := pre.Check(current.Revision); err != nil {
			return err
		}
		if current.Revision == 0 {
			if deleted, err := s.reconciler.deleteImplicit(name); deleted || err != nil {
				return err
			}
			continue // the room was registered in the meantime
		}
		plan, err := dvrseries.Plan(s.node.Registry, current, nil, dvrseries.Intent{})
		if err != nil {
			return err
		}
		_, err = plan.Commit(ctx, cluster.Request{}, nil)
		if errors.Is(err, cluster.ErrConflict) && !pre.Exact() && ctx.Err() == nil {
			continue // the tombstones must name the video that the room has now
		}
		if err != nil {
			return err
		}
		s.logOrder(current, nil, edit{change: Change{Author: by}})
		return s.reconciler.sync(name)
	}
}
