package calls

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/calls/presence"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/node/metrics"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/node/ratelimit"
	"github.com/sluicemedia/sluice/gateway/internal/room/share"
	"github.com/sluicemedia/sluice/internal/base/jsonbody"
)

const (
	table = "calls"
	// retention is how long a finished call can be read.
	retention = 10 * time.Minute
)

// Registry is the part of cluster.Node that holds calls and their rooms.
type Registry interface {
	Sync(context.Context) error
	Entry(table, key string) (cluster.Entry, bool)
	Entries(table, prefix, after string, limit int) []cluster.Entry
	PutEntry(context.Context, cluster.Request, cluster.Entry) (cluster.Entry, error)
	DeleteEntry(ctx context.Context, req cluster.Request, table, key string) error
	Room(name string) (cluster.Room, bool)
	Rooms(after string, limit int) []cluster.Room
	CreateRoom(context.Context, cluster.Request, cluster.Room) (cluster.Room, error)
	UpdateRoom(ctx context.Context, req cluster.Request, room cluster.Room, ifRevision uint64) (cluster.Room, error)
	ChangeRoom(ctx context.Context, req cluster.Request, before cluster.Room, after *cluster.Room, entries []cluster.Entry) (cluster.Room, error)
}

// Config configures a Service.
type Config struct {
	Node     string
	Registry Registry
	Presence *presence.Hub
	// IsAbsent reports whether an identity has no session and no event stream in a room.
	// It is false if another node owns the room.
	IsAbsent func(room, identity string) bool
	// Webhook receives the changes that this node makes. It must not block.
	Webhook func(events.Event)
	// CanPush is set if a webhook receives call.ringing, so that offline callees can be woken.
	CanPush bool
	Log     *slog.Logger
}

// Service places and answers calls. It is safe for concurrent use.
type Service struct {
	cfg      Config
	rate     *ratelimit.Calls
	index    *index
	timers   *timers
	finished *finished

	mu      sync.Mutex // guards reached
	reached map[State]uint64
}

// New returns a Service with the calls of the registry. The caller passes later changes
// to Apply.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg, rate: ratelimit.NewCalls(), index: newIndex(cfg.Presence), timers: newTimers(), finished: newFinished(), reached: map[State]uint64{}}
	for _, state := range []State{Ringing, Unavailable, Accepted, Declined, Cancelled, Missed, Ended} {
		s.reached[state] = 0
	}
	s.reload()
	return s
}

// Connect opens an event stream for an identity. It begins with a snapshot and the calls
// that are ringing. The stream reports the presence of watch, and hidden as offline.
// shared returns the recordings of the snapshot. It is called once the stream receives events.
func (s *Service) Connect(identity string, watch, hidden []string, shared func() []share.Recording) (*presence.Stream, error) {
	return s.index.connect(identity, watch, hidden, shared)
}

// List returns the calls that are ringing or accepted for an identity, oldest first.
func (s *Service) List(identity string) []Call { return s.index.list(identity) }

// Get returns a call to one of its parties.
func (s *Service) Get(ctx context.Context, id, identity string) (Call, error) {
	syncErr := s.cfg.Registry.Sync(ctx) // without a leader, the local state is the best there is
	r := s.load(id)
	if r == nil || r.party(identity) == nil {
		return Call{}, cmp.Or(syncErr, errNotFound)
	}
	return r.viewFor(identity), nil
}

// Accept answers a call and admits the callee to its room. direct is "off" to keep the
// media at the gateway, and otherwise "auto" or empty.
func (s *Service) Accept(ctx context.Context, id, identity, direct string) (Call, error) {
	if err := checkDirect(direct); err != nil {
		return Call{}, err
	}
	return s.enter(ctx, id, identity, func(r *record) error { return r.accept(identity, direct != directOff) })
}

// Join makes sure that the room of an accepted call admits a party who is in the call.
func (s *Service) Join(ctx context.Context, id, identity string) (Call, error) {
	return s.enter(ctx, id, identity, func(r *record) error {
		if state := r.stateFor(identity); state != Accepted {
			return conflict(state)
		}
		return nil
	})
}

// Decline refuses a call for one callee.
func (s *Service) Decline(ctx context.Context, id, identity string) (Call, error) {
	return s.leave(ctx, id, identity, func(r *record) error { return r.decline(identity) })
}

// Cancel withdraws a call that no callee has accepted.
func (s *Service) Cancel(ctx context.Context, id, identity string) (Call, error) {
	return s.leave(ctx, id, identity, func(r *record) error { return r.cancel(identity) })
}

// HangUp cancels, declines or leaves a call. It does nothing if the party's state is final.
func (s *Service) HangUp(ctx context.Context, id, identity string) (Call, error) {
	return s.leave(ctx, id, identity, func(r *record) error { r.hangUp(identity); return nil })
}

// enter is act for a party that needs the room next.
func (s *Service) enter(ctx context.Context, id, identity string, change func(*record) error) (Call, error) {
	c, err := s.act(ctx, id, identity, change)
	if err != nil {
		return c, err
	}
	return c, s.syncRoom(ctx, id)
}

// leave is act for a party that does not need the room.
func (s *Service) leave(ctx context.Context, id, identity string, change func(*record) error) (Call, error) {
	c, err := s.act(ctx, id, identity, change)
	if err == nil {
		s.timers.set(id, 0) // updates the room
	}
	return c, err
}

// act applies a party's request to the current state of a call. A write proves that this node
// had that state, so only a request without one needs to ask the leader.
func (s *Service) act(ctx context.Context, id, identity string, change func(*record) error) (Call, error) {
	var version int // that the change was last applied to
	asParty := func(r *record) error {
		version = r.Version
		if r.party(identity) == nil {
			return errNotFound
		}
		return change(r)
	}
	r, err := s.update(ctx, id, asParty)
	if _, refused := errors.AsType[*problem.Error](err); refused || err == nil && r.Version == version {
		if err = s.cfg.Registry.Sync(ctx); err == nil {
			r, err = s.update(ctx, id, asParty)
		}
	}
	if err != nil {
		return Call{}, err
	}
	return r.viewFor(identity), nil
}

// update changes a call, and starts again if another write comes first. A call has few
// changes, so that ends.
func (s *Service) update(ctx context.Context, id string, change func(*record) error) (*record, error) {
	// The write goes on if the client leaves, because only this node can report it to the webhook.
	ctx = context.WithoutCancel(ctx)
	for {
		old := s.load(id)
		if old == nil {
			return nil, errNotFound
		}
		r := old.clone()
		if err := change(r); err != nil || slices.Equal(r.Parties, old.Parties) {
			return r, err
		}
		r.Version++
		stored, err := s.store(ctx, cluster.Request{}, r)
		if err == nil {
			s.report(old.State, stored)
		}
		if !errors.Is(err, cluster.ErrConflict) {
			return stored, err
		}
	}
}

// store writes a call if its revision is current, and returns the stored one.
func (s *Service) store(ctx context.Context, request cluster.Request, r *record) (_ *record, err error) {
	e := cluster.Entry{Table: table, Key: r.ID, Revision: r.revision}
	if !r.State.isActive() {
		e.Expires = time.Now().Add(retention + purgeWindow)
	}
	e.Value, err = jsonbody.Marshal(r)
	if err != nil {
		return nil, fmt.Errorf("calls: encode a call: %w", err)
	}
	if e, err = s.cfg.Registry.PutEntry(ctx, request, e); err != nil {
		return nil, fmt.Errorf("calls: store a call: %w", err)
	}
	return decode(e)
}

// load returns a call from the local registry, or nil.
func (s *Service) load(id string) *record {
	e, found := s.cfg.Registry.Entry(table, id)
	if !found {
		return nil
	}
	r, _ := decode(e) // follow has logged an error
	return r
}

func decode(e cluster.Entry) (*record, error) {
	r := &record{revision: e.Revision}
	if err := json.Unmarshal(e.Value, r); err != nil {
		return nil, fmt.Errorf("calls: decode a call: %w", err)
	}
	if len(r.Parties) < 2 {
		return nil, errors.New("calls: a stored call has no callee")
	}
	return r, nil
}

// report counts a change that this node has stored, and sends it to the webhook.
func (s *Service) report(before State, r *record) {
	if before != r.State {
		s.mu.Lock()
		s.reached[r.State]++
		s.mu.Unlock()
	}
	c := r.view(r.State)
	data, _ := jsonbody.Marshal(struct { // the record was encoded before
		Call
		Offline []string `json:"offline"`
	}{c, s.cfg.Presence.Offline(r.in(Ringing))})
	s.cfg.Webhook(events.Event{Time: events.Time(time.Now()), Room: c.Room, Type: eventType(before, r.State), Data: data})
}

func checkDirect(direct string) error {
	if direct != "" && direct != directOff && direct != directAuto {
		return problem.InvalidField("direct must be off or auto.")
	}
	return nil
}

// Collect is a metrics.Source.
func (s *Service) Collect(out metrics.Sink) {
	s.mu.Lock()
	reached := maps.Clone(s.reached)
	s.mu.Unlock()
	metrics.CounterBy(out, "sluice_calls_total", "Calls that reached a state through this node.", "state", reached)
	metrics.GaugeBy(out, "sluice_calls", "Ringing and accepted calls in the cluster; all nodes report the same.", "state", s.index.counts())
}
