package memory

import (
	"cmp"
	"slices"
)

// Usage is a snapshot of a ledger.
type Usage struct {
	Bytes   map[string]int64 // by the name of the use; every use is present
	Heap    int64            // the sum of Bytes without child processes
	Ratio   float64          // of Heap and the weighted child processes to the limit
	Rooms   []RoomUsage      // the largest first
	Refused uint64           // times that new work was refused
	Ended   uint64           // accounts whose work was ended
}

// RoomUsage is the memory that is charged to a room, including its child processes.
type RoomUsage struct {
	Name  string
	Bytes int64
}

// Usage returns the ledger's sums, with at most maxRooms rooms.
func (l *Ledger) Usage(maxRooms int) Usage {
	l.mu.Lock()
	u := Usage{Bytes: map[string]int64{}, Heap: l.heap.Load(), Refused: l.refused, Ended: l.ended}
	u.Ratio = float64(l.load()) / float64(l.limit.Load())
	var byUse [uses]int64
	for name, room := range l.rooms {
		var total int64
		for a := range room {
			for p := range a.withParts() {
				byUse[p.use] += p.Size()
				total += p.Size()
			}
		}
		if name != "" && total > 0 {
			u.Rooms = append(u.Rooms, RoomUsage{name, total})
		}
	}
	l.mu.Unlock()
	for use, size := range byUse {
		u.Bytes[Use(use).String()] = size
	}
	slices.SortFunc(u.Rooms, func(a, b RoomUsage) int { return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Name, b.Name)) })
	u.Rooms = u.Rooms[:min(len(u.Rooms), maxRooms)]
	return u
}
