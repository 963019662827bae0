package dvr

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/internal/base/objectstore"
	"github.com/sluicemedia/sluice/internal/base/retry"
)

const (
	// noteTimeout is how long a request or an upload waits for a note.
	noteTimeout = 2 * time.Second
	// busyDelay is the wait while a request and a sweep upload the same note.
	busyDelay = 20 * time.Millisecond
)

// storeNotes keeps the raise notes and the marker in the store. New ones do not wait for a sweep, because
// the registry may be lost before it. The sweep makes up for any failure. It is safe for concurrent use.
type storeNotes struct {
	node      *node.Node
	store     *objectstore.Store
	ownership *ownership
	log       *slog.Logger
	turn      semaphore // capacity 1; is held while the marker changes
}

func (n *storeNotes) inTurn(ctx context.Context, change func() error) error {
	if err := n.turn.acquire(ctx); err != nil {
		return err
	}
	defer n.turn.release()
	return change()
}

// markPrefix marks this installation as a guest, unless a sweep has given it a role.
func (n *storeNotes) markPrefix(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, noteTimeout)
	defer cancel()
	if n.ownership.hasRole() || n.node.CatchUp(ctx) != nil {
		return
	}
	if err := n.inTurn(ctx, func() error {
		if n.ownership.hasRole() {
			return nil
		}
		return n.ownership.put(ctx, roleGuest)
	}); err != nil {
		n.log.Debug("the prefix of --dvr-store was not marked", "err", err)
	}
}

func (n *storeNotes) putRaise(ctx context.Context, note raiseNote) error {
	for {
		err := putText(ctx, n.store, n.ownership.dir, note.key(), "The room's keep was raised.\n")
		if !errors.Is(err, objectstore.ErrBusy) || retry.Sleep(ctx, busyDelay) != nil {
			return err
		}
	}
}

// update makes the marker and the raise notes match the series that a sweep has left in the store.
func (n *storeNotes) update(ctx context.Context, found *survey, remaining map[series]policy) error {
	policies := maps.Clone(remaining)
	for _, note := range found.raises {
		// Its chunks may still be on a disk, also of another installation.
		if p := readPolicy(n.node.Registry, note.series); !p.record.IsDeleted() && time.Since(note.at.time()) < seconds(note.keep) {
			policies[note.series] = p
		}
	}
	markErr := n.inTurn(ctx, func() error { return n.ownership.update(ctx, found, remaining) })
	return errors.Join(markErr, updateRaiseNotes(found.raises, policies,
		func(note raiseNote) error { return n.putRaise(ctx, note) },
		func(note raiseNote) error { return n.store.Delete(ctx, note.key()) }))
}
