package sfu

// While a room has a selected program, its other publications are backstage. A viewer with
// SubscriptionConfig.OffAir gets none of them.

// isRestricted reports whether the viewer may play a publication only while it is on air.
// The room's lock must be held.
func (s *Subscription) isRestricted(name string) bool {
	settings := &s.room.settings
	return s.cfg.OffAir != nil && settings.Program != "" && name != "" && name != settings.Mix
}

// mayPlay reports whether the viewer may have a session on a publication. The result does not
// depend on whether a backstage publication exists. The room's lock must be held.
func (s *Subscription) mayPlay(name string) bool {
	r := s.room
	return !s.isRestricted(name) || name == r.settings.Program || name == r.settings.ProgramAudio || name == r.program
}

// isWithheld reports whether one kind of the viewer's publication is off air, such as the camera
// of a commentator. The room's lock must be held.
func (s *Subscription) isWithheld(k kind) bool {
	r := s.room
	isSelected := s.name == r.settings.Program // it stays public while the backup stands in for it
	switch {
	case !s.isRestricted(s.name):
		return false
	case k == video:
		return s.name != r.program && !isSelected
	case isSelected && r.programAudio == r.program:
		return false
	}
	return s.name != r.programAudio
}

// IsOffAir reports whether the room has a selected program, and neither that nor the backup is live.
func (in RoomInfo) IsOffAir() bool { return in.Settings.Program != "" && in.Program == "" }
