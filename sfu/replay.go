package sfu

// lostStart handles a viewer that discarded its first video packets. It is
// called from the media socket's read loop, which must not wait for the locks.
func (s *Subscription) lostStart() {
	r := s.room
	r.rooms.spawn(func() {
		r.mu.Lock()
		defer r.unlockAndNotify()
		if v := &s.sinks[video]; v.bound {
			v.track.replay(v.slot)
		}
	})
}

// replay sends the keyframe cache to a viewer again, unless the publisher is
// known to answer the viewer's request with a new keyframe.
func (t *Track) replay(at *slot) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if fast, _ := t.recv.responsiveness(); fast {
		return
	}
	if backlog := t.cache.share(); backlog != nil {
		v := &t.targets[at.index]
		v.backlogDeferred = false
		v.out.Bind(t, v.format, backlog)
	}
}
