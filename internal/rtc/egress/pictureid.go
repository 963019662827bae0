package egress

import (
	"encoding/binary"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

// VP8 and VP9 decoders track frames by the picture ID and TL0PICIDX in the payload
// descriptor (RFC 7741 section 4.2, RFC 9628 section 4.2). Each source starts with its
// own values, and after a step back libwebrtc drops frames until the values pass those
// that it has seen. They are therefore rewritten to continue across a source change.
//
// An ID has 7 or 15 bits, and pion uses 7 until it needs more. libwebrtc reads both forms as one
// 15-bit sequence, so a shifted ID is sent with 15 bits, unless its source wraps at 7.

// pictureIDs holds the picture ID and TL0PICIDX of a frame, where present.
type pictureIDs struct {
	id            uint16
	tl0           uint8
	hasID, hasTL0 bool
	short         bool // the ID has 7 bits
}

// pictureShift is the offset that a binding adds to picture IDs and TL0PICIDX.
type pictureShift struct {
	id  uint16
	tl0 uint8

	// wraps is set if the source wrapped at 7 bits, with the packet observed. Earlier packets
	// keep their form, because a retransmission without RTX must be identical.
	wraps     bool
	lastShort uint8  // the ID of the packet observed if it has 7 bits, and otherwise 0
	observed  uint64 // the highest Packet.Seq sent, until wraps is set
}

// pictureIDsOf returns the values in the packet's payload descriptor.
func pictureIDsOf(p *packet.Packet) (n pictureIDs) {
	if at := int(p.PictureID); at != 0 && at+1 < len(p.Payload) {
		n.hasID = true
		n.id = uint16(p.Payload[at])
		n.short = n.id&0x80 == 0 // the M bit
		if !n.short {
			n.id = binary.BigEndian.Uint16(p.Payload[at:]) & 0x7fff
		}
	}
	if at := int(p.TL0); at != 0 && at < len(p.Payload) {
		n.hasTL0, n.tl0 = true, p.Payload[at]
	}
	return n
}

// shiftFor returns the offset that makes a source starting with first continue from n.
func (n pictureIDs) shiftFor(first *packet.Packet) (by pictureShift) {
	from := pictureIDsOf(first)
	if n.hasID && from.hasID {
		by.id = n.id + 1 - from.id
	}
	if n.hasTL0 && from.hasTL0 {
		by.tl0 = n.tl0 + 1 - from.tl0
	}
	return by
}

// record stores the values with which p was sent.
func (n *pictureIDs) record(p *packet.Packet, by pictureShift) {
	sent := pictureIDsOf(p)
	if sent.hasID {
		n.id, n.hasID = sent.id+by.id, true
	}
	if sent.hasTL0 {
		n.tl0, n.hasTL0 = sent.tl0+by.tl0, true
	}
}

// observe detects a source that wraps at 7 bits. Call it before p is first sent.
func (by *pictureShift) observe(p *packet.Packet) {
	if by.id == 0 || by.wraps || p.Seq <= by.observed {
		return
	}
	by.observed = p.Seq
	switch n := pictureIDsOf(p); {
	case !n.short:
		by.lastShort = 0
	case uint8(n.id) < by.lastShort:
		by.wraps = true
	default:
		by.lastShort = uint8(n.id)
	}
}

// changes reports whether the shift modifies the payload of p.
func (by *pictureShift) changes(p *packet.Packet) bool {
	return (by.id != 0 || by.tl0 != 0) && (p.PictureID != 0 || p.TL0 != 0)
}

// copyPayload copies p.Payload to buf with the shifted values, and returns its length, which
// may have grown by one byte.
func (by *pictureShift) copyPayload(buf []byte, p *packet.Packet) int {
	size, n := copy(buf, p.Payload), pictureIDsOf(p)
	if n.hasTL0 {
		buf[p.TL0] = n.tl0 + by.tl0
	}
	if !n.hasID || by.id == 0 {
		return size
	}
	at := int(p.PictureID)
	if n.short && by.wraps && p.Seq >= by.observed {
		buf[at] = uint8(n.id+by.id) & 0x7f
		return size
	}
	if n.short {
		copy(buf[at+1:], buf[at:size])
		size++
	}
	binary.BigEndian.PutUint16(buf[at:], (n.id+by.id)|0x8000)
	return size
}
