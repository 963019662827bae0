package recording

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/sluicemedia/sluice/internal/base/osfile"
	"github.com/sluicemedia/sluice/recording/spool"
)

// A room may move to another node while it is being recorded. The new node starts
// recording under the same ID before the old node stops, and then receives the old
// node's spool files. The finisher joins the two. This file implements the old node's
// side, successor.go the new node's.

const (
	// overlap is how long the old node keeps recording after the room has moved.
	overlap = time.Second
	// transferTimeout is how long each node waits for the transfer of spool files to
	// make progress after the recording has ended. After that, each node finishes the
	// files that it has.
	transferTimeout = 5 * time.Minute
	// saveTimeout is how long a handover waits for the manifest to be saved.
	saveTimeout = time.Second
	// tentativeTimeout is how long the new node waits for the room to arrive.
	tentativeTimeout = time.Minute
)

// Successor is the part of another node's Archive that takes over this node's
// recordings.
type Successor interface {
	Continue(ctx context.Context, m Manifest) error
	Abandon(ctx context.Context, id string) error
	Take(ctx context.Context, id, file string, body io.Reader) error
	Settle(ctx context.Context, m Manifest) error
}

// Handover holds the recordings of a room that is about to move. The caller must call
// Commit or Cancel.
type Handover struct {
	a                 *Archive
	room, node        string
	accepted, refused []*entry
}

// HandOver asks another node to continue the running recordings of a room.
func (a *Archive) HandOver(ctx context.Context, room, node string) *Handover {
	a.confirm()
	h := &Handover{a: a, room: room, node: node}
	// A recording that is still starting or rotating when ctx is done stays on this
	// node. See Commit.
	_ = a.table.await(ctx, func() bool {
		return !a.table.anyActive(func(e *entry) bool { return h.covers(e) && (e.recorder == nil || e.job != jobNone) })
	})
	ctx = context.WithoutCancel(ctx) // the room may move regardless; a Successor has its own timeouts
	for _, e := range a.table.filterActive(func(e *entry) bool {
		ok := h.covers(e) && e.recorder != nil && e.job == jobNone
		if ok {
			e.Successor, e.holds = node, e.holds+1
		}
		return ok
	}) {
		a.table.mu.Lock()
		m := e.info()
		e.holds++
		a.table.mu.Unlock()
		select { // after a crash, this node must know that another node may be using the ID
		case <-a.saveAndRelease(e):
		case <-time.After(saveTimeout):
		}
		if err := a.cfg.Reach(node).Continue(ctx, m); err != nil {
			a.cfg.Log.Error("another node failed to take over a recording", "recording", m.ID, "room", room, "node", node, "err", err)
			h.refused = append(h.refused, e)
			continue
		}
		h.accepted = append(h.accepted, e)
	}
	h.rollBack(ctx, h.refused) // the request may have succeeded and only its response been lost
	return h
}

// Leave stops the recordings of a room that another node has taken over without a handover. They
// continue for a moment, so that they overlap with those that the other node has started.
func (a *Archive) Leave(room string) {
	a.table.change(func() {
		for e := range a.table.active {
			if e.Room == room && e.State == Recording && e.isVisible() && e.Successor == "" && e.left.IsZero() {
				e.left = time.Now()
			}
		}
	})
}

// covers reports whether the handover applies to e. The caller must hold entryTable.mu.
func (h *Handover) covers(e *entry) bool {
	return e.Room == h.room && e.State == Recording && e.isVisible() && !e.stopping && e.Successor == ""
}

// Cancel tells the other node to discard the recordings, because the room stays on this
// node.
func (h *Handover) Cancel(ctx context.Context) { h.rollBack(ctx, h.accepted) }

func (h *Handover) rollBack(ctx context.Context, entries []*entry) {
	for _, e := range entries {
		id := h.a.table.recordOf(e).ID
		err := h.a.cfg.Reach(h.node).Abandon(ctx, id)
		moved := errors.Is(err, ErrRunning) // the room did move; only the registry's response was lost
		h.a.table.change(func() {
			if moved {
				e.State, e.since = moving, time.Now()
			} else {
				e.Successor = ""
			}
		})
		h.a.saveAndRelease(e)
		if err != nil && !moved && !errors.Is(err, ErrNotFound) {
			h.a.cfg.Log.Warn("cancelling a handover failed; the other node may keep recording for a minute", "recording", id, "node", h.node, "err", err)
		}
	}
}

// Commit records that the room has moved. It does not wait for the transfer; see
// [Archive.Pending]. A recording that the other node refused continues here for as long
// as its publishers stay, with an entry in Omitted.
func (h *Handover) Commit() {
	h.a.table.change(func() {
		for _, e := range h.accepted {
			e.State, e.since = moving, time.Now()
		}
		for e := range h.a.table.active {
			if h.covers(e) {
				e.omit("the room moved to node " + h.node + ", which did not continue this recording")
			}
		}
	})
	for _, e := range h.accepted {
		h.a.saveAndRelease(e)
	}
}

// saveAndRelease saves an entry and drops a hold on it in the background, because a
// node may be drained precisely because its disk hangs. The returned channel is closed
// when both are done.
func (a *Archive) saveAndRelease(e *entry) (saved <-chan struct{}) {
	done := make(chan struct{})
	a.table.mu.Lock()
	defer a.table.mu.Unlock()
	if !a.table.closed { // otherwise it is saved when its recorder ends
		a.wg.Go(func() {
			a.table.updateOrWarn(e, func() {})
			a.table.release(e)
			close(done)
		})
	}
	return done
}

// transfer sends the spool files to the successor. If the successor does not accept
// them, they become a separate recording on this node.
func (a *Archive) transfer(ctx context.Context, e *entry) error {
	a.table.mu.Lock()
	r, waited := e.record, time.Since(e.since)
	a.table.mu.Unlock()
	r.stopWaiting()
	switch err := sendSpoolFiles(ctx, a.cfg.Reach(r.Successor), e.dir, r.Manifest); {
	case err == nil:
		a.cfg.Log.Info("recording moved", "recording", r.ID, "room", r.Room, "node", r.Successor)
		return a.table.remove(e)
	case ctx.Err() != nil, !errors.Is(err, ErrNotFound) && waited < transferTimeout:
		return err
	}
	id := newID()
	a.cfg.Log.Warn("spool files were not transferred and become a separate recording", "recording", r.ID, "room", r.Room, "id", id)
	r.separate(id)
	own := &entry{dir: filepath.Join(a.cfg.Dir, id), record: r, since: time.Now()}
	if err := osfile.Rename(e.dir, own.dir); err != nil {
		return fmt.Errorf("recording: %w", err)
	}
	a.table.change(func() { a.table.insert(own) })
	a.table.forget(e)
	return nil
}

func sendSpoolFiles(ctx context.Context, to Successor, dir string, m Manifest) error {
	names, err := spool.List(spoolDir(dir))
	if err != nil {
		return err
	}
	for _, name := range names {
		f, err := osfile.Open(name)
		if err != nil {
			return fmt.Errorf("recording: %w", err)
		}
		err = to.Take(ctx, m.ID, filepath.Base(name), f)
		_ = f.Close() // it was only read
		if err != nil {
			return err
		}
	}
	return to.Settle(ctx, m)
}

// separate gives a record a new ID, because its old ID now belongs to another node.
func (r *record) separate(id string) {
	if r.State == moving || r.Successor != "" {
		r.omit("the rest is in recording " + r.ID + " on node " + r.Successor)
		r.State, r.Successor, r.Error = Finishing, "", ""
	}
	r.ID, r.FormerID = id, r.ID
}
