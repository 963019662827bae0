package dvrseries

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/internal/base/clockguard"
	"github.com/sluicemedia/sluice/internal/base/retry"
)

const (
	keeperInterval = time.Minute
	// recordLife is how long a record outlasts its video's last second. All that it names has then expired.
	recordLife = MaxKeep*time.Second + 24*time.Hour
)

// Keeper removes, on the leader, the records that name nothing any more.
type Keeper struct {
	node  *node.Node
	clock *clockguard.Guard
	log   *slog.Logger
}

// NewKeeper returns a Keeper, which judges the age of records by clock.
func NewKeeper(n *node.Node, clock *clockguard.Guard, log *slog.Logger) *Keeper {
	return &Keeper{node: n, clock: clock, log: log}
}

// Run maintains the records until ctx is done.
func (k *Keeper) Run(ctx context.Context) {
	for wait := time.Duration(0); retry.Sleep(ctx, wait) == nil; wait = keeperInterval {
		if !k.node.Leads() {
			continue
		}
		if err := k.tidy(ctx); err != nil && ctx.Err() == nil {
			k.log.Debug("the records of DVR video were not updated; retrying", "err", err)
		}
	}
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
			if room, _ := registry.Room(id.Room); !id.isCurrent(room) && Get(registry, id).Updated.Before(oldest) {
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
