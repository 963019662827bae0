package recording

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/recording/recorder"
	"github.com/sluicemedia/sluice/recording/spool"
)

var _ Successor = (*Archive)(nil)

// continueTimeout limits how long Continue waits for keyframes. The room's cache
// usually has them.
const continueTimeout = 1500 * time.Millisecond

// Continue continues another node's recording of a room that is about to move to this
// node. The recording is listed once the room has arrived. Continue returns the same
// errors as Start.
func (a *Archive) Continue(ctx context.Context, m Manifest) error {
	if err := m.check(); err != nil {
		return fmt.Errorf("recording: another node's manifest: %w", err)
	}
	if err := a.discard(ctx, func(e *entry) bool { return e.ID == m.ID }); err != nil { // left by an earlier attempt
		return err
	}
	// If the room is moving back, this node may still be transferring the same
	// recording.
	if err := a.table.await(ctx, func() bool { return a.table.entries[m.ID] == nil || a.table.entries[m.ID].State != moving }); err != nil {
		return err
	}
	r := record{Manifest: m, Tentative: true, Awaits: m.Nodes[len(m.Nodes)-1], Inherited: m.SharedWith}
	r.State, r.Parts, r.Nodes = Recording, []Part{}, append(slices.Clip(m.Nodes), a.cfg.Node)
	rec, err := a.startRecorder(r, nil, 0)
	if err != nil {
		return err
	}
	select {
	case <-rec.Rolling():
	case <-time.After(continueTimeout):
	case <-ctx.Done():
	}
	return nil
}

// confirm makes tentative recordings visible once this node owns their rooms.
func (a *Archive) confirm() {
	for _, e := range a.table.filterActive(func(e *entry) bool { return e.Tentative && !e.stopping }) {
		if !a.cfg.Owns(a.table.recordOf(e).Room) {
			continue
		}
		a.table.change(func() { e.Tentative, e.holds = false, e.holds+1 })
		a.saveAndRelease(e)
	}
}

// Abandon undoes Continue. It returns ErrRunning if the room has moved here after all.
func (a *Archive) Abandon(ctx context.Context, id string) error {
	if _, err := a.Info(id); err == nil {
		return ErrRunning
	}
	return a.discard(ctx, func(e *entry) bool { return e.ID == id })
}

// Expect prepares for a room to move to this node. It discards the tentative recordings
// of an earlier attempt, which may have been stopped since and must not reappear.
func (a *Archive) Expect(ctx context.Context, room string) error {
	a.confirm()
	return a.discard(ctx, func(e *entry) bool { return e.Room == room })
}

// discard deletes the tentative recordings that match.
func (a *Archive) discard(ctx context.Context, match func(*entry) bool) error {
	for _, e := range a.table.filterActive(func(e *entry) bool { return e.Tentative && match(e) }) {
		a.table.stopRecorder(e, recorder.Moved)
		if _, err := a.table.acquireExclusive(ctx, filepath.Base(e.dir)); err != nil {
			return err
		}
		defer a.table.release(e)
		if err := a.table.remove(e); err != nil {
			return err
		}
	}
	return nil
}

// Take stores a spool file from the previous node. It returns ErrNotFound if no
// recording is waiting for one.
func (a *Archive) Take(_ context.Context, id, file string, body io.Reader) error {
	e, err := a.table.holdForTransfer(id)
	if e == nil {
		return err
	}
	defer a.table.change(func() { e.holds, e.since = e.holds-1, time.Now() })
	if !isSpoolFile(file, len(a.table.recordOf(e).Nodes)-1) {
		return fmt.Errorf("recording: %q is not a spool file of an earlier node", file)
	}
	return spool.WriteFile(filepath.Join(spoolDir(e.dir), file), func(w io.Writer) error {
		_, err := io.Copy(w, body)
		return err
	})
}

// Settle records that all spool files of the previous node have arrived, and merges
// that node's m.Omitted and m.SharedWith. It returns ErrNotFound if no recording is waiting for them.
func (a *Archive) Settle(_ context.Context, m Manifest) error {
	e, err := a.table.holdForTransfer(m.ID)
	if e == nil {
		return err
	}
	defer a.table.release(e)
	_, err = a.table.update(e, func() {
		e.Awaits, e.Settled = "", true
		e.mergeSharedWith(m.SharedWith)
		for _, description := range m.Omitted {
			e.omit(description)
		}
	})
	return err
}

// stopWaiting gives up on the previous node's spool files and reports them in Omitted.
func (r *record) stopWaiting() {
	if r.Awaits != "" {
		r.omit("the earlier media from node " + r.Awaits + " did not arrive completely: it becomes a separate recording on that node")
		r.Awaits, r.Inherited = "", nil
	}
}
