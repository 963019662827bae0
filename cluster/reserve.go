package cluster

import (
	"context"
	"errors"
	"time"

	"go.etcd.io/bbolt"

	"github.com/sluicemedia/sluice/internal/base/diskspace"
)

const (
	// preallocated is the disk space that the log and the state each hold beyond their data, so
	// that moderators can lock and revoke after another program has filled the disk.
	preallocated = 4 << 20
	// ampleSpace is the free space from which a node does not report its reserve.
	ampleSpace = 2 * diskspace.Reserve
)

// spaceReport says how much a node can still store.
type spaceReport struct {
	Left    int64  // bytes by which both the log and the state can grow
	Applied uint64 // Left accounts for the entries up to this index
}

// keepReserve calls refillReserve after every change of the state, until ctx is done. It has its own
// goroutine so that writes and heartbeats do not wait for a hung disk.
func (n *Node) keepReserve(ctx context.Context) {
	for {
		applied := n.machine.progress.wait()
		n.refillReserve()
		var poll <-chan time.Time // other programs take and free space too
		if n.port != nil || n.space.own.Load() != nil {
			poll = time.After(heartbeatInterval)
		}
		select {
		case <-ctx.Done():
			return
		case <-applied:
		case <-poll:
		}
	}
}

// refillReserve preallocates space for the log and the state, and updates this node's report. It must
// not run before the state is rebuilt, or the log would take the space of the deleted state.
func (n *Node) refillReserve() {
	applied, state := n.machine.applied.Load(), n.machine.acquire()
	logSpace, logErr := reserveOf(n.store.db)
	stateSpace, stateErr := reserveOf(state.db)
	if err := errors.Join(logErr, stateErr, n.machine.release(state)); err != nil {
		n.log.Warn("the registry's disk reserve could not be measured", "err", err)
		return
	}
	refillEvenly(&logSpace, &stateSpace)
	var report *spaceReport
	if free, known := diskspace.Free(logSpace.path); known && free < ampleSpace {
		report = &spaceReport{Left: min(logSpace.left, stateSpace.left) + free/2, Applied: applied}
	}
	n.space.own.Store(report)
}

// fileReserve is the disk space of a bbolt file, in bytes.
type fileReserve struct {
	path string
	used int64 // by pages; the size of the file says little, because it grows in large steps
	left int64 // allocated beyond that
}

func reserveOf(db *bbolt.DB) (fileReserve, error) {
	r := fileReserve{path: db.Path()}
	err := db.View(func(tx *bbolt.Tx) error {
		r.used = tx.Size()
		return nil
	})
	r.left = max(diskspace.Allocated(r.path)-r.used, 0)
	return r, err
}

// refillEvenly gives a part of the free space to the file with the smaller reserve, until both are
// whole or the disk is full. A write needs space in both files.
func refillEvenly(a, b *fileReserve) {
	const (
		minStep = 64 << 10
		maxLeft = preallocated + preallocated/8 // so that most calls allocate nothing
	)
	for min(a.left, b.left) < preallocated {
		if b.left < a.left {
			a, b = b, a
		}
		free, _ := diskspace.Free(a.path)
		left := min(a.left+max(free/4, minStep), maxLeft)
		if !diskspace.Preallocate(a.path, a.used+left) {
			return
		}
		a.left = left
	}
}
