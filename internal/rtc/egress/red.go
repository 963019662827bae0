package egress

import (
	"cmp"
	"encoding/binary"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

const (
	// The size and field limits of a redundant block header (RFC 2198 section 3).
	blockHeader  = 4
	maxBlockAge  = 1<<14 - 1
	maxBlockSize = 1<<10 - 1
	// maxRED is the maximum payload size with redundant blocks. With its headers, the
	// packet stays within the 1232 bytes that every path carries.
	maxRED = 1150
)

// redundant returns those of the blocks, newest first, that can be sent with p.
// Without blocks, p is sent as plain Opus. Packets from before the binding's first are
// excluded, because for the viewer that time belongs to another source. The result is
// deterministic, so a retransmission is identical.
func (b *binding) redundant(p *packet.Packet, blocks []packet.Block) []packet.Block {
	if b.format.REDPayloadType == 0 {
		return nil
	}
	for i, block := range blocks {
		if p.Seq-uint64(i) <= b.first || block.Age == 0 || block.Age > maxBlockAge ||
			len(block.Payload) > maxBlockSize || addedSize(blocks[:i+1])+len(p.Payload) > maxRED {
			return blocks[:i]
		}
	}
	return blocks
}

// addedSize returns the bytes that blocks add to a packet.
func addedSize(blocks []packet.Block) (size int) {
	for _, b := range blocks {
		size += blockHeader + len(b.Payload)
	}
	return size + min(size, 1) // the header of the primary
}

// earlierAudio holds the last packets that a viewer was sent. It repeats only those, so no
// muted audio can reach it.
type earlierAudio struct {
	from    *binding
	packets [maxDepth]*packet.Packet // the newest first
	blocks  [maxDepth]packet.Block   // reused by blocksFor
}

// blocksFor returns the blocks for the first transmission of p. onDemand reports that the viewer's
// loss calls for more than the publisher has repeated. Viewer.mu must be held.
func (s *Stream) blocksFor(p *packet.Packet, now time.Time) (blocks []packet.Block, onDemand bool) {
	v, b := s.viewer, s.current
	blocks = b.redundant(p, p.Redundant)
	if v.audioDepth() == 0 || v.redundancy.earlier.from != b {
		return blocks, false
	}
	e := &v.redundancy.earlier
	own := e.blocks[:0]
	for i, q := range e.packets[:v.audioDepth()] {
		if q == nil || q.Seq != p.Seq-1-uint64(i) {
			break
		}
		own = append(own, packet.Block{Age: p.Timestamp - q.Timestamp, Payload: q.Payload})
	}
	own = b.redundant(p, own)
	if len(own) > len(blocks) && v.spare.spend(addedSize(own)-addedSize(blocks), redundancyReserve, v.age(now)) {
		return own, true
	}
	return blocks, false
}

// transmitRED is like transmit for a packet with redundant blocks, which it writes
// oldest first.
func (s *Stream) transmitRED(out *batch, h *header, f packet.Format, blocks []packet.Block, primary []byte, index uint64) (size int) {
	h.payloadType = f.REDPayloadType
	buf := out.reserve()
	n := h.put(buf)
	red := buf[n:n]
	for _, b := range slices.Backward(blocks) {
		red = binary.BigEndian.AppendUint32(red, uint32(0x80|f.PayloadType)<<24|b.Age<<10|uint32(len(b.Payload)))
	}
	red = append(red, f.PayloadType)
	for _, b := range slices.Backward(blocks) {
		red = append(red, b.Payload...)
	}
	size = s.viewer.rtpOut.Encrypt(buf, n, append(red, primary...), h.ssrc, index)
	out.add(s.viewer.to, size)
	return size
}

// sentAudio counts the blocks of a first transmission, and keeps the packet if it is to be
// repeated. The publisher's own blocks count as media. Viewer.mu must be held.
func (s *Stream) sentAudio(out *batch, p *packet.Packet, blocks []packet.Block, onDemand bool) {
	v, b := s.viewer, s.current
	added := addedSize(blocks)
	s.octets += uint32(added)
	if onDemand {
		media := addedSize(b.redundant(p, p.Redundant))
		v.countRedundant(out, added-media)
		added = media
	}
	v.stats.Bytes += uint64(added)
	out.bytes += uint64(added)
	size := uint16(len(p.Payload) + added)
	s.meanSize = (3*cmp.Or(s.meanSize, size) + size) / 4

	if v.audioDepth() == 0 {
		return
	}
	e := &v.redundancy.earlier
	if e.from != b {
		*e = earlierAudio{from: b}
	}
	if i := slices.IndexFunc(e.packets[:], func(q *packet.Packet) bool { return q == nil || q.Seq < p.Seq }); i >= 0 {
		copy(e.packets[i+1:], e.packets[i:])
		e.packets[i] = p
	}
}

// audioRate returns the rate in bit/s of the viewer's audio on the wire, with depth more blocks.
// Viewer.mu must be held.
func (v *Viewer) audioRate(depth int) float64 {
	const packetsPerSecond = 50
	s := v.Stream("audio")
	if s == nil || s.current == nil {
		return 0
	}
	size := int(s.meanSize)
	return float64(8 * packetsPerSecond * (packetOverhead + size + depth*(blockHeader+size)))
}
