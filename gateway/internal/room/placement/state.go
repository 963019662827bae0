package placement

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/cluster"
)

const (
	// anyEpoch marks a transfer that the registry has not confirmed yet.
	anyEpoch = 0
	// transferTimeout is how long an unconfirmed transfer is assumed to be in progress.
	transferTimeout = time.Minute
)

// ownedRooms is what a node knows about its rooms beyond the registry. It is safe for
// concurrent use.
type ownedRooms struct {
	mu        sync.Mutex // guards the fields below
	rooms     map[string]cluster.Owner
	transfers map[string]transfer
	idleSince map[string]time.Time
}

// transfer records that this node gave a room away, so that its owner pulls the local
// publishers.
type transfer struct {
	epoch uint64 // of the new owner
	at    time.Time
}

func newOwnedRooms() *ownedRooms {
	return &ownedRooms{rooms: map[string]cluster.Owner{}, transfers: map[string]transfer{}, idleSince: map[string]time.Time{}}
}

// update adds a room or, if it is not local, removes it.
func (o *ownedRooms) update(owner cluster.Owner, local bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if local {
		o.rooms[owner.Room] = owner
	} else {
		delete(o.rooms, owner.Room)
	}
}

// replace sets all of the node's rooms.
func (o *ownedRooms) replace(all []cluster.Owner) {
	o.mu.Lock()
	defer o.mu.Unlock()
	clear(o.rooms)
	for _, owner := range all {
		o.rooms[owner.Room] = owner
	}
}

// list returns the rooms, sorted by name.
func (o *ownedRooms) list() []cluster.Owner {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.SortedFunc(maps.Values(o.rooms), func(a, b cluster.Owner) int { return strings.Compare(a.Room, b.Room) })
}

func (o *ownedRooms) markTransferred(room string, epoch uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.transfers[room] = transfer{epoch, time.Now()}
}

// transferred reports whether the room was given away on purpose, and whether to its
// current owner.
func (o *ownedRooms) transferred(current cluster.Owner) (transferred, toCurrent bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	t, transferred := o.transfers[current.Room]
	return transferred, transferred && (t.epoch == anyEpoch || t.epoch == current.Epoch)
}

// transferredRooms returns the names of the rooms that were given away, in no order.
func (o *ownedRooms) transferredRooms() []string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Collect(maps.Keys(o.transfers))
}

// confirm records that the registry shows this node as the owner. A transfer in
// progress stays marked, because that state may predate it.
func (o *ownedRooms) confirm(room string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if t := o.transfers[room]; t.epoch != anyEpoch || time.Since(t.at) > transferTimeout {
		delete(o.transfers, room)
	}
	delete(o.idleSince, room)
}

// forget drops a room's transfer and idle time.
func (o *ownedRooms) forget(room string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.transfers, room)
	delete(o.idleSince, room)
}

// observe records whether a room is active, and returns how long it has been idle.
func (o *ownedRooms) observe(room string, active bool, now time.Time) time.Duration {
	o.mu.Lock()
	defer o.mu.Unlock()
	since, idle := o.idleSince[room]
	switch {
	case active:
		delete(o.idleSince, room)
	case !idle:
		o.idleSince[room] = now
	default:
		return now.Sub(since)
	}
	return 0
}
