package udp

import (
	"sync"
	"time"
)

// dropWindow is how close together the drops of two flows must be to count as shared.
const dropWindow = 2 * time.Second

// SharedDrops counts the drops that indicate a full link: those that occur while
// another flow has drops too. One slow destination adds nothing. The zero value
// is ready to use.
type SharedDrops[Flow comparable] struct {
	mu      sync.Mutex // guards the fields below
	last    Flow
	lastAt  time.Time
	otherAt time.Time // time of the latest drop of a flow other than last
	count   uint64
}

// Add records that n datagrams of a flow were dropped.
func (d *SharedDrops[Flow]) Add(flow Flow, n int, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if flow != d.last {
		d.last, d.otherAt = flow, d.lastAt
	}
	d.lastAt = now
	if now.Sub(d.otherAt) < dropWindow {
		d.count += uint64(n)
	}
}

// Count returns the number of shared drops so far.
func (d *SharedDrops[Flow]) Count() uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.count
}
