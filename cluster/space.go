package cluster

import (
	"encoding/json"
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

// checkSpaceForUpdate is checkSpace for a room's new settings. Locking a room may use all of the
// space, unless the settings, which are written whole, are large.
func (n *Node) checkSpaceForUpdate(room Room) error {
	if current, _ := n.Room(room.Name); room.Locked && !current.Locked {
		const maxSmall = 2 << 10 // bytes
		if text, err := json.Marshal(room); err == nil && len(text) <= maxSmall {
			return nil
		}
	}
	return n.checkSpaceForSettings()
}

// checkSpaceForSettings is checkSpace for a change of a room or an item, which a caller can repeat
// without limit.
func (n *Node) checkSpaceForSettings() error { return n.checkSpace("settings", sharedSpace) }

// checkSpaceForItem is checkSpace for a stream key, source or destination.
func (n *Node) checkSpaceForItem(item Item) error {
	if _, replaces := n.Item(item.Kind, item.Room, item.Name); replaces {
		return n.checkSpaceForSettings()
	}
	return n.checkSpace("keys, sources and destinations", preallocated/2)
}

// checkSpaceForEntry is checkSpace for a new call, invite or link. The other tables serve moderators
// or the nodes themselves, and a call that exists must be able to end.
func (n *Node) checkSpaceForEntry(e Entry) error {
	if e.Revision == 0 && (e.Table == "calls" || e.Table == "invite" || e.Table == linkTable) {
		return n.checkSpace("calls, invites and links", preallocated/2)
	}
	return nil
}

// checkSpace returns an error if the disk is full and the log or the state has less than keep
// bytes of its preallocated space. Those are left to more urgent writes.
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
