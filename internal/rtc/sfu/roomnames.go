package sfu

import (
	"iter"
	"slices"
)

// Names yields the names of the rooms that sort after the given one, in order.
// No lock is held while the caller runs, so rooms may be added and removed meanwhile.
func (rs *Rooms) Names(after string) iter.Seq[string] {
	return func(yield func(string) bool) {
		var batch [64]string
		for last := after; ; last = batch[len(batch)-1] {
			rs.mu.Lock()
			i, _ := slices.BinarySearch(rs.names, last+"\x00")
			count := copy(batch[:], rs.names[i:])
			rs.mu.Unlock()
			for _, name := range batch[:count] {
				if !yield(name) {
					return
				}
			}
			if count < len(batch) {
				return
			}
		}
	}
}

func (rs *Rooms) addLocked(r *room) {
	rs.rooms[r.name] = r
	i, _ := slices.BinarySearch(rs.names, r.name)
	rs.names = slices.Insert(rs.names, i, r.name)
}

func (rs *Rooms) deleteLocked(name string) {
	delete(rs.rooms, name)
	if i, ok := slices.BinarySearch(rs.names, name); ok {
		rs.names = slices.Delete(rs.names, i, i+1)
	}
}
