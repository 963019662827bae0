package bitstream

import "slices"

// scanAV1 reads the aggregation header and the OBU elements (AV1 RTP specification section
// 4.4). It ignores the N bit, which senders set for every sequence header, or never.
func (s *Scanner) scanAV1(c *Content, b []byte) {
	continued, unfinished, count := b[0]&0x80 != 0, b[0]&0x40 != 0, int(b[0]>>4&0x03)
	b = b[1:]
	for i := 1; len(b) > 0; i++ {
		length, used := len(b), 0
		if i != count { // the last of count elements has no length field
			length, used = leb128(b)
			if used == 0 || used+length > len(b) {
				c.Part, s.part, s.unit = Picture, Picture, s.unit[:0]
				return
			}
		}
		element := b[used : used+length]
		b = b[used+length:]
		switch more := unfinished && len(b) == 0; {
		case length == 0:
		case i > 1 || !continued:
			s.obu(c, element, more)
		case len(s.unit) > 0:
			s.obu(c, slices.Concat(s.unit, element), more)
		}
		c.Part = max(c.Part, s.part)
	}
	c.Hidden = s.hidden && !unfinished
}

// obu reads an OBU from its first byte. With more, the next packet continues it.
func (s *Scanner) obu(c *Content, obu []byte, more bool) {
	kind, payload := obu[0]>>3&0x0f, obuPayload(obu)
	frame := kind == obuFrame || kind == obuFrameHeader
	s.unit, s.part = s.unit[:0], Picture
	switch {
	case more && len(obu) <= maxFragmentedSet && (kind == obuSequenceHeader || frame && len(payload) == 0):
		s.unit, s.part = append(s.unit, obu...), Header
	case kind == obuSequenceHeader:
		sequence, ok := ParseAV1Sequence(payload)
		c.SPS, s.reduced, s.opaque = payload, sequence.Reduced, !ok
		s.color = sequence.Color
		if ok {
			s.part = Header
		} else { // as in an encrypted stream: this OBU is the only sign of a keyframe
			c.Intra = true
		}
	case kind == obuTemporalDelimiter, kind == obuMetadata:
		s.part = Header
	case kind == obuPadding:
		s.part = Filler
	case frame && len(payload) > 0 && !s.opaque:
		// show_existing_frame, frame_type and show_frame (bitstream specification section 5.9.2).
		const existing, frameType, shown = 0x80, 0x60, 0x10
		c.Intra = c.Intra || s.reduced || payload[0]&(existing|frameType|shown) == shown
		s.hidden = !s.reduced && payload[0]&(existing|shown) == 0
	}
}

// obuPayload returns what follows an OBU's header and size field, or nil if they are cut off.
func obuPayload(obu []byte) []byte {
	const extended, sized = 0x04, 0x02
	at := 1
	if obu[0]&extended != 0 {
		at++
	}
	if at > len(obu) {
		return nil
	}
	if obu[0]&sized != 0 {
		_, used := leb128(obu[at:])
		if used == 0 {
			return nil
		}
		at += used
	}
	return obu[at:]
}
