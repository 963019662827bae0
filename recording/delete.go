package recording

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/base/objectstore"
)

// deletedSuffix marks a directory that is being deleted.
const deletedSuffix = ".deleted"

// minBackupTail is how much of the end of a recording even a frequent backup may lack.
const minBackupTail = 20 * time.Second

// reason is why video is deleted. There are no others: what merely looks like a leftover stays.
type reason string

const (
	reasonExpired    reason = "expired"    // the recording is older than KeepTime
	reasonOrdered    reason = "ordered"    // a caller asked for it
	reasonEvicted    reason = "evicted"    // the recordings exceed KeepSize
	reasonSuperseded reason = "superseded" // the stored recording contains its backup; only that is deleted
)

// errNotSuperseded means that a backup stays, because a recording is not known to contain it.
var errNotSuperseded = errors.New("the stored recording is not known to contain the whole backup")

// Delete deletes a recording from the disk and the store. It returns ErrNotFound,
// ErrBusy if the recording is in progress, or ErrStore, in which case the recording
// remains and the call can be repeated.
func (a *Archive) Delete(ctx context.Context, id string) error {
	return a.deleteByID(ctx, id, reasonOrdered)
}

func (a *Archive) deleteByID(ctx context.Context, id string, why reason) error {
	m, err := a.lookUp(id)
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
	if r.Awaits != "" && r.State == Finishing { // the previous node would keep its spool files
		return ErrBusy
	}
	return a.delete(ctx, &r, e, why)
}

// Delete deletes a recording from the store. The manifest goes last, so the call can be repeated
// after ErrStore.
func (c *Catalog) Delete(ctx context.Context, id string) error {
	return c.deleteByID(ctx, id, reasonOrdered)
}

func (c *Catalog) deleteByID(ctx context.Context, id string, why reason) error {
	r, err := c.lookUp(ctx, id)
	if err != nil {
		return err
	}
	return c.archive.delete(ctx, &r, nil, why)
}

// dropBackup deletes the backup of a stored recording, if that supersedes it.
func (a *Archive) dropBackup(ctx context.Context, e *entry) error {
	r := a.table.recordOf(e)
	if err := a.delete(ctx, &r, e, reasonSuperseded); errors.Is(err, errNotSuperseded) {
		a.cfg.Log.Warn("the backup of a stored recording is kept, because it may have more media", "recording", r.ID, "room", r.Room, "backup", r.backupID())
	} else if err != nil {
		return err
	}
	_, err := a.table.update(e, func() { e.HasBackup, e.Error = false, "" })
	return err
}

// delete is the only way in which a recording or a backup is deleted. It deletes what the reason
// covers, and counts it. e is the recording's entry, or nil to act only on the store.
func (a *Archive) delete(ctx context.Context, r *record, e *entry, why reason) (err error) {
	if a.cfg.Store != nil && (r.HasBackup || a.cfg.inStore(&r.Manifest)) {
		if err := a.deleteBackup(ctx, r, e, why); err != nil { // first, or it would be recovered
			return fmt.Errorf("%w: %w", ErrStore, err)
		}
	}
	switch {
	case why == reasonSuperseded:
		return nil
	case e == nil:
		err = a.catalog.deleteObjects(ctx, &r.Manifest)
	default:
		err = a.deleteStored(ctx, e.dir, &r.Manifest) // first, because only the local manifest lists the objects
		if err == nil {
			err = a.table.remove(e)
		}
	}
	if err != nil {
		return err
	}
	a.table.countDeleted(why, r.Bytes)
	a.cfg.Log.Info("recording deleted", "recording", r.ID, "room", r.Room, "bytes", r.Bytes, "reason", string(why))
	if m := r.Manifest; m.Room != "" { // unknown if the manifest was unreadable
		m.State = Deleted
		a.cfg.OnChange(m)
	}
	return nil
}

// deleteBackup is the part of delete that concerns the backup. It deletes only the objects of the
// listing that it has judged. The first chunk goes first, so that no media can be recovered from an
// interrupted deletion, and a node that still writes the backup notices it.
func (a *Archive) deleteBackup(ctx context.Context, r *record, e *entry, why reason) error {
	wait, cancel := context.WithTimeout(ctx, catalogTimeout)
	defer cancel()
	if e != nil && a.table.await(wait, func() bool { return !e.backingUp }) != nil {
		return errors.New("an upload of the backup has not ended yet")
	}
	b, err := listBackup(ctx, a.cfg.Store, r.Room, r.backupID())
	if err != nil {
		return err
	}
	objects, err := a.selectDeletable(ctx, b, r, why)
	if err != nil {
		return err
	}
	for _, o := range objects {
		if err := a.cfg.Store.Delete(ctx, b.key(o.Name)); err != nil {
			return err
		}
		a.table.countDeleted(why, o.Size)
	}
	return nil
}

// selectDeletable returns the objects of a backup that a reason covers. It selects all chunks of the
// recording or none, because each is useless without those before it.
func (a *Archive) selectDeletable(ctx context.Context, b *storedBackup, r *record, why reason) (objects []objectstore.Listed, err error) {
	var successors []storedChunk
	if r.FormerID != "" { // the later legs can still be recovered
		successors = b.cutAtLeg(len(r.Nodes))
	}
	if r.Recovers != "" && why != reasonSuperseded && !b.hasManifest() {
		objects = a.selectInterruptedUpload(b, r, why)
	}
	for _, c := range b.chunks {
		objects = append(objects, objectstore.Listed{Name: c.String(), Size: c.size})
	}
	if len(objects) == 0 {
		return nil, nil
	}
	if b.id != r.ID && !b.hasManifest() { // a live node that holds the ID keeps its backup
		if a.table.has(b.id) {
			return nil, nil
		}
		if isHeld, err := a.cfg.isHeldElsewhere(ctx, b.id); isHeld || err != nil {
			return nil, err
		}
	}
	switch {
	case why == reasonSuperseded:
		if ok, err := a.supersedes(ctx, r, b, successors); !ok {
			return nil, cmp.Or(err, errNotSuperseded)
		}
	case r.Recovers != "":
		if ok, err := b.belongsTo(ctx, r); !ok {
			return nil, err
		}
	}
	return objects, nil
}

// selectInterruptedUpload returns the files that a lost node had uploaded, which go with the recovered
// recording. If its backup had stopped early, they are the only copy of the rest, and it returns none.
func (a *Archive) selectInterruptedUpload(b *storedBackup, r *record, why reason) []objectstore.Listed {
	var bytes int64
	for _, o := range b.files {
		bytes += o.Size
	}
	tail := max(minBackupTail, 2*a.cfg.Backup).Milliseconds()
	if why == reasonExpired || bytes <= r.Bytes+r.Bytes*tail/max(r.Duration, 1) {
		return slices.Clone(b.files)
	}
	a.cfg.Log.Warn("a lost node has uploaded more than its recovered recording has; these files stay until you delete them from the store",
		"recording", r.ID, "room", r.Room, "files", a.cfg.Store.URL(b.key("*")), "bytes", bytes)
	return nil
}

// supersedes reports whether a recording is intact in the store and contains a backup, and the
// chunks of the recording's successors do not continue that backup.
func (a *Archive) supersedes(ctx context.Context, r *record, b *storedBackup, successors []storedChunk) (bool, error) {
	if ok, err := b.isContainedIn(ctx, r); !ok {
		return false, err
	}
	isOwnFile := func(name string) bool { return isSpoolFile(name, len(r.Nodes)) }
	isIndependent := func(h *chunkHeader) bool { return !slices.ContainsFunc(slices.Collect(maps.Keys(h.Ends)), isOwnFile) }
	if ok, err := b.allChunks(ctx, successors, isIndependent); !ok {
		return false, err
	}
	return a.cfg.isIntactInStore(ctx, &r.Manifest)
}

// deleteObjects deletes the objects of a stored recording. It lists them, because the manifest may
// be unreadable.
func (c *Catalog) deleteObjects(ctx context.Context, m *Manifest) error {
	err := c.cfg.Store.Walk(ctx, m.Room, m.ID, func(o objectstore.Listed) error {
		if o.Name == manifestFile {
			return nil
		}
		return c.cfg.Store.Delete(ctx, m.key(o.Name))
	})
	if err == nil {
		err = c.cfg.Store.Delete(ctx, m.key(manifestFile))
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrStore, err)
	}
	c.drop(m.ID)
	return nil
}

func (t *entryTable) countDeleted(why reason, bytes int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.deletedBytes[why] += bytes
}
