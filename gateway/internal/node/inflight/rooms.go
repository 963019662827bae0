package inflight

import (
	"strings"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/base/name"
)

const (
	// unknown stands for all rooms that do not exist, so that a caller cannot split a flood into
	// small accounts by inventing names. It is not a valid name.
	unknown = "?"
	// knownTime is how long a room is assumed to go on existing, which spares most requests a lookup.
	knownTime = time.Second
)

// rooms maps the room names of requests to those of accounts.
type rooms struct {
	exists func(room string) bool // nil if all do

	mu    sync.Mutex // guards the fields below
	known map[string]bool
	since time.Time // when known was emptied
}

// SetRoomCheck makes all rooms for which exists returns false count as one. It must be called
// before the first Hold with a room.
func (b *Budget) SetRoomCheck(exists func(room string) bool) { b.rooms.exists = exists }

func (r *rooms) accountOf(room string) string {
	if room == "" {
		return ""
	}
	if !name.Valid(room) {
		return unknown
	}
	room = strings.Clone(room) // an account may outlast the request, so it must not point into its URL
	if r.exists == nil || r.isKnown(room) {
		return room
	}
	if !r.exists(room) {
		return unknown
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.known[room] = true
	return room
}

func (r *rooms) isKnown(room string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.since) >= knownTime {
		r.known, r.since = map[string]bool{}, time.Now()
	}
	return r.known[room]
}
