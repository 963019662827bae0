package gateway

import (
	"io/fs"
	"maps"
	"os"
	"time"
)

// Files are polled, because change notifications miss symbolic links, bind
// mounts and network file systems.
const (
	filePollInterval = 250 * time.Millisecond
	maxSettlePolls   = 6 // a file that keeps changing is read after this many polls
)

// fileWatcher detects changes to files since they were last read. The zero value watches nothing.
type fileWatcher struct {
	read, polled map[string]fs.FileInfo // nil values: not a regular file
	pending      int                    // consecutive polls that differed from read
}

// add watches more files. Call it before reading them, so that no change is missed.
func (w *fileWatcher) add(paths ...string) {
	if w.read == nil {
		w.read = map[string]fs.FileInfo{}
	}
	for _, path := range paths {
		if _, watched := w.read[path]; !watched && path != "" {
			w.read[path] = statRegular(path)
		}
	}
}

// poll reports whether the files should be read again. Editors and certificate
// tools write in several steps, so it waits for two polls that agree.
func (w *fileWatcher) poll() bool {
	previous := w.polled
	w.polled = make(map[string]fs.FileInfo, len(w.read))
	for path := range w.read {
		w.polled[path] = statRegular(path)
	}
	if maps.EqualFunc(w.read, w.polled, sameFileVersion) {
		w.pending = 0
		return false
	}
	w.pending++
	return w.pending >= maxSettlePolls || maps.EqualFunc(previous, w.polled, sameFileVersion)
}

// statRegular returns the FileInfo of a regular file. It returns nil for a missing
// file, and for a pipe or device, whose times and mode do not reflect its contents.
func statRegular(path string) fs.FileInfo {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return nil
	}
	return info
}

func sameFileVersion(a, b fs.FileInfo) bool {
	if a == nil || b == nil {
		return a == b
	}
	return os.SameFile(a, b) && a.ModTime().Equal(b.ModTime()) && a.Size() == b.Size() && a.Mode() == b.Mode()
}
