package recording

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/sluicemedia/sluice/internal/base/objectstore"
)

// storedFile is the local copy of the manifest to upload. Unlike manifestFile, it
// already has the state Stored.
const storedFile = "stored.json"

// object is a file of a recording that is uploaded to the store.
type object struct {
	file, key, mediaType string
	sum                  string // expected SHA-256; "" skips the check
}

// objects returns the files to upload. The manifest is last, so its presence in the
// store implies that of the other files.
func (m *Manifest) objects() (list []object) {
	for i := range m.Parts {
		p := &m.Parts[i]
		list = append(list, object{p.File, m.key(p.File), p.MediaType(), p.SHA256})
		if p.Thumbnail != "" {
			list = append(list, object{p.Thumbnail, m.key(p.Thumbnail), thumbnailType, ""})
		}
	}
	return append(list, m.mutableObjects()...)
}

// mutableObjects returns the objects that change when a stored recording is composed.
func (m *Manifest) mutableObjects() (list []object) {
	if c := m.Composite; c.isReady() {
		list = append(list, object{c.File, m.key(c.File), c.part().MediaType(), c.SHA256})
	}
	return append(list, object{storedFile, m.key(manifestFile), "application/json", ""})
}

func (m *Manifest) key(name string) string { return objectstore.Key(m.Room, m.ID, name) }

// upload uploads a recording, however long that takes, and then removes the local media
// files. For one that is stored already, it uploads what composing has changed.
func (a *Archive) upload(ctx context.Context, e *entry) error {
	r := a.table.recordOf(e)
	onRetry := func(err error, next time.Duration) {
		a.cfg.Log.Warn("uploading a recording failed and will be retried", "recording", r.ID, "room", r.Room, "err", err, "again_ms", next.Milliseconds())
		a.table.change(func() {
			for waiting := range a.table.active { // queued uploads are delayed by the same error
				if waiting.State == Uploading || waiting.Unsynced {
					waiting.Error = storeMessage(err)
				}
			}
		})
	}
	objects, commit, keep := r.mutableObjects(), a.table.replace, a.cfg.limitsOf(&r).Time.Milliseconds()
	isSync := r.State == Stored
	if !isSync {
		stored, err := a.awaitStoredState(ctx, &r.Manifest, onRetry)
		if err != nil {
			return err
		}
		if stored.conflictsWith(&r.Manifest) {
			return a.keepSeparately(e, stored)
		}
		if objects, err = stored.remaining(e.dir, &r.Manifest); err != nil {
			return err
		}
		commit = a.advance
	}
	if r.Adopted {
		keep = r.Keep
	}
	r.State, r.Store, r.Error, r.Unsynced = Stored, a.cfg.Store.URL(r.key(manifestFile)), "", false
	if err := (&record{Manifest: r.Manifest, Keep: keep, Backup: r.Backup}).save(filepath.Join(e.dir, storedFile)); err != nil {
		return err
	}
	for _, o := range objects {
		if isSync { // before each, because an upload outlasts any outage
			if err := a.prepareSync(ctx, e.dir, &r.Manifest); err != nil {
				return err
			}
		}
		got, err := a.cfg.Store.Put(ctx, objectstore.Upload{Key: o.key, File: filepath.Join(e.dir, o.file), Type: o.mediaType, Trouble: onRetry})
		if err != nil {
			return err
		}
		if o.sum != "" && got.SHA256 != o.sum {
			return fmt.Errorf("%w: %s", ErrAltered, o.file)
		}
	}
	for i := 0; i < len(objects) && r.HasBackup; i++ { // a node that took this one for lost may have deleted some
		if _, err := a.cfg.Store.Get(ctx, objects[i].key, 0); err != nil {
			return fmt.Errorf("%w: %w", ErrStore, err)
		}
	}
	if err := commit(e, r); err != nil {
		return err
	}
	a.cfg.Log.Info("recording stored", "recording", r.ID, "room", r.Room, "bytes", r.Bytes)
	return a.table.removeObsoleteFiles(e)
}

// storeMessage returns the text of a failed request to the store for the API. The text of err
// would name the store, and the key of an object that may be of another room.
func storeMessage(err error) string {
	const seeLog = "the node's log says why"
	if refused, ok := errors.AsType[*objectstore.RefusedError](err); ok && refused.Code != "" {
		return "the store refused the request: " + refused.Code + "; " + cmp.Or(refused.Advice, seeLog)
	}
	return "a request to the store failed; " + seeLog
}

// prepareSync keeps an upload from restoring the manifest of a recording that another node has
// deleted, and deletes a composite that was replaced.
func (a *Archive) prepareSync(ctx context.Context, dir string, m *Manifest) error {
	switch _, err := a.cfg.Store.Get(ctx, m.key(manifestFile), 0); {
	case errors.Is(err, os.ErrNotExist):
		return cmp.Or(a.deleteStoredComposite(ctx, dir, m), fmt.Errorf("%w: it no longer has the recording", ErrStore))
	case err != nil && !isObjectRefusal(err):
		return fmt.Errorf("%w: %w", ErrStore, err)
	case m.Composite.isReady():
		return nil
	}
	return a.deleteStoredComposite(ctx, dir, m)
}

// deleteStoredComposite deletes the composite and any incomplete upload of it from the store.
func (a *Archive) deleteStoredComposite(ctx context.Context, dir string, m *Manifest) (err error) {
	if m.Composite != nil {
		err = a.cfg.Store.Forget(ctx, m.key(compositeFile), filepath.Join(dir, compositeFile))
	}
	if err == nil {
		err = a.cfg.Store.Delete(ctx, m.key(compositeFile))
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrStore, err)
	}
	return nil
}

// deleteStored deletes a recording's objects and incomplete uploads from the store. Its
// errors match ErrStore.
func (a *Archive) deleteStored(ctx context.Context, dir string, m *Manifest) error {
	switch {
	case m.State == Stored && !a.cfg.inStore(m):
		return a.reportOtherStore(m)
	case m.State != Stored && (m.State != Uploading || a.cfg.Store == nil):
		return nil
	}
	if m.State == Uploading {
		stored, err := a.readStoredState(ctx, m)
		if err != nil {
			return fmt.Errorf("%w: %w", ErrStore, err)
		}
		if stored.conflictsWith(m) { // the objects are those of another recording
			return nil
		}
	}
	// Another node may have added a composite that m does not list.
	if err := a.deleteStoredComposite(ctx, dir, m); err != nil {
		return err
	}
	for _, o := range m.objects() {
		var err error
		if m.State == Uploading {
			err = a.cfg.Store.Forget(ctx, o.key, filepath.Join(dir, o.file))
		}
		if err == nil {
			err = a.cfg.Store.Delete(ctx, o.key)
		}
		if err != nil {
			return fmt.Errorf("%w: %w", ErrStore, err)
		}
	}
	return nil
}

// reportOtherStore also logs the error that it returns, because the API omits the text of ErrStore.
func (a *Archive) reportOtherStore(m *Manifest) error {
	a.cfg.Log.Warn("a recording is stored outside the current --record-store", "recording", m.ID, "room", m.Room, "url", m.Store)
	return fmt.Errorf("%w: the recording is at %s, which is not in --record-store any more", ErrStore, m.Store)
}

// abandonedUploadAge is the age at which no node is expected to resume a multipart
// upload.
const abandonedUploadAge = 7 * 24 * time.Hour

// checkStore runs at startup. It logs any problem that would block the first upload,
// and aborts the multipart uploads of nodes that no longer exist.
func (a *Archive) checkStore(ctx context.Context) {
	checkCtx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	err := a.cfg.Store.Check(checkCtx)
	if err == nil {
		_, err = a.cfg.Store.Sweep(checkCtx, abandonedUploadAge+time.Since(a.trustedNow()))
	}
	if err != nil && ctx.Err() == nil {
		a.cfg.Log.Error("the recording store is unavailable; recordings stay on disk until it recovers", "err", err)
	}
}
