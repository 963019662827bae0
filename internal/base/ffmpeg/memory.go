package ffmpeg

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/sluicemedia/sluice/internal/base/memory"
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

// WithLedger charges the children's resident memory to a ledger, and returns t. Call it before the
// first Start.
func (t *Tool) WithLedger(l *memory.Ledger) *Tool {
	t.ledger = l
	return t
}

// admit opens the account of a child. It returns memory.ErrShort if the owner has to give way.
// A check is small and serves every caller, so it is not refused.
func (t *Tool) admit(c Command) (*memory.Account, error) {
	account := c.Account.Part(memory.Processes)
	if account == nil {
		account = t.ledger.OpenRoom(c.Room, memory.Processes)
	}
	if err := account.Check(); err != nil && !c.Check {
		account.Close()
		return nil, err
	}
	return account, nil
}

// availableMemory returns three quarters of the memory of the control group or machine. No child
// may use more, even without a ledger.
func availableMemory() int64 {
	group, _ := resource.System().Memory()
	if limit := group.Within(machineMemory()).Limit; limit > 0 {
		return int64(limit / 4 * 3)
	}
	return math.MaxInt64
}

// watchMemory charges the child's memory and enforces its limit until ctx is done.
func (p *Process) watchMemory(ctx context.Context) {
	limit := min(p.tool.childMemory, p.tool.availableMemory())
	timer := time.NewTimer(minInterval)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		used := processMemory(p.PID())
		p.account.Set(used)
		if used > limit {
			p.cancel(fmt.Errorf("%w: it used more than %d MiB", ErrMemory, limit>>20))
		}
		timer.Reset(min(max(time.Duration(float64(limit-used)/growthRate*float64(time.Second)), minInterval), maxInterval))
	}
}
