package ffmpeg

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/sluicemedia/sluice/internal/base/resource"
)

// The limits apply to resident memory, which the node measures. A limit on address space would
// stop hardware encoders, which reserve many gigabytes and use little of them (ADR 81).
const (
	// childMemory is the limit of one child at DefaultMaxPixels, in bytes.
	childMemory = 1 << 30
	// growthRate is more than a process can allocate and write in a second, in bytes. A child is
	// measured again before it could reach a limit, within these intervals.
	growthRate               = 4 << 30
	minInterval, maxInterval = 10 * time.Millisecond, 250 * time.Millisecond
)

// ErrMemory means that a child was killed because of the memory that it used.
var ErrMemory = errors.New("memory limit exceeded")

// sharedMemory returns the limit of a Tool's children together: three quarters of the memory of
// the node's control group or machine.
func sharedMemory() int64 {
	group, _ := resource.System().Memory()
	if limit := group.Within(machineMemory()).Limit; limit > 0 {
		return int64(limit / 4 * 3)
	}
	return math.MaxInt64
}

// watchMemory enforces the limits on memory until ctx is done.
func (p *Process) watchMemory(ctx context.Context) {
	shared := p.tool.sharedMemory()
	timer := time.NewTimer(minInterval)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		left := p.tool.recordMemory(p, processMemory(p.PID()), shared)
		timer.Reset(min(max(time.Duration(float64(left)/growthRate*float64(time.Second)), minInterval), maxInterval))
	}
}

// recordMemory notes what a child uses, and kills a child if a limit is exceeded. It returns
// how many bytes p may still grow.
func (t *Tool) recordMemory(p *Process, used, shared int64) (left int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p.memory = used; used > t.childMemory {
		p.evict(fmt.Errorf("%w: it used more than %d MiB", ErrMemory, t.childMemory>>20))
	}
	var total int64
	for c := range t.children {
		if !c.evicted {
			total += c.memory
		}
	}
	if total > shared {
		t.largestOfLargestRoom().evict(fmt.Errorf("%w: all ffmpeg processes used more than %d MiB, and its room the most", ErrMemory, shared>>20))
	}
	return min(t.childMemory-used, shared-total)
}

// largestOfLargestRoom returns the child to kill when memory is short, so that many small
// children of one room do not displace another's. The caller holds t.mu, and there is a child.
func (t *Tool) largestOfLargestRoom() (largest *Process) {
	rooms := make(map[string]int64)
	for c := range t.children {
		if !c.evicted && c.room != "" {
			rooms[c.room] += c.memory
		}
	}
	charge := func(c *Process) int64 { return max(rooms[c.room], c.memory) }
	for c := range t.children {
		if !c.evicted && (largest == nil || charge(c) > charge(largest) || charge(c) == charge(largest) && c.memory > largest.memory) {
			largest = c
		}
	}
	return largest
}

// evict kills a child, whose memory then counts as free. The caller holds Tool.mu.
func (p *Process) evict(cause error) {
	p.evicted = true
	p.cancel(cause)
}
