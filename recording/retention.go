package recording

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"time"
)

// retentionLimits are the KeepTime and KeepSize of a node. Zero means unlimited.
type retentionLimits struct {
	Time time.Duration `json:"keep_ns"`
	Size int64         `json:"keep_bytes"`
}

func (c *Config) limits() retentionLimits { return retentionLimits{c.KeepTime, c.KeepSize} }

// limitsOf returns the limits of a recording of this node. Recovering one never lowers them.
func (c *Config) limitsOf(r *record) retentionLimits {
	if r.Backup == nil || r.Backup.Limits == nil {
		return c.limits()
	}
	return retentionLimits{higherLimit(c.KeepTime, r.Backup.Limits.Time), higherLimit(c.KeepSize, r.Backup.Limits.Size)}
}

func higherLimit[T ~int64](x, y T) T {
	if x == 0 || y == 0 {
		return 0
	}
	return max(x, y)
}

// hiddenSet has the IDs of the recordings that have expired by a clock that is not trusted yet.
// They are kept, but not served. Only the retention goroutine replaces the set.
type hiddenSet struct {
	ids atomic.Pointer[map[string]bool]
}

func (s *hiddenSet) has(id string) bool {
	ids := s.ids.Load()
	return ids != nil && (*ids)[id]
}

// runRetention deletes expired recordings until ctx is done.
func (a *Archive) runRetention(ctx context.Context) {
	if a.cfg.Store != nil {
		a.checkStore(ctx)
	}
	interval := time.Minute
	if a.cfg.KeepTime > 0 {
		interval = min(interval, max(a.cfg.KeepTime/4, pollInterval))
	}
	for a.cfg.KeepTime > 0 || a.cfg.KeepSize > 0 {
		a.applyRetention(ctx)
		select {
		case <-ctx.Done():
			return
		case <-a.prune:
		case <-time.After(interval):
		}
	}
}

func (a *Archive) applyRetention(ctx context.Context) {
	// Scan first, so that recordings deleted by another node do not count towards KeepSize.
	var stored map[string]catalogItem
	if a.catalog.Refresh(ctx, scanLifetime) == nil { // a successful scan wakes retention again
		stored = a.catalog.snapshot()
	}
	if ctx.Err() != nil {
		return
	}
	dueByWallClock := a.dueForDeletion(stored, time.Now())
	due, hidden := a.dueForDeletion(stored, a.trustedNow()), map[string]bool{}
	for id := range dueByWallClock {
		hidden[id] = due[id] == "" || a.hidden.has(id)
	}
	a.hidden.ids.Store(&hidden)
	for _, id := range slices.Sorted(maps.Keys(due)) {
		err := a.deleteByID(ctx, id, due[id])
		if errors.Is(err, ErrNotFound) {
			err = a.catalog.deleteByID(ctx, id, due[id])
		}
		if err != nil && !errors.Is(err, ErrNotFound) && ctx.Err() == nil {
			a.cfg.Log.Warn("an expired recording could not be deleted", "recording", id, "err", err)
		}
	}
}

// trustedNow returns the time by which the recordings that are known now may be deleted for their age.
func (a *Archive) trustedNow() time.Time {
	for _, r := range a.table.records((*entry).isVisible) {
		a.clock.Observe(r.Ended.Time)
	}
	for _, item := range a.catalog.snapshot() {
		a.clock.Observe(item.ended.Time)
	}
	return a.clock.Now()
}

func (a *Archive) wakeRetention() {
	select {
	case a.prune <- struct{}{}:
	default:
	}
}

// dueForDeletion returns the local and stored recordings that this node is to delete, by ID. It
// removes this node's own from stored.
func (a *Archive) dueForDeletion(stored map[string]catalogItem, now time.Time) map[string]reason {
	own := a.table.records(func(e *entry) bool { return e.isVisible() && !e.unreadable && !e.Adopted })
	slices.SortFunc(own, func(x, y record) int { return newestFirst(x.Manifest, y.Manifest) })
	due := a.cfg.overLimit(own, now)
	for i := range own {
		delete(stored, own[i].ID)
	}
	// The rest may belong to another deployment, even under this node's name. Only the uploader's
	// limit expires them; this node's can extend it.
	for id, item := range stored {
		if keep := higherLimit(item.keep, a.cfg.KeepTime); keep > 0 && now.Sub(item.ended.Time) > keep &&
			(item.node == a.cfg.Node || a.cfg.ActsFor != nil && a.cfg.ActsFor(item.node)) {
			due[id] = reasonExpired
		}
	}
	maps.DeleteFunc(due, func(id string, _ reason) bool { return a.isComposing(id) })
	return due
}

// overLimit returns the recordings that are older than KeepTime, and the oldest beyond KeepSize.
// The newest is exempt from KeepSize, and those that have yet to reach the store from both.
// The list is sorted newest first.
func (c *Config) overLimit(list []record, now time.Time) map[string]reason {
	due := map[string]reason{}
	var size int64
	for _, r := range list {
		limits := c.limitsOf(&r)
		switch r.State {
		case Ready, Stored:
			if limits.Size > 0 && size > 0 && size+r.Bytes > limits.Size {
				due[r.ID] = reasonEvicted
			}
			size += r.Bytes
		case Failed:
			if r.Bytes > 0 {
				continue // its spool files are all there is, and are tried again
			}
		default:
			continue
		}
		if limits.Time > 0 && now.Sub(r.Ended.Time) > limits.Time {
			due[r.ID] = reasonExpired
		}
	}
	return due
}
