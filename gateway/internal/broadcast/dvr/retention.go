package dvr

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/room/dvrseries"
)

const (
	// retentionInterval is how often expired chunks are deleted, and the disk is measured.
	retentionInterval = 10 * time.Second
	// recordingInterval is how often the space of a running recording is checked.
	recordingInterval = time.Second
)

// retention deletes this node's chunks that have expired or were erased, and the oldest ones beyond
// the size limit.
type retention struct {
	inventory *diskInventory
	deleter   *deleter
	space     *space
	orphans   *orphanWatch
	uploader  *uploader // nil without a store
	log       *slog.Logger
	node      *node.Node
	openBytes func() map[series]int64
	closeOpen func(series)
	onEvicted func(policy, chunk)
	wake      chan struct{} // a room's settings or tombstones have changed

	hasMeasured bool // since the start; belongs to run
}

// run sweeps until ctx is done.
func (r *retention) run(ctx context.Context) {
	sweeps, checks := time.NewTicker(retentionInterval), time.NewTicker(recordingInterval)
	defer sweeps.Stop()
	defer checks.Stop()
	for failed, isDue := false, true; ; {
		if isDue {
			err := r.sweep(ctx)
			if err != nil && !failed && ctx.Err() == nil {
				r.log.Warn("DVR video could not be read or deleted", "dir", r.space.dir, "err", err)
			}
			failed = err != nil
		}
		isDue = true
		select {
		case <-ctx.Done():
			return
		case <-sweeps.C:
		case <-r.wake:
		case <-r.space.exceeded:
		case <-checks.C:
			isDue = r.space.isNeededByRecording()
		}
	}
}

func (r *retention) sweep(ctx context.Context) error {
	err := errors.Join(r.expire(ctx), r.enforceLimit(ctx))
	r.orphans.share(ctx, onDisk)
	return err
}

// expire deletes what has expired or was erased, and reports the orphans.
func (r *retention) expire(ctx context.Context) error {
	disk := r.deleter.disk
	inv, err := r.inventory.verify(ctx)
	notes, noteErr := disk.raiseNotes()
	if err := errors.Join(noteErr, recoverRaises(ctx, r.node, notes)); err != nil {
		return err
	}
	policies, given := inv.policies(r.deleter.policy), r.deleter.byAge()
	for s := range r.openBytes() {
		policies[s] = r.deleter.policy(s)
	}
	if err == nil {
		err = errors.Join(recordOlderRaises(ctx, r.node, inv, policies), updateRaiseNotes(notes, policies, disk.putRaiseNote, disk.removeRaiseNote))
	}
	r.orphans.update(onDisk, inv.usage(policies, given.now))
	due := slices.DeleteFunc(slices.Collect(maps.Keys(inv)), func(f folder) bool { return !inv.isDue(f, policies[f.series], given) })
	if len(due) > 0 && r.node.CatchUp(ctx) != nil {
		given.now = 0 // a node that is cut off may not know that a room keeps more now
	}
	for _, f := range due {
		list, listErr := disk.list(ctx, f)
		err = errors.Join(err, listErr)
		p := r.deleter.policy(f.series)
		for _, c := range list {
			if p.verdict(c, given) != "" {
				err = errors.Join(err, r.remove(p, c, given))
			}
		}
	}
	return err
}

// remove deletes a chunk if there is a reason. One that was uploaded counts as superseded here, and
// by its other reason in the store.
func (r *retention) remove(p policy, c chunk, given circumstances) error {
	if r.uploader != nil {
		_, given.isCopied = r.uploader.copyOf(p.series, c)
	}
	why, err := r.deleter.fromDisk(p, c, given)
	if why == evicted {
		r.onEvicted(p, c)
	}
	return err
}

// enforceLimit evicts one chunk after another until all fit.
func (r *retention) enforceLimit(ctx context.Context) error {
	policies, tenants := map[series]policy{}, map[string]string{}
	for ctx.Err() == nil {
		held := r.openBytes() // before the folders are read, so that no chunk is missed as it is closed
		inv, err := r.inventory.read(ctx)
		for f, batches := range inv {
			for _, b := range batches {
				held[f.series] += b.bytes
			}
		}
		var used int64
		for _, bytes := range held {
			used += bytes
		}
		r.holdFoundVideo(inv, used)
		if used <= r.space.measure(used) {
			return err
		}
		for s := range held {
			if _, ok := policies[s]; !ok {
				policies[s], tenants[s.room] = r.deleter.policy(s), dvrseries.TenantOf(r.node.Registry, s.room)
			}
		}
		victims := selectVictims(held, policies, tenants)
		s, c, found := r.nextSurplus(inv, victims)
		if !found {
			for _, s := range victims {
				r.closeOpen(s) // that starts another sweep
			}
			return err
		}
		if err := r.remove(policies[s], c, circumstances{isSurplus: true}); err != nil {
			return err
		}
	}
	return nil
}

// holdFoundVideo keeps the limit from evicting much of what the disk had at the start. Video that appears later
// may be copied a little at a time, so it evicts nothing.
func (r *retention) holdFoundVideo(inv inventory, used int64) {
	var tolerance int64
	switch hasFound := r.inventory.hasFound.Swap(false); {
	case !r.hasMeasured:
		r.hasMeasured, tolerance = true, used/holdShare
	case !hasFound:
		return
	}
	chunk := int64(1) // the largest that may be evicted next
	for _, batches := range inv {
		for _, b := range batches {
			chunk = max(chunk, b.oldest.bytes)
		}
	}
	wasHeld := r.space.held.Load() > 0
	if limit, isHeld := r.space.hold(used, tolerance, chunk); isHeld && !wasHeld {
		r.log.Warn("the disk has more DVR video than its limit, which is --dvr-size or else half of the disk, so the node keeps that much unless the disk is full, and new video replaces the oldest; "+
			"raise --dvr-size, or erase video until it fits", "dir", r.space.dir, "bytes", used, "limit", limit)
	}
}

// nextSurplus returns a chunk that the store has too, or else the oldest closed one of some series.
func (r *retention) nextSurplus(inv inventory, victims []series) (s series, c chunk, found bool) {
	for f, batches := range inv {
		for _, b := range batches {
			if r.uploader != nil {
				if _, isCopied := r.uploader.copyOf(f.series, b.oldest); isCopied {
					return f.series, b.oldest, true
				}
			}
			if slices.Contains(victims, f.series) && (!found || b.oldest.last < c.last) {
				s, c, found = f.series, b.oldest, true
			}
		}
	}
	return s, c, found
}

// selectVictims returns the series of the largest room of the tenant that holds the most. A room
// without a tenant counts as one, and so do the orphans of a name.
func selectVictims(held map[series]int64, policies map[series]policy, tenantOfRoom map[string]string) []series {
	type holder struct {
		tenant, room string
		inRoom       bool
	}
	roomOf := func(s series) holder { return holder{room: s.room, inRoom: policies[s].inRoom} }
	tenantOf := func(s series) holder {
		if tenant := tenantOfRoom[s.room]; tenant != "" && policies[s].inRoom {
			return holder{tenant: tenant}
		}
		return roomOf(s)
	}
	tenants, rooms := map[holder]int64{}, map[holder]int64{}
	for s, bytes := range held {
		tenants[tenantOf(s)] += bytes
		rooms[roomOf(s)] += bytes
	}
	all := slices.Collect(maps.Keys(held))
	largest := slices.MaxFunc(all, func(a, b series) int {
		return cmp.Or(cmp.Compare(tenants[tenantOf(a)], tenants[tenantOf(b)]), cmp.Compare(rooms[roomOf(a)], rooms[roomOf(b)]))
	})
	return slices.DeleteFunc(all, func(s series) bool { return roomOf(s) != roomOf(largest) })
}
