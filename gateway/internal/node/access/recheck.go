package access

import (
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
)

// apply checks publishers again after a change of what they were admitted under.
func (s *Sessions) apply(c cluster.Change) {
	switch item, _ := c.Item(); {
	case c.Kind == cluster.RoomCreated, c.Kind == cluster.RoomUpdated:
		s.recheckRoom(c.Room.Name)
	case c.Kind == cluster.EntryPut && item.Kind == cluster.SourceItem:
		s.recheckRoom(item.Room)
	case c.Kind == cluster.Reloaded:
		s.recheckRoom(AllRooms)
	}
}

// recheckRoom calls recheck for the publishers of a room, or of AllRooms.
func (s *Sessions) recheckRoom(room string) {
	publishers := map[*Admission]func(diagnosis.Cause){}
	s.mu.Lock()
	for key, holders := range s.publications.holders {
		if key.room != room && room != AllRooms {
			continue
		}
		for a := range holders {
			publishers[a] = a.end
		}
	}
	s.mu.Unlock()
	for a, end := range publishers {
		s.recheck(a, end)
	}
}

// recheck ends a publisher that its room would no longer admit. After a change of e2ee, its media
// would be clear in an encrypted room, or the reverse.
func (s *Sessions) recheck(a *Admission, end func(diagnosis.Cause)) {
	switch room := lookupRoom(s.registry, a.publication.room); {
	case room.E2EE != a.e2ee:
		end(diagnosis.CauseRoomEnded)
	case s.checkName(a, room) != nil:
		end(diagnosis.CauseBusy)
	}
}

// missedEnd reports whether the room's sessions were ended between an offer's admission and the
// start of its session: with the call, or with the room for which its room token was issued.
func (s *Sessions) missedEnd(a *Admission) bool {
	name := a.publication.room
	replaced := a.bearer.Joined && a.generation != unregistered && a.generation != generation(lookupRoom(s.registry, name))
	return replaced || !CallEnded(s.registry, name).Equal(a.callEnded)
}
