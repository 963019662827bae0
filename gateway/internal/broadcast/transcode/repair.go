package transcode

import "slices"

// Repair lets a publication with B-frames have the rung of its own size until release is
// called, even if its room lacks transcode auto.
func (s *Service) Repair(room, publication string) (release func()) {
	s.mu.Lock()
	s.repairs[room] = append(s.repairs[room], publication)
	s.mu.Unlock()
	s.changed.Add(room)
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		i := slices.Index(s.repairs[room], publication)
		s.repairs[room] = slices.Delete(s.repairs[room], i, i+1)
		if len(s.repairs[room]) == 0 {
			delete(s.repairs, room)
		}
	}
}

// covers reports whether a publication may get rungs or, for "", whether any in the room may.
func (s *Service) covers(room, publication string) bool {
	s.mu.Lock()
	repaired := slices.ContainsFunc(s.repairs[room], func(name string) bool { return publication == "" || name == publication })
	s.mu.Unlock()
	return repaired || s.cfg.Enabled(room)
}

// ladderOf returns the steps below the source's size, of which a repair alone has none.
func (s *Service) ladderOf(room string) Ladder {
	if !s.cfg.Enabled(room) {
		return nil
	}
	return s.cfg.Ladder
}
