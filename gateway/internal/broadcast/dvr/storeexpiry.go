package dvr

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/room/dvrseries"
	"github.com/sluicemedia/sluice/internal/base/objectstore"
	"github.com/sluicemedia/sluice/internal/base/retry"
)

const (
	// The leader lists the whole store at storeInterval, and after an erasure or a failure within minStoreInterval.
	storeInterval    = 15 * time.Minute
	minStoreInterval = time.Minute
	reportInterval   = 5 * time.Second
	// staleUpload is the age at which the parts of an interrupted upload are deleted.
	staleUpload = 3 * day
	// maxDeleteFailures is how many deletions may fail in a row before a folder is left to the next sweep.
	maxDeleteFailures = 3
	// longestKeep is the most that a room keeps, in seconds.
	longestKeep = dvrseries.MaxKeep
)

// storeExpiry deletes the expired and erased chunks in the store while this node is the leader.
type storeExpiry struct {
	node      *node.Node
	store     *objectstore.Store
	surveyor  *surveyor
	ownership *ownership
	notes     *storeNotes
	deleter   *deleter
	orphans   *orphanWatch
	log       *slog.Logger
	wake      chan struct{} // a room's settings have changed, or a sweep has failed

	reported   inventory   // of the last sweep; belongs to run
	wasForeign bool        // belongs to run
	isMarked   atomic.Bool // the last sweep has left a marker
}

func (e *storeExpiry) run(ctx context.Context) {
	for {
		if e.node.Leads() {
			if err := e.sweep(ctx); err != nil && ctx.Err() == nil {
				e.log.Warn("expired DVR video was not deleted from the store", "err", err)
				signal(e.wake)
			}
		} else {
			e.orphans.update(inStore, nil)
			e.reported = nil
			signal(e.wake) // a new leader sweeps at once, because the last may have left an order undone
		}
		if e.pause(ctx) != nil {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-e.wake:
		case <-time.After(storeInterval - minStoreInterval):
		}
	}
}

// pause waits for minStoreInterval. Meanwhile, it stops reporting the orphans that are adopted or erased.
func (e *storeExpiry) pause(ctx context.Context) error {
	for range minStoreInterval / reportInterval {
		if err := retry.Sleep(ctx, reportInterval); err != nil {
			return err
		}
		if len(e.wake) > 0 && e.reported != nil && e.node.Leads() {
			e.reportOrphans(ctx)
		}
	}
	return nil
}

// noteUpload gets the prefix marked soon after its first chunk.
func (e *storeExpiry) noteUpload() {
	if !e.isMarked.Load() {
		signal(e.wake)
	}
}

// sweep surveys the store, and then lists again the folders that have something to delete.
func (e *storeExpiry) sweep(ctx context.Context) error {
	found, err := e.surveyor.fresh(ctx)
	if err == nil {
		err = e.node.CatchUp(ctx) // a series may be newer than this node's registry
	}
	if err == nil {
		err = recoverRaises(ctx, e.node, found.raises)
	}
	if err != nil {
		return err
	}
	policies, isOwner, byAge := found.chunks.policies(e.deleter.policy), e.ownership.isSoleOwner(found), e.deleter.byAge()
	e.report(found, policies)
	e.reported = found.chunks
	e.reportOrphans(ctx)
	given := func(p policy) circumstances {
		if p.isKnown() || isOwner {
			return byAge
		}
		return circumstances{}
	}
	remaining := map[series]policy{}
	for f, batches := range found.chunks {
		p := policies[f.series]
		if found.chunks.isDue(f, p, given(p)) {
			err = cmp.Or(e.prune(ctx, f, given(p)), err)
		}
		if slices.ContainsFunc(batches, func(b batch) bool { return !b.isGone(p, given(p)) }) {
			remaining[f.series] = p
		}
	}
	for stray := range found.strays {
		p, c := e.deleter.policy(stray.series), chunk{chunkID: stray.chunkID, last: stray.from.add(chunkLength), keep: longestKeep}
		err = cmp.Or(e.deleter.fromStore(ctx, p, c, given(p)), err)
	}
	if err != nil {
		remaining = policies
	}
	err = errors.Join(err, recordOlderRaises(ctx, e.node, found.chunks, policies), e.notes.update(ctx, found, remaining))
	e.isMarked.Store(anyPolicy(remaining, policy.isKnown))
	if !e.wasForeign {
		_, sweepErr := e.store.Sweep(ctx, staleUpload)
		err = errors.Join(err, sweepErr)
	}
	return err
}

func (e *storeExpiry) report(found *survey, policies map[series]policy) {
	isForeign := e.ownership.isForeign(found, policies)
	if isForeign && !e.wasForeign {
		e.log.Warn("--dvr-store has video that another installation may have written, and this one does not delete it; " +
			"give each installation its own prefix, or run `sluice storage adopt` if the other is gone")
	}
	e.wasForeign = isForeign
	if e.ownership.hasLostMarker(found) {
		e.log.Warn("--dvr-store lacks the marker that this installation has left with its video; the prefix was changed, emptied, or adopted by another installation")
	}
}

func (e *storeExpiry) reportOrphans(ctx context.Context) {
	e.orphans.update(inStore, e.reported.usage(e.reported.policies(e.deleter.policy), e.deleter.byAge().now))
	e.orphans.share(ctx, inStore)
}

// prune deletes the chunks of a folder for which there is a reason. It continues after single failures.
func (e *storeExpiry) prune(ctx context.Context, f folder, given circumstances) error {
	if err := e.node.CatchUp(ctx); err != nil { // a sweep can take long
		return err
	}
	defer e.surveyor.latest.Store(nil)
	p := e.deleter.policy(f.series)
	var failure error
	var consecutive int
	err := e.store.Walk(ctx, f.seriesName(), f.day, func(o objectstore.Listed) error {
		c, ok := parseChunk(o.Name)
		if !ok {
			return nil
		}
		if err := e.deleter.fromStore(ctx, p, c, given); err != nil {
			failure = err
			consecutive++
		} else {
			consecutive = 0
		}
		if consecutive == maxDeleteFailures {
			return failure
		}
		return nil
	})
	return cmp.Or(err, failure)
}
