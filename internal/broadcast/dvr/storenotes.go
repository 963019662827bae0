package dvr

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/internal/base/workset"
	"github.com/sluicemedia/sluice/internal/node"
	"github.com/sluicemedia/sluice/recording/store"
)

// noteInterval limits how often a client that keeps raising keep causes an upload.
const noteInterval = time.Second

// storeNotes keeps the raise notes and the marker in the store. It uploads new ones at once, because
// the registry may be lost before the next sweep, which makes up for any failure. It is safe for
// concurrent use.
type storeNotes struct {
	node      *node.Node
	store     *store.Store
	ownership *ownership
	log       *slog.Logger

	raised      *workset.Set // rooms
	hasUploaded atomic.Bool  // since the last flush
	wake        chan struct{}
	turn        semaphore // capacity 1; is held while the store is changed
}

func (n *storeNotes) noteUpload() {
	n.hasUploaded.Store(true)
	signal(n.wake)
}

func (n *storeNotes) run(ctx context.Context) {
	for retry.Sleep(ctx, noteInterval) == nil {
		select {
		case <-ctx.Done():
			return
		case <-n.wake:
		case <-n.raised.Wake():
		}
		n.flush(ctx)
	}
}

// flush returns when everything that was noted before the call has been tried.
func (n *storeNotes) flush(ctx context.Context) {
	if n.turn.acquire(ctx) != nil {
		return
	}
	defer n.turn.release()
	if err := n.putRaises(ctx); err != nil {
		n.log.Warn("a raise of dvr.keep is not noted in the store yet; until then, restoring an older registry lets video expire early", "err", err)
	}
	if n.hasUploaded.Swap(false) && n.node.CatchUp(ctx) == nil {
		if err := n.ownership.markProvisionally(ctx); err != nil {
			n.log.Debug("the prefix of --dvr-store was not marked", "err", err)
		}
	}
}

// update makes the marker and the raise notes match the series that a sweep has left in the store.
func (n *storeNotes) update(ctx context.Context, found *survey, remaining map[series]policy) error {
	if err := n.turn.acquire(ctx); err != nil {
		return err
	}
	defer n.turn.release()
	policies := maps.Clone(remaining)
	for _, note := range found.raises {
		if p := readPolicy(n.node.Registry, note.series); p.inRoom { // its chunks may still be on a disk
			policies[note.series] = p
		}
	}
	return errors.Join(n.ownership.update(ctx, found, remaining), updateRaiseNotes(found.raises, policies,
		func(note raiseNote) error { return n.putRaise(ctx, note) },
		func(note raiseNote) error { return n.store.Delete(ctx, note.key()) }))
}

func (n *storeNotes) putRaises(ctx context.Context) error {
	for name := range n.raised.Take() {
		room, _ := n.node.Registry.Room(name)
		if room.DVR == nil || !n.node.Leads() { // a new leader sweeps at once
			continue
		}
		for _, p := range policiesOf(n.node.Registry, room) {
			if note, ok := p.raiseNote(); ok {
				if err := n.putRaise(ctx, note); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (n *storeNotes) putRaise(ctx context.Context, note raiseNote) error {
	return putText(ctx, n.store, n.ownership.dir, note.key(), "The room's keep was raised.\n")
}
