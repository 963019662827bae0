package sfu

import (
	"maps"
	"slices"
)

// occupiedRooms returns the rooms that have a publication or a subscription. Periodic work visits
// only these, because a node also has every room that was created elsewhere in its cluster.
func (rs *Rooms) occupiedRooms() []*room {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	return slices.Collect(maps.Keys(rs.occupied))
}

// updateOccupied keeps Rooms.occupied current. The room's lock must be held.
func (r *room) updateOccupied() {
	occupied := !r.removed && (len(r.publications) > 0 || r.subscriptions.len() > 0)
	if occupied == r.occupied {
		return
	}
	r.rooms.mu.Lock()
	defer r.rooms.mu.Unlock()
	r.occupied = occupied
	if occupied {
		r.rooms.occupied[r] = struct{}{}
	} else {
		delete(r.rooms.occupied, r)
	}
}
