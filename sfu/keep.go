package sfu

import "time"

// Put creates or updates a room and makes it explicit, so that it exists until Delete.
// It does not enforce Config.MaxRooms; that is up to the caller. It returns ErrName for
// an invalid name and ErrClosed after Close.
func (rs *Rooms) Put(name string, s Settings) error {
	if !validName(name) {
		return ErrName
	}
	r, err := rs.lockOrForceRoom(name)
	if err != nil {
		return err
	}
	defer r.unlockAndNotify()
	r.explicit = true
	r.applySettings(s, time.Now())
	return nil
}

// lockOrForceRoom is like lockOrCreateRoom but ignores Config.MaxRooms.
func (rs *Rooms) lockOrForceRoom(name string) (*room, error) {
	for {
		rs.mu.Lock()
		r, ok := rs.rooms[name]
		if !ok {
			if rs.closed {
				rs.mu.Unlock()
				return nil, ErrClosed
			}
			r = newRoom(rs, name)
			rs.addLocked(r)
		}
		rs.mu.Unlock()
		r.mu.Lock()
		if !r.removed {
			return r, nil
		}
		r.mu.Unlock()
	}
}

// Len returns the number of rooms.
func (rs *Rooms) Len() int {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	return len(rs.rooms)
}
