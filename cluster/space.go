package cluster

import (
	"errors"
	"fmt"

	"github.com/sluicemedia/sluice/internal/diskspace"
)

// preallocated is the disk space that the log and the state each hold beyond their size, so
// that moderators can lock and revoke after another program has filled the disk.
const preallocated = 4 << 20

// checkSpaceForRoom returns an error if the disk is full and the log or the state has used
// half of its preallocated space. The rest is left to changes of existing rooms. A locked
// room may take half of that too, because locking an implicit room creates one.
func (n *Node) checkSpaceForRoom(room Room) error {
	if !n.addPending() { // keeps the files open
		return nil // the write fails later
	}
	defer n.pending.Done()
	log := n.store.db.Path()
	if free, known := diskspace.Free(log); !known || free >= preallocated/4 {
		return nil
	}
	state := n.machine.acquire()
	left := min(diskspace.Preallocate(log, preallocated), diskspace.Preallocate(state.db.Path(), preallocated))
	err := n.machine.release(state)
	if left < preallocated/4 || left < preallocated/2 && !room.Locked {
		err = errors.Join(fmt.Errorf("%w: the disk has no space for new rooms", ErrNoLeader), err)
	}
	return err
}
