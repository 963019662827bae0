package bitstream

import "encoding/binary"

// VP8Header is the payload descriptor of RFC 7741 section 4.2. Offsets are relative to
// the payload and are 0 for absent fields.
type VP8Header struct {
	Length    int  // descriptor length; 0 if it is invalid
	Start     bool // the first packet of a frame
	PictureID int  // offset of the picture ID
	Long      bool // the picture ID has 15 bits
	TL0       int  // offset of TL0PICIDX
	Temporal  int  // offset of TID and KEYIDX
}

// ParseVP8 parses the descriptor at the start of a payload.
func ParseVP8(b []byte) (d VP8Header) {
	if len(b) < 1 {
		return d
	}
	d.Start = b[0]&0x10 != 0 && b[0]&0x07 == 0
	at := 1
	if b[0]&0x80 != 0 { // X
		if len(b) < 2 {
			return d
		}
		x := b[1]
		at = 2
		if x&0x80 != 0 { // I
			if len(b) <= at {
				return d
			}
			d.PictureID, d.Long = at, b[at]&0x80 != 0
			at++
			if d.Long {
				at++
			}
		}
		if x&0x40 != 0 { // L
			d.TL0 = at
			at++
		}
		if x&0x30 != 0 { // T, K
			d.Temporal = at
			at++
		}
	}
	if len(b) > at {
		d.Length = at
	}
	return d
}

// VP9Header is the payload descriptor of RFC 9628 section 4.2.
type VP9Header struct {
	Length    int // descriptor length; 0 if it is invalid
	PictureID int // offset of the picture ID; 0 if absent
	TL0       int // offset of TL0PICIDX; 0 if absent
	Spatial   int // layer ids; 0 without the L bit
	Temporal  int
	Up        bool // switching up point
	End       bool // last packet of a layer frame
	Begin     bool // first packet of a layer frame; false if the layer IDs are truncated
	Inter     bool // predicted from other pictures
	Largest   Size // largest size in the scalability structure; zero if absent
	Layers    int  // spatial layers in the scalability structure; 0 if absent
}

// ParseVP9 parses the descriptor at the start of a payload.
func ParseVP9(b []byte) (d VP9Header) {
	const i, p, l, f, begin, v = 0x80, 0x40, 0x20, 0x10, 0x08, 0x02
	if len(b) < 1 {
		return d
	}
	flags := b[0]
	at := 1
	if flags&i != 0 {
		if len(b) <= at {
			return d
		}
		d.PictureID = at
		if b[at]&0x80 != 0 {
			at++
		}
		at++
	}
	if flags&l != 0 {
		if len(b) <= at {
			return d
		}
		d.Temporal, d.Spatial, d.Up = int(b[at]>>5), int(b[at]>>1&0x07), b[at]&0x10 != 0
		at++
		if flags&f == 0 {
			d.TL0 = at
			at++
		}
	}
	d.Begin, d.Inter, d.End = flags&begin != 0, flags&p != 0, flags&0x04 != 0
	if flags&f != 0 && flags&p != 0 { // up to three references
		for range 3 {
			if len(b) <= at {
				return d
			}
			at++
			if b[at-1]&1 == 0 {
				break
			}
		}
	}
	if flags&v != 0 {
		at = d.structure(b, at)
		if at == 0 {
			return d
		}
	}
	if len(b) > at {
		d.Length = at
	}
	return d
}

// structure parses the scalability structure at b[at:] and returns its end offset, or 0
// if it is truncated.
func (d *VP9Header) structure(b []byte, at int) int {
	if len(b) <= at {
		return 0
	}
	head := b[at]
	d.Layers = int(head>>5) + 1
	at++
	if head&0x10 != 0 { // Y: sizes
		if len(b) < at+4*d.Layers {
			return 0
		}
		for range d.Layers {
			s := Size{int(binary.BigEndian.Uint16(b[at:])), int(binary.BigEndian.Uint16(b[at+2:]))}
			if s.Area() > d.Largest.Area() {
				d.Largest = s
			}
			at += 4
		}
	}
	if head&0x08 != 0 { // G: picture group
		if len(b) <= at {
			return 0
		}
		pictures := int(b[at])
		at++
		for range pictures {
			if len(b) <= at {
				return 0
			}
			at += 1 + int(b[at]>>2&0x03)
		}
	}
	return at
}

// PictureNumbers returns the offsets of the picture ID and TL0PICIDX in a payload, or 0
// for an absent field.
func PictureNumbers(c Codec, payload []byte) (id, tl0 uint8) {
	switch c {
	case VP8:
		if d := ParseVP8(payload); d.Length > 0 {
			return uint8(d.PictureID), uint8(d.TL0)
		}
	case VP9:
		if d := ParseVP9(payload); d.Length > 0 {
			return uint8(d.PictureID), uint8(d.TL0)
		}
	default:
	}
	return 0, 0
}
