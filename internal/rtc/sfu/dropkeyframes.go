package sfu

// DropKeyframes empties the keyframe caches of a room, so that whoever starts to watch
// afterwards receives no earlier video, and waits for the next keyframe. Current viewers
// are not affected. It does nothing if the room does not exist.
func (rs *Rooms) DropKeyframes(roomName string) {
	r, err := rs.lockRoom(roomName)
	if err != nil {
		return
	}
	defer r.unlockAndNotifyAsync()
	for _, p := range r.publications {
		for c := range p.claims {
			for _, t := range *c.running.Load() {
				t.mu.Lock()
				t.cache.reset()
				t.mu.Unlock()
			}
		}
	}
}
