package events

import (
	"maps"
	"time"
)

// follower is a user with a stream of a room's events, listed as a participant or not. Like a
// participant, it has time to reconnect.
type follower struct {
	streams int
	leaveBy time.Time // applies while it has no stream
}

func (f follower) hasLeft(now time.Time) bool { return f.streams == 0 && !now.Before(f.leaveBy) }

// followers holds the followers of a log by ListenOptions.Owner. The log's mutex guards it.
type followers map[string]follower

// connect counts a new stream.
func (all followers) connect(owner string) {
	if owner != "" {
		all[owner] = follower{streams: all[owner].streams + 1}
	}
}

// disconnect reverses connect. Beyond the limit, a user is forgotten with its last stream.
func (all followers) disconnect(owner string, limit int) {
	streams := all[owner].streams - 1
	if streams > 0 || streams == 0 && len(all) <= limit {
		all[owner] = follower{streams, time.Now().Add(reconnectGrace)}
	} else {
		delete(all, owner)
	}
}

// expect gives the followers of a moved log time to reconnect.
func (all followers) expect(owners []string) {
	for _, owner := range owners {
		all[owner] = follower{all[owner].streams, time.Now().Add(moveGrace)}
	}
}

// sweep forgets the followers that have not reconnected in time.
func (all followers) sweep(now time.Time) {
	maps.DeleteFunc(all, func(_ string, f follower) bool { return f.hasLeft(now) })
}

// IsFollower reports whether a user has a stream of a room's events, or is expected to open it again.
func (h *Hub) IsFollower(room, owner string) bool {
	l, _ := h.lockLog(room, false, 0)
	if l == nil {
		return false
	}
	defer l.unlock()
	return !l.followers[owner].hasLeft(time.Now())
}
