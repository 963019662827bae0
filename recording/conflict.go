package recording

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/base/osfile"
	"github.com/sluicemedia/sluice/internal/base/retry"
)

// A disk that was restored from a snapshot may hold an earlier state of a stored recording. An
// upload never replaces stored media by other media, so such a recording gets a new ID. Without a
// store, so does one whose ID another node has.

// maxInspectDelay is the longest wait before an upload asks an unavailable store again.
const maxInspectDelay = time.Minute

// minSharedIDDelay is when a node first looks for its IDs on others. A short recording has settled by then.
const minSharedIDDelay = announceDelay + 5*time.Second

// storedState is what the store has under the ID of a recording that is about to be uploaded.
type storedState struct {
	manifest *Manifest        // nil if there is none; it has no parts if it is damaged
	sizes    map[string]int64 // by file name
}

// awaitStoredState retries until the store responds or ctx is done.
func (a *Archive) awaitStoredState(ctx context.Context, m *Manifest, onRetry func(error, time.Duration)) (storedState, error) {
	for failures := 1; ; failures++ {
		s, err := a.readStoredState(ctx, m)
		if err == nil || ctx.Err() != nil {
			return s, ctx.Err()
		}
		delay := retry.Backoff(minRetryDelay, maxInspectDelay, failures)
		onRetry(err, delay)
		if err := retry.Sleep(ctx, delay); err != nil {
			return s, err
		}
	}
}

func (a *Archive) readStoredState(ctx context.Context, m *Manifest) (storedState, error) {
	s := storedState{sizes: map[string]int64{}}
	data, err := a.cfg.Store.Get(ctx, m.key(manifestFile), maxManifest)
	if err == nil {
		s.manifest = &Manifest{}
		if r, err := decodeRecord(data); err == nil {
			s.manifest = &r.Manifest
		}
	} else if !errors.Is(err, os.ErrNotExist) {
		return s, err
	}
	listed, err := listBackup(ctx, a.cfg.Store, m.Room, m.ID)
	if err != nil {
		return s, err
	}
	for _, o := range listed.files {
		s.sizes[o.Name] = o.Size
	}
	return s, nil
}

// conflictsWith reports whether the store has other media than a recording. The files of an
// interrupted upload have no manifest, and are compared by their sizes.
func (s storedState) conflictsWith(m *Manifest) bool {
	if s.manifest != nil {
		return !slices.EqualFunc(s.manifest.Parts, m.Parts, func(x, y Part) bool { return x.File == y.File && x.SHA256 == y.SHA256 })
	}
	return slices.ContainsFunc(m.Parts, func(p Part) bool {
		size, found := s.sizes[p.File]
		return found && size != p.Bytes
	})
}

// remaining returns the objects to upload for a recording without a conflict. It leaves out what
// an earlier upload has completed, and adds a composite that was stored since then to m.
func (s storedState) remaining(dir string, m *Manifest) ([]object, error) {
	isStored := map[string]bool{}
	for i := range m.Parts {
		p := &m.Parts[i]
		isStored[p.File] = s.manifest != nil && s.sizes[p.File] == p.Bytes
		if info, err := os.Stat(filepath.Join(dir, p.File)); err == nil && info.Size() != p.Bytes && !isStored[p.File] {
			return nil, fmt.Errorf("%w: %s", ErrAltered, p.File)
		}
	}
	if stored := s.manifest; stored != nil && stored.Composite.isReady() && s.sizes[compositeFile] == stored.Composite.Bytes {
		m.Composite, m.Bytes, isStored[compositeFile] = stored.Composite, stored.Bytes, true
	}
	return slices.DeleteFunc(m.objects(), func(o object) bool { return isStored[o.file] }), nil
}

// findSharedIDs marks the interrupted recordings that have continued on another node, which get a new
// ID. It keeps asking until ctx is done, because that node may be down.
func (a *Archive) findSharedIDs(ctx context.Context) {
	for delay := minSharedIDDelay; retry.Sleep(ctx, delay) == nil; delay = min(2*delay, maxRetryDelay) {
		// Until a recording has settled, the node that handed it over may still have its ID.
		for _, r := range a.table.records(func(e *entry) bool { return e.Interrupted && e.Recovers == "" && !e.Unannounced }) {
			isHeld, err := a.cfg.isHeldElsewhere(ctx, r.ID)
			if err != nil {
				break
			}
			a.table.change(func() {
				if e := a.table.entries[r.ID]; e != nil && isHeld {
					e.sharesID, a.table.active[e] = true, true
				}
			})
		}
	}
}

// keepSeparately gives a recording a new ID, under which its remaining jobs run.
func (a *Archive) keepSeparately(e *entry, stored storedState) error {
	r := a.table.recordOf(e)
	r.Recovers, r.Series, r.Error, r.Unannounced = r.backupID(), r.SeriesID(), "", true
	r.separate(newID())
	own := &entry{dir: filepath.Join(a.cfg.Dir, r.ID), record: r, since: time.Now(), holds: 1} // no job may announce a later state first
	if err := osfile.Rename(e.dir, own.dir); err != nil {
		return fmt.Errorf("recording: %w", err)
	}
	a.cfg.Log.Warn("the store or another node has other media under the ID of a recording, so the local one gets a new ID",
		"recording", r.FormerID, "room", r.Room, "id", r.ID)
	a.table.change(func() { a.table.insert(own) })
	defer a.table.release(own)
	a.table.forget(e)
	if stored.manifest != nil { // scans have skipped it, because its ID was a local one
		a.catalog.put(catalogItem{id: r.FormerID, room: r.Room, started: r.Started})
	}
	a.cfg.OnChange(a.table.updateOrWarn(own, func() {}).Manifest)
	return nil
}
