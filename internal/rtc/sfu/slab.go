package sfu

import (
	"github.com/sluicemedia/sluice/internal/media/packet"
)

const (
	// Slab sizes in bytes, enough for about fifteen video packets or a few dozen audio
	// packets. A track releases packets in arrival order, so only its oldest and newest
	// slabs hold unused memory.
	videoSlab = 16 << 10
	audioSlab = 4 << 10
	// slabPackets is the slab size for packet metadata, in elements.
	slabPackets = 32
)

// slab allocates a track's packets in bulk, which reduces allocations and the number of
// objects that the garbage collector scans. Memory is never reused. Only the read
// goroutine uses it.
type slab struct {
	size       int
	payload    []byte
	packets    []packet.Packet
	extensions []packet.HeaderExtension
	blocks     []packet.Block
}

// bytes returns an empty slice with capacity n.
func (s *slab) bytes(n int) []byte {
	if n > s.size/4 {
		return make([]byte, 0, n) // rare, and would waste too much of a slab
	}
	if n > len(s.payload) {
		s.payload = make([]byte, s.size)
	}
	b := s.payload[:0:n]
	s.payload = s.payload[n:]
	return b
}

func (s *slab) packet() *packet.Packet {
	if len(s.packets) == 0 {
		s.packets = make([]packet.Packet, slabPackets)
		s.extensions = nil // its values would keep earlier payloads alive, for long if extensions are rare
	}
	p := &s.packets[0]
	s.packets = s.packets[1:]
	return p
}

// elements returns a copy of header extensions.
func (s *slab) elements(from []packet.HeaderExtension) []packet.HeaderExtension {
	n := len(from)
	if n > len(s.extensions) {
		s.extensions = make([]packet.HeaderExtension, slabPackets)
	}
	e := s.extensions[:n:n]
	s.extensions = s.extensions[n:]
	copy(e, from)
	return e
}
