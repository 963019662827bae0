package dvr

import (
	"context"
	"maps"
	"sync"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/internal/base/clockguard"
	"github.com/sluicemedia/sluice/internal/base/objectstore"
)

// deleter deletes the closed chunks for which policy.verdict gives a reason, and counts them. It is
// safe for concurrent use.
type deleter struct {
	registry *cluster.Node
	clock    *clockguard.Guard
	disk     *disk
	store    *objectstore.Store // nil without one

	mu      sync.Mutex // guards seconds
	seconds map[reason]float64
}

func newDeleter(registry *cluster.Node, clock *clockguard.Guard, d *disk, s *objectstore.Store) *deleter {
	return &deleter{registry: registry, clock: clock, disk: d, store: s, seconds: map[reason]float64{expired: 0, ordered: 0, evicted: 0, superseded: 0}}
}

func (d *deleter) policy(s series) policy { return readPolicy(d.registry, s) }

// byAge returns the circumstances in which chunks expire. The clock guard must have observed them.
func (d *deleter) byAge() circumstances { return circumstances{now: millisOf(d.clock.Now())} }

// fromDisk deletes a chunk if there is a reason, which it returns.
func (d *deleter) fromDisk(p policy, c chunk, given circumstances) (reason, error) {
	why := p.verdict(c, given)
	if why == "" {
		return "", nil
	}
	if err := d.disk.remove(p.series, c); err != nil {
		return "", err
	}
	d.count(why, c)
	return why, nil
}

// fromStore is like fromDisk. The index goes last, so that a failure leaves nothing unlisted. A chunk
// without pieces stands for media without an index.
func (d *deleter) fromStore(ctx context.Context, p policy, c chunk, given circumstances) error {
	why, f := p.verdict(c, given), c.folder(p.series)
	if why == "" {
		return nil
	}
	if err := d.store.Delete(ctx, storeKey(f, c.mediaName())); err != nil || c.count == 0 {
		return err
	}
	if err := d.store.Delete(ctx, storeKey(f, c.name())); err != nil {
		return err
	}
	d.count(why, c)
	return nil
}

func (d *deleter) count(why reason, c chunk) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.seconds[why] += c.to.sub(c.from).Seconds()
}

func (d *deleter) counts() map[reason]float64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return maps.Clone(d.seconds)
}
