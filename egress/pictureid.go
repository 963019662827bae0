package egress

import "encoding/binary"

// VP8 and VP9 decoders track frames by the picture ID and TL0PICIDX in the payload
// descriptor (RFC 7741 section 4.2, RFC 9628 section 4.2). Each source starts with its
// own values, and after a step back libwebrtc drops frames until the values pass those
// that it has seen. They are therefore rewritten to continue across a source change.

// pictureIDs holds the picture ID and TL0PICIDX of a frame, where present.
type pictureIDs struct {
	id            uint16
	tl0           uint8
	hasID, hasTL0 bool
}

// pictureShift is the offset that a binding adds to picture IDs and TL0PICIDX.
type pictureShift struct {
	id  uint16
	tl0 uint8
}

// pictureIDs returns the values in the packet's payload descriptor.
func (p *Packet) pictureIDs() (n pictureIDs) {
	if at := int(p.PictureID); at != 0 && at+1 < len(p.Payload) {
		n.hasID = true
		n.id = uint16(p.Payload[at])
		if n.id&0x80 != 0 { // M: 15 bits
			n.id = binary.BigEndian.Uint16(p.Payload[at:]) & 0x7fff
		}
	}
	if at := int(p.TL0); at != 0 && at < len(p.Payload) {
		n.hasTL0, n.tl0 = true, p.Payload[at]
	}
	return n
}

// shiftFor returns the offset that makes a source starting with first continue from n.
func (n pictureIDs) shiftFor(first *Packet) (by pictureShift) {
	from := first.pictureIDs()
	if n.hasID && from.hasID {
		by.id = n.id + 1 - from.id
	}
	if n.hasTL0 && from.hasTL0 {
		by.tl0 = n.tl0 + 1 - from.tl0
	}
	return by
}

// record stores the values with which p was sent.
func (n *pictureIDs) record(p *Packet, by pictureShift) {
	sent := p.pictureIDs()
	if sent.hasID {
		n.id, n.hasID = sent.id+by.id, true
	}
	if sent.hasTL0 {
		n.tl0, n.hasTL0 = sent.tl0+by.tl0, true
	}
}

// changes reports whether the shift modifies the payload of p.
func (by pictureShift) changes(p *Packet) bool {
	return by != pictureShift{} && (p.PictureID != 0 || p.TL0 != 0)
}

// apply writes the shifted values into payload, a copy of p.Payload.
func (by pictureShift) apply(payload []byte, p *Packet) {
	n := p.pictureIDs()
	if at := int(p.PictureID); n.hasID && payload[at]&0x80 != 0 {
		binary.BigEndian.PutUint16(payload[at:], (n.id+by.id)|0x8000)
	} else if n.hasID {
		payload[at] = uint8(n.id+by.id) & 0x7f
	}
	if n.hasTL0 {
		payload[p.TL0] = n.tl0 + by.tl0
	}
}
