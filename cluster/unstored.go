package cluster

import "sync"

// unstoredOwners holds the owners that a node has learned from the results of its writes while it cannot
// apply them. With these it can hand over its rooms and keep relaying their media.
type unstoredOwners struct {
	mu     sync.Mutex // guards byRoom
	byRoom map[string]unstoredOwner
}

type unstoredOwner struct {
	Owner
	index uint64 // of the write
}

// newerOwner returns the owner of a room if this node has learned of one after the given epoch.
func (n *Node) newerOwner(room string, epoch uint64) (Owner, bool) {
	u := &n.unstored
	u.mu.Lock()
	defer u.mu.Unlock()
	learned, ok := u.byRoom[room]
	if ok && learned.index <= n.machine.applied.Load() {
		delete(u.byRoom, room)
		return Owner{}, false
	}
	return learned.Owner, learned.Epoch > epoch
}

// learnOwner makes an owner visible, and announces it, before the write at index is applied.
func (n *Node) learnOwner(owner Owner, index uint64) {
	known, _ := n.Owner(owner.Room)
	u := &n.unstored
	u.mu.Lock()
	isNew := owner.Epoch > max(known.Epoch, u.byRoom[owner.Room].Epoch)
	if isNew {
		if u.byRoom == nil {
			u.byRoom = make(map[string]unstoredOwner)
		}
		u.byRoom[owner.Room] = unstoredOwner{owner, index}
	}
	u.mu.Unlock()
	if isNew {
		n.machine.notify([]Change{{Kind: OwnerChanged, Index: n.machine.applied.Load(), Owner: &owner}})
	}
}
