package cluster

import (
	"sync"
	"time"
)

// leaderTracker holds the current leader and notifies waiters when it changes.
type leaderTracker struct {
	mu       sync.Mutex // guards the rest
	voter    string     // the leader's voter ID; empty if unknown
	lastFeed time.Time  // when a feed last reported the leader
	changed  chan struct{}
}

func newLeaderTracker() *leaderTracker { return &leaderTracker{changed: make(chan struct{})} }

// get returns the leader's voter ID and a channel that is closed when the leader
// changes.
func (l *leaderTracker) get() (voter string, changed <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.voter, l.changed
}

// setFromFeed records the leader that a feed reported.
func (l *leaderTracker) setFromFeed(voter string) {
	l.set(voter)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lastFeed = time.Now()
}

// hasRecentFeed reports whether a feed named the leader within feedReadTimeout.
func (l *leaderTracker) hasRecentFeed() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Since(l.lastFeed) < feedReadTimeout
}

func (l *leaderTracker) set(voter string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.voter == voter {
		return
	}
	l.voter = voter
	close(l.changed)
	l.changed = make(chan struct{})
}
