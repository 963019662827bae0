package bitstream

// OBU types found in AV1 RTP payloads (AV1 RTP specification section 4.4).
const (
	obuSequenceHeader    = 1
	obuTemporalDelimiter = 2
	obuFrameHeader       = 3
	obuMetadata          = 5
	obuFrame             = 6
	obuPadding           = 15
)

// av1Size returns the frame size from the sequence header that starts a keyframe.
func av1Size(b []byte) Size {
	if obu := av1Sequence(b); obu != nil {
		return av1SequenceSize(obu)
	}
	return Size{}
}

// av1Sequence returns the sequence header among the first OBUs of a payload, or nil. A
// packet that continues an OBU (the Z bit) has none.
func av1Sequence(b []byte) []byte {
	if len(b) < 2 || b[0]&0x80 != 0 {
		return nil
	}
	count := int(b[0] >> 4 & 0x03) // W: the OBU count, where the last has no length field; if 0, all have one
	b = b[1:]
	for i := 1; i <= 3 && len(b) > 0; i++ {
		length := len(b)
		if i != count {
			var used int
			length, used = leb128(b)
			if used == 0 {
				return nil
			}
			b = b[used:]
		}
		if length < 1 || length > len(b) {
			return nil
		}
		switch b[0] >> 3 & 0x0f {
		case obuSequenceHeader:
			return b[:length]
		case obuTemporalDelimiter:
			b = b[length:]
		default:
			return nil
		}
		if i == count {
			return nil
		}
	}
	return nil
}

// av1SequenceSize reads max_frame_width and max_frame_height (AV1 bitstream
// specification section 5.5.1).
func av1SequenceSize(obu []byte) Size {
	s, _ := ParseAV1Sequence(obuPayload(obu)) // the fields after the size may be missing
	return s.Size
}
