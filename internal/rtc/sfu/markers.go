package sfu

import (
	"github.com/sluicemedia/sluice/internal/media/bitstream"
	"github.com/sluicemedia/sluice/internal/media/packet"
)

// minWrongMarkers is how many show a habit. A rare one does less harm than the delay of the repair.
const minWrongMarkers = 8

// markerCheck detects H264 and H265 that has a marker after every slice, or none. Receivers end a
// frame at each marker, so the joiner then sets them by the timestamps. That delays each frame until
// the next one begins.
type markerCheck struct {
	// The newest packet, as it was sent.
	seq       uint64
	timestamp uint32
	marker    bool

	wrong recurrence
}

// observe reads a packet, and reports whether the track's markers need repair. c may be nil.
func (m *markerCheck) observe(p *packet.Packet, c *bitstream.Content) bool {
	isNext := p.Seq == m.seq+1
	if len(p.Payload) == 0 && isNext {
		m.seq = p.Seq
	}
	if len(p.Payload) > 0 && p.Seq > m.seq {
		endedEarly := m.marker && p.Timestamp == m.timestamp && c != nil && c.Continues
		neverEnded := !m.marker && p.Timestamp != m.timestamp
		if isNext && (endedEarly || neverEnded) {
			m.wrong.record(p.Arrived)
		}
		m.seq = p.Seq
		m.timestamp = p.Timestamp
		m.marker = p.Marker
	}
	return m.wrong.count.Load() >= minWrongMarkers && m.wrong.active(p.Arrived)
}
