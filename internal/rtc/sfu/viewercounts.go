package sfu

// viewerCounts counts a room's subscriptions by the publication name that they
// requested, with "" for the program. It is guarded by the room's lock.
type viewerCounts map[string]int

func (a viewerCounts) add(s *Subscription) { a[s.name]++ }

func (a viewerCounts) remove(s *Subscription) {
	a[s.name]--
	if a[s.name] == 0 {
		delete(a, s.name)
	}
}

func (a viewerCounts) total() (sum int) {
	for _, n := range a {
		sum += n
	}
	return sum
}

// addViewer counts a subscription of this node. The room's lock must be held.
func (r *room) addViewer(s *Subscription) {
	r.localViewers.add(s)
	if !s.cfg.Preview {
		return
	}
	if r.previews == nil {
		r.previews = viewerCounts{}
	}
	r.previews.add(s)
}

// removeViewer reverses addViewer.
func (r *room) removeViewer(s *Subscription) {
	r.localViewers.remove(s)
	if s.cfg.Preview {
		r.previews.remove(s)
	}
}

// viewers returns the number of viewers of a publication, without previews. For "" it returns
// the number waiting for a program. The room's lock must be held.
func (r *room) viewers(publication string) int {
	n := r.subscriberCount(publication) - r.previews[publication]
	if publication != "" && publication == r.program {
		n += r.subscriberCount("") - r.previews[""]
	}
	return n
}

// subscriberCount returns the number of subscriptions to name on this node and on the
// nodes that follow the room.
func (r *room) subscriberCount(name string) int {
	n := r.localViewers[name]
	for _, a := range r.remoteViewers {
		n += a[name]
	}
	return n
}

// recount recomputes the viewer counts of a remote node. A node has several followers
// if it both sends and receives the room, or if it has reconnected. Each of them holds
// the same counts or none, so recount takes the maximum. The room's lock must be held.
func (r *room) recount(node string) {
	all := make(viewerCounts)
	for f := range r.followers {
		if f.node == node {
			for name, n := range f.viewers {
				all[name] = max(all[name], n)
			}
		}
	}
	if len(all) > 0 {
		r.remoteViewers[node] = all
	} else {
		delete(r.remoteViewers, node)
	}
}

// Viewers returns the number of viewers of the subscription's publication, including
// this one and, for the program, those of HLS. It returns 0 after the subscription has ended.
func (s *Subscription) Viewers() int {
	s.room.mu.Lock()
	defer s.room.mu.Unlock()
	if s.ended {
		return 0
	}
	n := s.room.viewers(s.target())
	if s.target() == s.room.program {
		n += s.room.hlsViewers
	}
	return n
}

// SetHLSViewers sets how many watch a room's program by HLS. They appear in counts, but not in
// limits or demand. It does nothing if the room does not exist.
func (rs *Rooms) SetHLSViewers(roomName string, n int) {
	if r, err := rs.lockRoom(roomName); err == nil {
		r.hlsViewers = n
		r.mu.Unlock()
	}
}
