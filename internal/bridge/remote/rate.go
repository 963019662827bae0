package remote

import "github.com/sluicemedia/sluice/sfu"

// ExpectedRate returns the bit/s that this node sends to destinations. Each counts as one viewer.
func (s *Service) ExpectedRate() (total int64) {
	for _, v := range s.allSupervisors() {
		for _, t := range v.list() {
			if t.record.id.Kind == Destination && t.status().State == live {
				total += s.cfg.Rooms.ExpectedRate(sfu.Playback{Room: t.record.id.Room, Publication: t.record.Publication})
			}
		}
	}
	return total
}
