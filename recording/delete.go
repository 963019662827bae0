package recording

import (
	"context"
	"errors"
	"fmt"
	"os"
)

// deletedSuffix marks a directory that is being deleted.
const deletedSuffix = ".deleted"

// Delete deletes a recording from the disk and the store. It returns ErrNotFound,
// ErrBusy if the recording is in progress, or ErrStore, in which case the recording
// remains and the call can be repeated.
func (a *Archive) Delete(ctx context.Context, id string) error {
	m, err := a.Info(id)
	if err != nil {
		return err
	}
	if m.State == Recording {
		return ErrBusy
	}
	e, err := a.table.acquireExclusive(ctx, id)
	if err != nil {
		return err
	}
	defer a.table.release(e)
	r := a.table.recordOf(e)
	if m = r.Manifest; r.Awaits != "" && m.State == Finishing { // the previous node would keep its spool files
		return ErrBusy
	}
	if err := a.deleteStored(ctx, e.dir, &m); err != nil { // first, because only the local manifest lists the objects
		return err
	}
	if err := a.table.remove(e); err != nil {
		return err
	}
	a.reportDeleted(m)
	return nil
}

func (a *Archive) reportDeleted(m Manifest) {
	a.cfg.Log.Info("recording deleted", "recording", m.ID, "room", m.Room, "bytes", m.Bytes)
	if m.Room != "" { // unknown if the manifest was unreadable
		m.State = Deleted
		a.cfg.OnChange(m)
	}
}

// acquireExclusive waits until a recording has ended and has no holds, takes a hold on
// it, and cancels its job and waits for it. The caller must call release.
func (t *entryTable) acquireExclusive(ctx context.Context, id string) (e *entry, err error) {
	err = t.await(ctx, func() bool {
		if e = t.entries[id]; e == nil || e.holds > 0 || e.recorder != nil {
			return e == nil
		}
		if e.holds++; e.job != jobNone {
			e.abort()
		}
		return true
	})
	if err == nil && e == nil {
		err = ErrNotFound
	}
	if err != nil {
		return nil, err
	}
	if err := t.await(ctx, func() bool { return e.job == jobNone }); err != nil {
		t.release(e)
		return nil, err
	}
	return e, nil
}

// remove deletes a recording's directory. It renames the directory first, so that a
// crash leaves either the whole recording or none of it.
func (t *entryTable) remove(e *entry) error {
	err := os.Rename(e.dir, e.dir+deletedSuffix)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		err = os.RemoveAll(e.dir) // the rename may fail on a full disk
		if err != nil {
			return fmt.Errorf("recording: %w", err)
		}
	}
	t.forget(e)
	return os.RemoveAll(e.dir + deletedSuffix)
}
