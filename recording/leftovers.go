package recording

import (
	"log/slog"
	"os"
	"sync"
	"time"
)

// leftoverInterval is the time between attempts to remove a leftover.
const leftoverInterval = 10 * time.Second

// leftovers removes the directories of deleted recordings, and retries those that cannot be removed
// yet, such as on Windows while another program has a file open. It is safe for concurrent use.
type leftovers struct {
	log *slog.Logger

	mu      sync.Mutex
	retryAt map[string]time.Time // by directory
}

// remove deletes a directory now or in a later sweep.
func (l *leftovers) remove(dir string) {
	err := os.RemoveAll(dir)
	l.mu.Lock()
	defer l.mu.Unlock()
	if err == nil {
		delete(l.retryAt, dir)
		return
	}
	if _, isKnown := l.retryAt[dir]; !isKnown {
		l.log.Warn("the files of a deleted recording cannot be removed yet", "dir", dir, "err", err)
	}
	l.retryAt[dir] = time.Now().Add(leftoverInterval)
}

// sweep retries the directories that are due, and reports whether there were any at all.
func (l *leftovers) sweep(now time.Time) (pending bool) {
	var due []string
	l.mu.Lock()
	pending = len(l.retryAt) > 0
	for dir, at := range l.retryAt {
		if !now.Before(at) {
			due = append(due, dir)
		}
	}
	l.mu.Unlock()
	for _, dir := range due {
		l.remove(dir)
	}
	return pending
}
