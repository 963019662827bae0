package bitstream

import "encoding/binary"

// Size is a frame size in pixels. The zero value means unknown.
type Size struct{ Width, Height int }

// maxSide is the largest width or height accepted from a header.
const maxSide = 16384

// Area returns the number of pixels.
func (s Size) Area() int { return s.Width * s.Height }

// validOrZero returns s, or the zero Size if s is out of range.
func (s Size) validOrZero() Size {
	if s.Width < 1 || s.Height < 1 || s.Width > maxSide || s.Height > maxSide {
		return Size{}
	}
	return s
}

// KeyframeSize returns the frame size from the first packet of a keyframe, or the zero
// Size if it has none. For H264 and H265, use H264Size and H265Size.
func KeyframeSize(c Codec, payload []byte) Size {
	switch c {
	case VP8:
		return vp8Size(payload)
	case VP9:
		return vp9Size(payload)
	case AV1:
		return av1Size(payload)
	default:
		return Size{}
	}
}

// vp8Size reads the frame header of RFC 6386 section 9.1.
func vp8Size(b []byte) Size {
	at := ParseVP8(b).Length
	if at == 0 || len(b) < at+10 || b[at+3] != 0x9d || b[at+4] != 0x01 || b[at+5] != 0x2a {
		return Size{}
	}
	return Size{
		int(binary.LittleEndian.Uint16(b[at+6:])) & 0x3fff,
		int(binary.LittleEndian.Uint16(b[at+8:])) & 0x3fff,
	}.validOrZero()
}

// vp9Size prefers the scalability structure, which includes the upper spatial layers.
// Without one it reads the uncompressed header (VP9 bitstream specification section
// 6.2).
func vp9Size(b []byte) Size {
	d := ParseVP9(b)
	if d.Length == 0 {
		return Size{}
	}
	if d.Largest != (Size{}) {
		return d.Largest.validOrZero()
	}
	k, _ := ParseVP9Keyframe(b[d.Length:])
	return k.Size
}

// H264Size reads the size from a sequence parameter set.
func H264Size(nal []byte) Size {
	s, ok := ParseH264SPS(nal)
	if !ok {
		return Size{}
	}
	return s.Size
}

// cropUnits returns the size in pixels of one cropping unit (H.264 section 7.4.2.1.1,
// H.265 section 7.4.3.2.1).
func cropUnits(chroma uint32, planes bool) Size {
	units := Size{1, 1}
	if planes {
		return units
	}
	if chroma == 1 || chroma == 2 {
		units.Width = 2
	}
	if chroma == 1 {
		units.Height = 2
	}
	return units
}

// cropped reads the optional cropping rectangle and returns the cropped size.
func (r *bitReader) cropped(width, height int64, units Size) Size {
	if r.flag() {
		width -= int64(units.Width) * (int64(r.golomb()) + int64(r.golomb()))
		height -= int64(units.Height) * (int64(r.golomb()) + int64(r.golomb()))
	}
	if r.overrun {
		return Size{}
	}
	return Size{int(width), int(height)}.validOrZero()
}

// skipScalingLists skips the scaling matrices (H.264 section 7.3.2.1.1.1).
func (r *bitReader) skipScalingLists(chroma uint32) {
	lists := 8
	if chroma == 3 {
		lists = 12
	}
	for i := range lists {
		if !r.flag() {
			continue
		}
		entries := 16
		if i >= 6 {
			entries = 64
		}
		last, next := int32(8), int32(8)
		for range entries {
			if next != 0 {
				next = (last + r.signedGolomb() + 256) % 256
			}
			if next != 0 {
				last = next
			}
		}
	}
}

// spsSize exceeds the number of bytes that are parsed of a sequence parameter set.
const spsSize = 256

// H265Size reads the size from a sequence parameter set (H.265 section 7.3.2.2.1).
func H265Size(sps []byte) Size {
	s, _ := ParseH265SPS(sps) // the fields after the size may be missing
	return s.Size
}
