package recording

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/recording/recorder"
	"github.com/sluicemedia/sluice/recording/spool"
)

// loader fills the table from the archive's directory, before any other goroutine uses it.
type loader struct {
	cfg   *Config
	table *entryTable
}

// load reads the manifests in the archive's directory. It does not modify directories
// that are not recordings or cannot be read.
func (l *loader) load() error {
	entries, err := os.ReadDir(l.cfg.Dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("recording: %w", err)
	}
	manifests := readManifests(l.cfg.Dir, entries)
	for i, found := range entries {
		dir := filepath.Join(l.cfg.Dir, found.Name())
		switch id, gone := strings.CutSuffix(found.Name(), deletedSuffix); {
		case !isValidID(id):
		case gone:
			l.table.leftovers.remove(dir)
		default:
			if err := l.recover(id, dir, manifests[i]); err != nil {
				l.cfg.Log.Error("a recording cannot be read; sluice recording export may save its media", "dir", dir, "err", err)
			}
		}
	}
	return nil
}

// readResult is the result of readRecord.
type readResult struct {
	record record
	err    error
}

// readManifests reads the manifest of each entry that has the name of a recording. It reads
// several at once, because the node receives no media meanwhile.
func readManifests(dir string, entries []os.DirEntry) []readResult {
	const readers = 8
	results := make([]readResult, len(entries))
	var reading sync.WaitGroup
	for first := range readers {
		reading.Go(func() {
			for i := first; i < len(entries); i += readers {
				if id := entries[i].Name(); isValidID(id) {
					results[i].record, results[i].err = readRecord(filepath.Join(dir, id, manifestFile))
				}
			}
		})
	}
	reading.Wait()
	return results
}

// recover loads a recording and repairs the state that the previous process left it in.
func (l *loader) recover(id, dir string, manifest readResult) error {
	r := manifest.record
	err := manifest.err
	if errors.Is(err, os.ErrNotExist) && os.Remove(spoolDir(dir)) == nil {
		return os.RemoveAll(dir) // the process crashed before the recording started
	}
	if err != nil {
		l.addUnreadable(id, dir)
		return err
	}
	r.applyRemovals(dir)
	if r.ID != id { // the process crashed while changing the ID
		r.separate(id)
	}
	if r.State == Recording || r.State == moving && r.Ended.IsZero() {
		r.State, r.Interrupted, r.Cause, r.Unannounced = Finishing, true, recorder.NodeLost, true
		r.Ended.Time, r.Bytes = lastWrite(dir, r.Started.Time)
	}
	if r.Successor != "" {
		r.State = moving
	}
	if r.State == Ready && l.cfg.Store != nil { // finished before a store was configured
		r.State = Uploading
	}
	e := &entry{dir: dir, record: r, since: time.Now()}
	l.table.insert(e)
	if r.State == Ready || r.State == Uploading {
		l.checkFiles(dir, &r.Manifest)
	}
	if !r.Unannounced || !e.isVisible() {
		return nil
	}
	if r.State == Stored { // the previous state may not have been announced either
		before := r.Manifest
		before.State = Uploading
		l.cfg.OnChange(before)
	}
	l.cfg.OnChange(r.Manifest)
	if r.Composite != nil && !r.Composite.isPending() {
		l.cfg.announceComposite(r.Manifest)
	}
	return l.table.removeObsoleteFiles(e)
}

// lastWrite returns the latest modification time and the total size of a recording's
// spool files.
func lastWrite(dir string, started time.Time) (last time.Time, size int64) {
	last = started
	names, _ := spool.List(spoolDir(dir)) // the finisher reports errors in the spool files
	for _, name := range names {
		if info, err := os.Stat(name); err == nil {
			size += info.Size()
			if info.ModTime().After(last) {
				last = info.ModTime()
			}
		}
	}
	return last, size
}

// checkFiles compares the local media files of a recording with its manifest.
func (l *loader) checkFiles(dir string, m *Manifest) {
	for n := range m.Parts {
		p := &m.Parts[n]
		if info, err := os.Stat(filepath.Join(dir, p.File)); err == nil {
			l.table.recordDamage(m.ID, n, checkSize(p, info.Size()))
		} else if errors.Is(err, os.ErrNotExist) {
			l.table.recordDamage(m.ID, n, missingFile(p))
		}
	}
}

// addUnreadable shows a directory without a readable manifest as a failed recording. The entry
// is never active, so nothing is written there.
func (l *loader) addUnreadable(id, dir string) {
	info, err := os.Stat(dir)
	if err != nil || !info.IsDir() {
		return
	}
	m := placeholder(id, salvageRoom(dir), info.ModTime())
	m.Nodes = []string{l.cfg.Node}
	m.Ended.Time, m.Bytes = lastWrite(dir, m.Started.Time)
	files, _ := os.ReadDir(dir) // the size is only informative
	for _, file := range files {
		if info, err := file.Info(); err == nil && partName.MatchString(file.Name()) {
			m.Bytes += info.Size()
		}
	}
	l.table.insert(&entry{dir: dir, Manifest: m, unreadable: true})
}
