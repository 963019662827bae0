package dvrseries

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/internal/base/clockguard"
)

const (
	keeperInterval = time.Minute
	// recordLife is how long a record outlasts its video's last second. All that it names has then expired.
	recordLife = MaxKeep*time.Second + 24*time.Hour
)

// Keeper adds the tombstones for orders that an older node has taken, and on the leader removes
// the records that name nothing any more. It is safe for concurrent use.
type Keeper struct {
	node  *node.Node
	clock *clockguard.Guard
	log   *slog.Logger
	wake  chan struct{}

	mu     sync.Mutex // guards orders
	orders map[ID]cluster.Change
}

// NewKeeper returns a Keeper, which judges the age of records by clock.
func NewKeeper(n *node.Node, clock *clockguard.Guard, log *slog.Logger) *Keeper {
	return &Keeper{node: n, clock: clock, log: log, wake: make(chan struct{}, 1), orders: map[ID]cluster.Change{}}
}

// Apply receives a registry change. It does not block.
func (k *Keeper) Apply(c cluster.Change) {
	if c.Before == nil || c.Before.DVR == nil || c.Room != nil && c.Room.DVR != nil && c.Room.DVR.Keep >= c.Before.DVR.Keep {
		return
	}
	k.mu.Lock()
	k.orders[Current(*c.Before)] = c
	k.mu.Unlock()
	select {
	case k.wake <- struct{}{}:
	default:
	}
}

// Run maintains the records until ctx is done.
func (k *Keeper) Run(ctx context.Context) {
	due := time.NewTimer(0)
	defer due.Stop()
	for {
		var err error
		select {
		case <-ctx.Done():
			return
		case <-k.wake:
		case <-due.C:
			due.Reset(keeperInterval)
			if k.node.Leads() {
				err = k.tidy(ctx)
			}
		}
		if err := errors.Join(err, k.recordOrders(ctx)); err != nil && ctx.Err() == nil {
			k.log.Debug("the records of DVR video were not updated; retrying", "err", err)
		}
	}
}

func (k *Keeper) recordOrders(ctx context.Context) error {
	k.mu.Lock()
	orders := maps.Clone(k.orders)
	k.mu.Unlock()
	for id, c := range orders {
		if err := k.recordOrder(ctx, id, c); err != nil {
			return err
		}
		k.mu.Lock()
		if k.orders[id].Index == c.Index {
			delete(k.orders, id)
		}
		k.mu.Unlock()
	}
	return nil
}

// recordOrder writes the tombstones of a change, unless they exist.
func (k *Keeper) recordOrder(ctx context.Context, id ID, c cluster.Change) error {
	if err := k.node.CatchUp(ctx); err != nil {
		return err
	}
	registry := k.node.Registry
	e, _ := registry.Entry(Table, id.key())
	if decode(e).IsDeleted() {
		return nil
	}
	var after *cluster.DVR
	if c.Room != nil && c.Room.DVR != nil {
		// The tombstone is dated now, which is right only while the room still keeps so little.
		after = c.Room.DVR
		if room, _ := registry.Room(id.Room); e.Revision >= c.Index || !id.IsCurrent(room) || room.DVR.Keep != after.Keep {
			return nil
		}
	}
	w, err := Plan(registry, *c.Before, after, Intent{})
	if err != nil {
		return err
	}
	return w.putRecords(ctx)
}

// tidy removes what is older than recordLife, and corrects what is dated in the future.
func (k *Keeper) tidy(ctx context.Context) (err error) {
	registry := k.node.Registry
	entries := registry.Entries(Table, "", "", 0)
	records := make([]Record, len(entries))
	inUse := map[ID]bool{}
	for i, e := range entries {
		records[i] = decode(e)
		k.clock.Observe(records[i].Updated)
		for _, earlier := range records[i].Earlier {
			inUse[ID{idOf(e).Room, earlier.Started}] = true
		}
	}
	oldest := k.clock.Now().Add(-recordLife)
	for i, r := range records {
		id, count := idOf(entries[i]), len(r.Earlier)
		r.Earlier = slices.DeleteFunc(r.Earlier, func(e Earlier) bool { return e.Until.Before(oldest) })
		if r.correctClock(time.Now()) || len(r.Earlier) < count {
			e := r.entry(id, time.Now())
			e.Revision = entries[i].Revision
			_, err = registry.PutEntry(ctx, cluster.Request{}, e)
		} else if r.Updated.Before(oldest) && !inUse[id] {
			// The room is read first, so that the record shows a deletion that comes in between.
			if room, _ := registry.Room(id.Room); !id.IsCurrent(room) && Get(registry, id).Updated.Before(oldest) {
				err = registry.DeleteEntry(ctx, cluster.Request{}, Table, id.key())
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// CorrectClock updates the record of a series that a node is about to write. The node must not leave
// that to the leader's next pass, because the cluster may stop before it.
func CorrectClock(ctx context.Context, registry *cluster.Node, id ID) error {
	stored, _ := registry.Entry(Table, id.key())
	r, now := decode(stored), time.Now()
	if !r.correctClock(now) {
		return nil
	}
	e := r.entry(id, now)
	e.Revision = stored.Revision
	_, err := registry.PutEntry(ctx, cluster.Request{}, e)
	return err
}
