package sfu

// lostStart handles a viewer that cannot decode its video. It is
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

// replay sends the keyframe cache to a viewer again. If the publisher is known to answer
// the viewer's request with a new keyframe, that happens only when the answer is late.
func (t *Track) replay(at *slot) {
	t.mu.Lock()
	defer t.mu.Unlock()
	v := &t.targets[at.index]
	v.switched, v.backlogRefused = false, false
	v.backlogDeferred, _ = t.recv.responsiveness()
	if v.backlogDeferred {
		return
	}
	if backlog := t.backlogFor(v); backlog != nil {
		v.out.Bind(t, v.format, backlog)
	}
}
