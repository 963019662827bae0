package sfu

import (
	"cmp"
	"slices"

	"github.com/sluicemedia/sluice/internal/media/bitstream"
	"github.com/sluicemedia/sluice/internal/media/packet"
)

// maxHeaders limits the packets that a headerBuffer holds.
const maxHeaders = 32

// headerBuffer holds the packets without picture data that precede a frame, until the
// picture data arrives. Only that data shows whether they start a keyframe and which
// timestamp they need, and a packet is immutable once forwarded. No decoder could use
// them sooner.
type headerBuffer struct {
	held []heldPacket // by sequence number
	// The timestamp of the newest frame, and whether its marker has been seen.
	timestamp      uint32
	started, ended bool
}

type heldPacket struct {
	*packet.Packet
	sps, recovery bool
}

// find returns the number of held packets before seq, and whether seq itself is held.
func (h *headerBuffer) find(seq uint64) (before int, held bool) {
	if len(h.held) == 0 {
		return 0, false
	}
	return slices.BinarySearchFunc(h.held, seq, func(e heldPacket, seq uint64) int { return cmp.Compare(e.Seq, seq) })
}

func (h *headerBuffer) has(seq uint64) bool {
	_, held := h.find(seq)
	return held
}

// hasPredecessor reports whether the packet before p has arrived.
func (t *Track) hasPredecessor(p *packet.Packet) bool {
	return p.Seq == t.newest+1 || t.ring.packet(p.Seq-1) != nil || t.isHeld(p.Seq-1)
}

// hold buffers p and returns true if p must wait for its frame's picture data. It fixes
// the marker and timestamp of other packets without picture data, because receivers end
// a frame at every marker and stall at a packet that belongs to no frame.
func (t *Track) hold(p *packet.Packet, c *bitstream.Content) bool {
	h := &t.headers
	if p.Seq <= t.newest {
		if c.Part != bitstream.Picture {
			t.repairLate(p)
		}
		return false
	}
	before, _ := h.find(p.Seq)
	trailing := h.started && p.Timestamp == h.timestamp
	switch {
	case c.Part == bitstream.Picture, len(h.held) == maxHeaders:
	case before == 0 && len(p.Payload) == 0:
		return false
	case before == 0 && trailing && !h.ended: // its marker, if any, ends the frame
	case before == 0 && c.Part == bitstream.Filler && trailing:
		p.Payload, p.Marker = nil, false // viewers skip it without a gap
		return false
	case c.Part == bitstream.Filler && !t.hasPredecessor(p): // its frame is late
	default:
		h.held = slices.Insert(h.held, before, heldPacket{p, c.SPS != nil, c.Recovery})
		return true
	}
	h.timestamp, h.started, h.ended = p.Timestamp, true, p.Marker
	t.attachHeaders(p, before)
	return false
}

// attachHeaders makes the first n held packets part of the frame of p. Packets before a
// gap keep their timestamp, because they may belong to the missing frame.
func (t *Track) attachHeaders(p *packet.Packet, n int) {
	for i, e := range t.headers.held[:n] {
		e.Marker = false
		if adjacent := p.Seq-e.Seq == uint64(n-i); adjacent && e.Timestamp != p.Timestamp {
			e.Timestamp, e.Arrived = p.Timestamp, p.Arrived
			if e.sps {
				t.params.timestamp = p.Timestamp
			}
		}
	}
}

// repairLate is attachHeaders for a packet that arrives after its successor.
func (t *Track) repairLate(p *packet.Packet) {
	previous, next := t.passed(p.Seq-1), t.passed(p.Seq+1)
	trailing := previous != nil && previous.Timestamp == p.Timestamp && !previous.Marker
	switch {
	case next != nil && next.Timestamp == p.Timestamp, t.hasKey && p.Timestamp == t.keyTime && p.Seq < t.keySeq:
		p.Marker = false
	case previous == nil, trailing: // it may end its frame
	case next != nil:
		p.Marker, p.Timestamp = false, next.Timestamp
	default:
		p.Marker = false
	}
}

// release forwards the held packets before seq.
func (t *Track) release(seq uint64) {
	n, _ := t.headers.find(seq)
	if n == 0 {
		return
	}
	for _, e := range t.headers.held[:n] {
		t.pass(e.Packet, nil)
	}
	t.headers.held = slices.Delete(t.headers.held, 0, n)
}
