package egress

import "time"

// The playout-delay extension holds two limits of 12 bits each.
const (
	playoutUnit     = 10 * time.Millisecond
	maxPlayoutUnits = 1<<12 - 1
)

// SetPlayoutDelay asks the receiver to buffer each frame for a time between least and most,
// which are rounded down to 10 ms and limited to 40.95 s. It replaces the source's
// playout-delay extension.
//
// It does nothing if that extension was not negotiated. Only the first call counts, and only
// before the first packet: without RTX, a retransmission must repeat the original header.
func (s *Stream) SetPlayoutDelay(least, most time.Duration) {
	s.viewer.mu.Lock()
	defer s.viewer.mu.Unlock()
	id := uint32(s.ids[ExtensionPlayoutDelay])
	if id == 0 || s.sent {
		return
	}
	units := func(d time.Duration) uint32 { return uint32(min(max(0, d/playoutUnit), maxPlayoutUnits)) }
	s.playoutDelay = (id<<4|2)<<24 | units(least)<<12 | units(max(least, most))
	s.ids[ExtensionPlayoutDelay] = 0 // stops forwarding
}
