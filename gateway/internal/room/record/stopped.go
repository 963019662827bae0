package record

import (
	"maps"
	"slices"
	"sync"
)

// StoppedRooms has the rooms whose automatic recording a client has stopped. The next publisher starts
// another, but one that is resumed after a restart does not. It is safe for concurrent use.
type StoppedRooms struct {
	mu         sync.Mutex      // guards isRestored
	isRestored map[string]bool // has a key for each room
}

// List returns the rooms, for Restore in a later process.
func (s *StoppedRooms) List() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.isRestored))
}

// Restore keeps a room from being recorded automatically until it gets a new publisher.
func (s *StoppedRooms) Restore(room string) { s.add(room, true) }

func (s *StoppedRooms) add(room string, isRestored bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isRestored == nil {
		s.isRestored = map[string]bool{}
	}
	s.isRestored[room] = isRestored
}

func (s *StoppedRooms) remove(room string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.isRestored, room)
}

func (s *StoppedRooms) hasRestored(room string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.isRestored[room]
}
