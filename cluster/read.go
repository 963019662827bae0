package cluster

import (
	"slices"
	"time"

	"go.etcd.io/bbolt"
)

// Reads use the state that this node has applied, and never block.

// Room returns the named room and reports whether it exists.
func (n *Node) Room(name string) (room Room, ok bool) {
	n.read(func(tx *bbolt.Tx) { room, ok = get[Room](tx.Bucket(roomBucket), name) })
	return room, ok
}

// Rooms returns up to limit rooms whose names sort after the given one, in name order.
// A limit of 0 means all.
func (n *Node) Rooms(after string, limit int) (list []Room) {
	n.read(func(tx *bbolt.Tx) { list = scan[Room](tx.Bucket(roomBucket), "", after, limit, nil) })
	return list
}

// Revocation returns the revocation with the given ID.
func (n *Node) Revocation(id string) (r Revocation, ok bool) {
	n.read(func(tx *bbolt.Tx) { r, ok = get[Revocation](tx.Bucket(revocationBucket), id) })
	return r, ok
}

// RevocationsAfter returns up to limit revocations whose IDs sort after the given
// one, in string order of their IDs. A limit of 0 means all.
func (n *Node) RevocationsAfter(after string, limit int) (list []Revocation) {
	n.read(func(tx *bbolt.Tx) { list = scan[Revocation](tx.Bucket(revocationBucket), "", after, limit, nil) })
	return list
}

// Revocations decodes and returns all revocations. Use Config.OnChange to keep a
// copy up to date.
func (n *Node) Revocations() []Revocation { return n.RevocationsAfter("", 0) }

// Keys returns the unexpired keys for a use, oldest first.
func (n *Node) Keys(use string) []Key {
	now := time.Now()
	var list []Key
	for _, k := range *n.machine.keys.Load() {
		if k.Use == use && (k.Expires.IsZero() || now.Before(k.Expires)) {
			list = append(list, k)
		}
	}
	slices.SortStableFunc(list, func(a, b Key) int { return a.Created.Compare(b.Created) })
	return list
}

// Members returns all members, sorted by name.
func (n *Node) Members() []Member {
	return n.heartbeatTracker.restoreRegions(slices.Clone(*n.machine.members.Load()))
}

// Member returns the member with the given name, and reports whether there is one.
func (n *Node) Member(node string) (Member, bool) {
	m, ok := n.machine.member(node)
	return n.heartbeatTracker.restoreRegions([]Member{m})[0], ok
}

// Self returns this node's member record. Its incarnation is 0 before the node has
// joined, and changes if the node is marked dead and rejoins.
func (n *Node) Self() Member {
	if m := n.self.Load(); m != nil {
		return *m
	}
	return n.asMember()
}

// Owner returns the owner of a room. It returns false if the room has no owner, or if
// the owner is dead, removed or restarted.
func (n *Node) Owner(room string) (owner Owner, ok bool) {
	n.read(func(tx *bbolt.Tx) {
		if owner, ok = get[Owner](tx.Bucket(ownerBucket), room); ok {
			ok = (&txn{tx: tx}).isValidOwner(owner)
		}
	})
	if newer, isNewer := n.newerOwner(room, owner.Epoch); isNewer {
		return newer, true
	}
	return owner, ok
}

func (n *Node) read(fn func(*bbolt.Tx)) {
	err := n.machine.view(func(tx *bbolt.Tx) error {
		fn(tx)
		return nil
	})
	if err != nil {
		n.log.Error("registry could not be read", "err", err)
	}
}
