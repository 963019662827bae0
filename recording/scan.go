package recording

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"time"

	"github.com/sluicemedia/sluice/internal/base/objectstore"
)

const (
	scanLifetime    = 5 * time.Minute // unless the membership changes
	scanRetry       = time.Second     // doubles with each failure
	maxScanRetry    = 30 * time.Second
	deletedLifetime = time.Hour // of an id in Catalog.deleted
)

// scan is one listing of the store. Catalog.mu guards its fields.
type scan struct {
	requested  time.Time
	membership string // see Config.Membership
	started    bool
	expires    time.Time // zero until it is done
	err        error
	done       chan struct{}
}

// Refresh scans the store unless the catalog is current, and returns ErrStore if the scan fails
// or is still running. It waits until the scan is maxWait old, so a slow scan delays only the
// first requests.
func (c *Catalog) Refresh(ctx context.Context, maxWait time.Duration) error {
	if c.cfg.Store == nil {
		return nil
	}
	s := c.currentScan()
	select {
	case <-s.done:
	case <-ctx.Done():
	case <-time.After(maxWait - time.Since(s.requested)):
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return s.err
}

// currentScan returns a scan that reflects the present membership, and queues one if needed.
func (c *Catalog) currentScan() *scan {
	membership := ""
	if c.cfg.Membership != nil {
		membership = c.cfg.Membership()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.latest; s == nil || s.started && (s.membership != membership || !s.expires.IsZero() && time.Now().After(s.expires)) {
		c.latest = &scan{requested: time.Now(), done: make(chan struct{}), err: fmt.Errorf("%w: it is still being listed", ErrStore)}
		c.queue <- c.latest // empty, because the previous scan has started
	}
	c.latest.membership = membership
	return c.latest
}

// run scans at the start and then on demand, until ctx ends.
func (c *Catalog) run(ctx context.Context) {
	c.currentScan()
	for retry := scanRetry; ; {
		var s *scan
		select {
		case <-ctx.Done():
			return
		case s = <-c.queue:
		}
		c.mu.Lock()
		s.started = true
		maps.DeleteFunc(c.deleted, func(_ string, at time.Time) bool { return time.Since(at) > deletedLifetime })
		c.mu.Unlock()

		err, lifetime := c.scan(ctx), retry
		if err == nil {
			// A large store is listed for at most a twentieth of the time.
			lifetime = max(scanLifetime, 20*time.Since(s.requested))
		} else if retry == scanRetry && ctx.Err() == nil {
			c.cfg.Log.Warn("stored recordings cannot be listed", "err", err)
		}
		c.mu.Lock()
		s.err, s.expires = err, time.Now().Add(lifetime)
		c.mu.Unlock()
		close(s.done)
		retry = min(2*retry, maxScanRetry)
		if err == nil {
			retry = scanRetry
			c.archive.wakeRetention()
		}
	}
}

// scan brings the index and the archive's list in line with the store.
func (c *Catalog) scan(ctx context.Context) error {
	// IDs found in the listing are removed from both maps. The maps are taken first, so
	// that they include no later upload.
	unlisted, unlistedLocal := c.snapshot(), c.archive.storedIDs()
	var unread []catalogItem
	err := c.cfg.Store.Walk(ctx, "", "", func(o objectstore.Listed) error {
		delete(unlistedLocal, o.ID)
		if o.Name != manifestFile || !isValidID(o.ID) {
			return nil
		}
		delete(unlisted, o.ID)
		if item, _ := c.item(o.ID); item.node == "" && !c.archive.table.hasManifest(o.ID) {
			unread = append(unread, catalogItem{id: o.ID, room: o.Room, started: Time{o.Modified}})
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("%w: %w", ErrStore, err)
	}
	for id := range unlisted {
		c.drop(id)
	}
	for id := range unlistedLocal {
		c.archive.hideIfGone(ctx, id)
	}
	return c.readAll(ctx, unread, func(r record) { c.archive.restoreManifest(ctx, r.Manifest, r.Backup) })
}

// storedIDs returns the recordings that this node has put in its current store.
func (a *Archive) storedIDs() map[string]bool {
	ids := make(map[string]bool)
	a.table.mu.Lock()
	defer a.table.mu.Unlock()
	for id, e := range a.table.entries {
		if e.State == Stored && a.cfg.inStore(&e.Manifest) {
			ids[id] = true
		}
	}
	return ids
}

// hideIfGone stops listing a stored recording that has neither a manifest in the store nor a media
// file on disk, and reports whether it is gone. The directory stays, because a deletion by another
// node looks the same as a wrong endpoint or a lost bucket. If the objects return, a scan finds them.
func (a *Archive) hideIfGone(ctx context.Context, id string) bool {
	m, err := a.lookUp(id)
	if err != nil {
		return true
	}
	if m.State != Stored || !a.cfg.inStore(&m) {
		return false
	}
	// The files that composing keeps on disk are no sign that an operator has restored them.
	for i := 0; i < len(m.Parts) && !a.isComposing(id); i++ {
		if _, err := os.Stat(filepath.Join(a.cfg.Dir, id, m.Parts[i].File)); !errors.Is(err, os.ErrNotExist) {
			return false
		}
	}
	if _, err := a.cfg.Store.Get(ctx, m.key(manifestFile), 0); !errors.Is(err, os.ErrNotExist) {
		return false
	}
	if e, err := a.table.acquireExclusive(ctx, id); err == nil { // otherwise it was deleted meanwhile, or ctx is done
		defer a.table.release(e)
		a.cfg.Log.Warn("a recording is missing from the store and is no longer listed; its directory is kept", "recording", id, "dir", e.dir)
		a.catalog.drop(id)
		a.table.forget(e)
	}
	return true
}

// restoreManifest replaces an unreadable local manifest with its copy from the store.
func (a *Archive) restoreManifest(ctx context.Context, m Manifest, backup *backupEvidence) {
	a.table.mu.Lock()
	e := a.table.entries[m.ID]
	a.table.mu.Unlock()
	if e == nil || !e.unreadable || m.State != Stored {
		return
	}
	if _, err := a.table.acquireExclusive(ctx, m.ID); err != nil {
		return // deleted meanwhile, or the node is stopping
	}
	defer a.table.release(e)
	_, err := os.Stat(spoolDir(e.dir))
	r := record{Manifest: m, Backup: backup, KeepsSpool: err == nil}
	if err := r.save(filepath.Join(e.dir, manifestFile)); err != nil {
		a.cfg.Log.Warn("the manifest of a recording could not be written", "recording", m.ID, "err", err)
	}
	a.table.change(func() {
		a.table.order.remove(e.Room, e.Cursor())
		a.table.insert(&entry{dir: e.dir, record: r, since: time.Now()})
	})
	a.cfg.Log.Info("manifest restored from the store", "recording", m.ID)
}
