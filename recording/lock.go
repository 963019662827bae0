package recording

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
)

// lockFile is locked on file systems where a directory cannot be locked.
const lockFile = ".lock"

var errLocked = errors.New("is in use by another node; give each node its own directory")

// dirLock keeps other archives out of a directory, where they would mistake running
// recordings for the remains of a crash. The operating system releases the lock when
// the process exits.
type dirLock struct {
	mu     sync.Mutex // guards unlock
	unlock func()     // nil: not held
}

// acquire locks dir if it exists and is not locked yet. It fails only if another archive
// holds the lock, so that file systems without locks remain usable.
func (l *dirLock) acquire(dir string, log *slog.Logger) (err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.unlock != nil {
		return nil
	}
	l.unlock, err = lockDir(dir)
	switch {
	case errors.Is(err, errLocked):
		return fmt.Errorf("recording: %s %w", dir, err)
	case err != nil && !errors.Is(err, os.ErrNotExist):
		log.Warn("the recording directory cannot be locked; make sure that no other node uses it", "dir", dir, "err", err)
	}
	return nil
}

func (l *dirLock) release() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.unlock != nil {
		l.unlock()
		l.unlock = nil
	}
}
