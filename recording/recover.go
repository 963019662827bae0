package recording

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/base/objectstore"
	"github.com/sluicemedia/sluice/internal/base/osfile"
	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/recording/recorder"
	"github.com/sluicemedia/sluice/recording/spool"
)

// A backup whose node is lost becomes a recording with a new ID. So the node needs no fencing: if
// it returns with its disk, there are two recordings, and neither is corrupt.

const (
	recoveryInterval = 5 * time.Minute
	// orphanAge is how old the newest chunk of a backup must be before it is recovered.
	orphanAge = 10 * time.Minute
	// leaderPollInterval is how often a node checks whether recovery has become its task.
	leaderPollInterval = 5 * time.Second
)

// runRecovery recovers orphaned backups while this node acts for lost ones, until ctx is done.
func (a *Archive) runRecovery(ctx context.Context) {
	var scanned time.Time
	for retry.Sleep(ctx, leaderPollInterval) == nil {
		switch {
		case a.cfg.ActsFor != nil && !a.cfg.ActsFor(""):
			scanned = time.Time{}
		case time.Since(scanned) >= recoveryInterval:
			scanned = time.Now()
			if err := a.recoverOrphans(ctx); err != nil && ctx.Err() == nil {
				a.cfg.Log.Error("recovering recordings from their backups failed and will be retried", "err", err)
			}
		}
	}
}

// recoverOrphans lists the store, and examines each backup that is no longer written.
func (a *Archive) recoverOrphans(ctx context.Context) error {
	newest := map[string]objectstore.Listed{} // by ID
	err := a.cfg.Store.Walk(ctx, "", "", func(o objectstore.Listed) error {
		if _, isChunk := parseChunkID(o.Name); isChunk && isValidID(o.ID) && !o.Modified.Before(newest[o.ID].Modified) {
			newest[o.ID] = o
		}
		return nil
	})
	if err != nil {
		return err
	}
	for id, o := range newest {
		if time.Since(o.Modified) < orphanAge {
			continue
		}
		if failure := a.recoverIfOrphaned(ctx, o.Room, id); failure != nil {
			err = errors.Join(err, fmt.Errorf("recording %s: %w", id, failure))
		}
	}
	return err
}

// Holds reports whether this node has a recording in any state, or is recovering it from its backup.
func (a *Archive) Holds(id string) bool {
	a.table.mu.Lock()
	defer a.table.mu.Unlock()
	for _, e := range a.table.entries {
		hasGivenUp := e.State == Failed && e.Bytes == 0
		if e.ID == id || e.Recovers == id && e.HasBackup && !hasGivenUp {
			return true
		}
	}
	return a.table.joining == id
}

// recoverIfOrphaned recovers a backup, unless a live node holds it or it belongs to a recording.
func (a *Archive) recoverIfOrphaned(ctx context.Context, room, id string) error {
	b, err := listBackup(ctx, a.cfg.Store, room, id)
	if err != nil || len(b.chunks) == 0 { // they may have been deleted since the scan
		return err
	}
	if !b.hasManifest() {
		if a.Holds(id) {
			return nil
		}
		a.table.change(func() { a.table.joining = id }) // before asking, in case another node has just become the leader
		defer a.table.change(func() { a.table.joining = "" })
		if isHeld, err := a.cfg.isHeldElsewhere(ctx, id); isHeld || err != nil {
			return err
		}
	}
	recordings, err := a.recordingsOf(ctx, b)
	if err != nil {
		return err
	}
	for i := range recordings {
		r := &recordings[i]
		belongs, err := b.belongsTo(ctx, r)
		if belongs && r.State == Stored {
			belongs, err = a.cfg.isIntactInStore(ctx, &r.Manifest)
		}
		if err != nil {
			return err
		}
		if belongs { // its node may have been lost before it had deleted the chunks
			if err := a.delete(ctx, r, nil, reasonSuperseded); !errors.Is(err, errNotSuperseded) {
				return err
			}
			return nil
		}
	}
	return a.recoverBackup(ctx, b)
}

// recordingsOf returns the local and stored recordings that have a backup's ID or recover it.
func (a *Archive) recordingsOf(ctx context.Context, b *storedBackup) ([]record, error) {
	if err := a.catalog.Refresh(ctx, scanLifetime); err != nil {
		return nil, err
	}
	items := a.catalog.snapshot()
	maps.DeleteFunc(items, func(_ string, item catalogItem) bool { return item.recovers != b.id })
	if b.hasManifest() { // it may be newer than the catalog
		items[b.id] = catalogItem{id: b.id, room: b.room, started: Time{b.newest()}}
	}
	list := a.table.records(func(e *entry) bool { return e.Recovers == b.id || e.ID == b.id && len(e.Parts) > 0 })
	for i := range list {
		delete(items, list[i].ID)
	}
	for _, item := range items {
		if r, err := a.catalog.read(ctx, item); err == nil && r.State == Stored {
			list = append(list, r)
		} else if err != nil && !errors.Is(err, ErrNotFound) {
			return nil, err
		}
	}
	return list, nil
}

// recoverBackup turns a backup into a recording, which the usual jobs then finish and store.
func (a *Archive) recoverBackup(ctx context.Context, b *storedBackup) error {
	if err := a.lockDir(); err != nil {
		return err
	}
	evidence, size := &backupEvidence{}, int64(0)
	for _, c := range b.chunks {
		evidence.Chunks = append(evidence.Chunks, c.version())
		size += c.size
	}
	slices.Sort(evidence.Chunks)
	if err := a.space.checkSpace(a.space.startReserve() + 2*size); err != nil { // finishing copies it
		return err
	}
	if limits, err := b.limits(ctx); err != nil {
		return err
	} else if limits != nil && *limits != a.cfg.limits() { // it may be of another installation
		evidence.Limits = limits
	}
	id := newID()
	dir := filepath.Join(a.cfg.Dir, id)
	unfinished := dir + deletedSuffix // which the next start removes after a crash
	defer os.RemoveAll(unfinished)    //nolint:errcheck // as after a crash
	m, err := a.join(ctx, b, spoolDir(unfinished))
	if err != nil {
		return err
	}
	m.ID, m.Recovers, m.Series = id, b.id, m.SeriesID()
	m.State, m.Interrupted, m.Cause, m.Error = Finishing, true, recorder.NodeLost, ""
	m.Parts, m.Composite, m.Store, m.Duration = []Part{}, nil, localStore, m.Ended.Sub(m.Started.Time).Milliseconds()
	_, m.Bytes = lastWrite(unfinished, m.Started.Time)
	r := record{Manifest: m, HasBackup: true, Backup: evidence, Unannounced: true}
	if err := r.save(filepath.Join(unfinished, manifestFile)); err != nil {
		return err
	}
	if err := osfile.Rename(unfinished, dir); err != nil {
		return err
	}
	e := &entry{dir: dir, record: r, since: time.Now(), holds: 1} // no job may announce a later state first
	a.table.change(func() { a.table.insert(e) })
	defer a.table.release(e)
	a.cfg.Log.Warn("recording recovered from its backup", "recording", id, "recovers", b.id, "room", m.Room, "bytes", m.Bytes)
	a.cfg.OnChange(m)
	return nil
}

// restoreEarlierLegs takes the spool files that the previous node has not delivered from its backup,
// which is deleted when this recording is stored.
func (a *Archive) restoreEarlierLegs(ctx context.Context, dir string, r *record) error {
	if r.Awaits == "" || !r.HasBackup || a.cfg.Store == nil {
		return nil
	}
	b, err := listBackup(ctx, a.cfg.Store, r.Room, r.ID)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrStore, err)
	}
	b.cutAtLeg(len(r.Nodes) - 1)
	if len(b.chunks) == 0 {
		return nil
	}
	joined := filepath.Join(a.cfg.Dir, newID()+deletedSuffix) // which the next start removes after a crash
	defer os.RemoveAll(joined)                                //nolint:errcheck // as after a crash
	m, err := a.join(ctx, b, joined)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrStore, err)
	}
	if err := moveMissingSpools(joined, spoolDir(dir)); err != nil {
		return err
	}
	for _, description := range m.Omitted {
		r.omit(description)
	}
	r.omit("the media that node " + r.Awaits + " recorded after its last backup did not arrive")
	r.Awaits, r.Inherited, r.Interrupted = "", nil, true
	return nil
}

// moveMissingSpools moves the spool files that a directory lacks into it. Those that it has are whole.
func moveMissingSpools(from, to string) error {
	paths, err := spool.List(from)
	if err != nil {
		return err
	}
	for _, path := range paths {
		target := filepath.Join(to, filepath.Base(path))
		if _, err = os.Stat(target); errors.Is(err, os.ErrNotExist) {
			err = osfile.Rename(path, target)
		}
		if err != nil {
			return err
		}
	}
	return spool.SyncDir(to)
}
