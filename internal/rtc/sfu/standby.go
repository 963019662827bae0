package sfu

import (
	"math"
	"slices"
	"time"
)

// inStandby is the value of Claim.silenceAllowed during a standby.
const inStandby = math.MaxInt64

// SetStandby puts the named publications of a room on standby, and ends that of the
// others. The publisher of such a publication has been asked to pause until its media is
// needed again. Its silence is not diagnosed, and does not let another publisher or the
// backup take over. Media that still arrives is forwarded. A new publisher is not on standby.
func (rs *Rooms) SetStandby(roomName string, publications []string) {
	r, err := rs.lockRoom(roomName)
	if err != nil {
		return // the claims ended with their room
	}
	defer r.unlockAndNotifyAsync()
	for name, p := range r.publications {
		if p.current != nil {
			p.current.setStandby(slices.Contains(publications, name))
		}
	}
}

// setStandby begins or ends a standby. The room's lock must be held.
func (c *Claim) setStandby(standby bool) {
	if standby == c.isOnStandby() {
		return
	}
	until := int64(inStandby)
	if !standby {
		until = c.room.rooms.sinceEpoch(time.Now().Add(silenceTimeout))
	}
	c.silenceAllowed.Store(until)
	// Viewers and recordings must not start with the frames from before the pause.
	for _, t := range *c.running.Load() {
		t.mu.Lock()
		t.cache.reset()
		t.mu.Unlock()
	}
}

func (c *Claim) isOnStandby() bool { return c.silenceAllowed.Load() == inStandby }

// isSilenceAllowed reports whether the claim is on standby, or has had too little time to
// resume since.
func (c *Claim) isSilenceAllowed(now time.Time) bool {
	until := c.silenceAllowed.Load()
	return until != 0 && c.room.rooms.sinceEpoch(now) < until
}

// lastActiveTime is like lastMediaTime, but a standby counts as media.
func (c *Claim) lastActiveTime(now time.Time) time.Time {
	if c.isSilenceAllowed(now) {
		return now
	}
	return c.lastMediaTime()
}
