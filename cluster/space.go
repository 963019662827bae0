package cluster

import (
	"errors"
	"fmt"

	"github.com/sluicemedia/sluice/internal/base/diskspace"
)

// preallocated is the disk space that the log and the state each hold beyond their size, so
// that moderators can lock and revoke after another program has filled the disk.
const preallocated = 4 << 20

// checkSpaceForRoom is checkSpace for a new room. A locked one may use more, because locking a
// room that was never created creates it.
func (n *Node) checkSpaceForRoom(room Room) error {
	if room.Locked {
		return n.checkSpace("rooms", preallocated/4)
	}
	return n.checkSpace("rooms", preallocated/2)
}

// checkSpaceForEntry is checkSpace for a new call or invite. The other tables serve moderators
// or the nodes themselves, and a call that exists must be able to end.
func (n *Node) checkSpaceForEntry(e Entry) error {
	if e.Revision == 0 && (e.Table == "calls" || e.Table == "invite") {
		return n.checkSpace("calls and invites", preallocated/2)
	}
	return nil
}

// checkSpace returns an error if the disk is full and the log or the state has less than keep
// bytes of its preallocated space. Those are left to changes of what exists.
func (n *Node) checkSpace(what string, keep int64) error {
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
	if left < keep {
		err = errors.Join(fmt.Errorf("%w: the disk has no space for new %s", ErrNoLeader, what), err)
	}
	return err
}
