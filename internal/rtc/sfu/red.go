package sfu

import (
	"encoding/binary"
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

// Redundant audio (RFC 2198) is unpacked on arrival: the redundant blocks fill gaps,
// and the track holds plain Opus. Redundancy for viewers is rebuilt from the ring, with
// as many blocks as the publisher sent (ADR 58).

const (
	// maxRedundant limits the redundant blocks used per packet. Browsers send one.
	maxRedundant = 4
	// maxRecoveryGap is the longest run of lost packets whose last packets are still
	// recovered.
	maxRecoveryGap = 64
)

// RED holds the payload types that a publisher uses for redundant audio.
type RED struct {
	PayloadType uint8 // 0 if RED was not negotiated
	Opus        uint8 // the payload type of its blocks
}

// redPayload is a parsed RED payload. Its slices point into the datagram and are empty
// for blocks that are not Opus.
type redPayload struct {
	primary []byte
	blocks  [maxRedundant]packet.Block // newest first
	n       int
}

// parseRED parses a RED payload (RFC 2198 section 3). It returns false if b is
// truncated.
func parseRED(b []byte, opus uint8) (r redPayload, ok bool) {
	end := 0
	for end < len(b) && b[end]&0x80 != 0 {
		end += 4
	}
	if end >= len(b) {
		return r, false
	}
	data := b[end+1:]
	for at := 0; at < end; at += 4 {
		head := binary.BigEndian.Uint32(b[at:])
		size := int(head & 0x3ff)
		if size > len(data) {
			return redPayload{}, false
		}
		if i := (end-at)/4 - 1; i < maxRedundant && b[at]&0x7f == opus {
			r.blocks[i] = packet.Block{Age: head >> 10 & 0x3fff, Payload: data[:size]}
		}
		data = data[size:]
	}
	if b[end] == opus {
		r.primary = data
	}
	r.n = min(end/4, maxRedundant)
	return r, true
}

// acceptRED accepts a packet from the publisher. For a RED packet it first accepts the
// lost packets that the redundant blocks recover. No packets are inserted into audio,
// so wire equals Packet.Seq there.
func (t *Track) acceptRED(h *rtpHeader, wire uint64, now time.Time) {
	red := t.cfg.RED
	if red.PayloadType == 0 || h.payloadType != red.PayloadType || len(h.payload) == 0 {
		t.accept(h, wire, now, now)
		return
	}
	r, ok := parseRED(h.payload, red.Opus)
	if !ok {
		t.recv.countMalformed()
		return
	}
	for i := r.n - 1; i >= 0; i-- {
		b, seq := r.blocks[i], wire-1-uint64(i)
		lost := rtpHeader{payloadType: red.Opus, timestamp: h.timestamp - b.Age, payload: b.Payload, redundant: r.n}
		if len(b.Payload) > 0 && b.Age > 0 && t.ring.canStore(seq) && t.canRecover(seq, lost.timestamp) {
			t.accept(&lost, seq, now, now)
		}
	}
	h.payloadType, h.payload, h.redundant = red.Opus, r.primary, r.n
	t.accept(h, wire, now, now)
}

// canRecover reports whether a redundant block may replace the missing packet seq.
// Blocks have no sequence numbers, so the block must be later than the audio before the
// gap. That audio must follow the last mute, or the block could contain muted audio.
func (t *Track) canRecover(seq uint64, timestamp uint32) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.muted.Load() {
		return false
	}
	for n := seq - 1; n > t.lastMutedSeq && seq-n <= maxRecoveryGap; n-- {
		if p := t.ring.packet(n); p != nil && len(p.Payload) > 0 {
			return int32(timestamp-p.Timestamp) > 0
		}
	}
	return false
}

// addRedundancy attaches up to n preceding packets to p, excluding any from before the
// end of a mute. It must be called with the track's lock held, before p is forwarded.
func (t *Track) addRedundancy(p *packet.Packet, n int) {
	if n <= 0 || t.kind != audio || len(p.Payload) == 0 {
		return
	}
	blocks := t.slab.redundant(min(n, maxRedundant))
	for seq := p.Seq - 1; seq > t.lastMutedSeq && len(blocks) < cap(blocks); seq-- {
		q := t.ring.packet(seq)
		if q == nil || len(q.Payload) == 0 {
			break
		}
		blocks = append(blocks, packet.Block{Age: p.Timestamp - q.Timestamp, Payload: q.Payload})
	}
	p.Redundant = blocks
}

// redundant returns an empty slice with capacity n.
func (s *slab) redundant(n int) []packet.Block {
	if n > len(s.blocks) {
		s.blocks = make([]packet.Block, slabPackets)
	}
	b := s.blocks[:0:n]
	s.blocks = s.blocks[n:]
	return b
}
