package bitstream

import (
	"math/bits"
	"slices"
)

// identityMatrix marks RGB samples. Their headers have another layout, and are never changed.
const identityMatrix = 0

// unstated is the color of a bitstream without a description.
var unstated = Color{Unspecified, Unspecified, Unspecified, LimitedRange}

// vp9Matrices holds the matrix of each color_space of VP9.
var vp9Matrices = [8]uint8{Unspecified, 5, 1, 6, 7, 9, Unspecified, identityMatrix}

// Color returns the matrix and the range. VP9 states neither primaries nor a transfer.
func (k VP9Keyframe) Color() Color {
	c := unstated
	c.Matrix = vp9Matrices[k.ColorSpace]
	if k.FullRange {
		c.Range = FullRange
	}
	return c
}

// RecolorVP9 overwrites the matrix and the range of a keyframe with those that c knows.
func RecolorVP9(frame []byte, c Color) {
	k, key := ParseVP9Keyframe(frame)
	c = c.Over(k.Color())
	if !key || k.Size == (Size{}) || k.Color().Matrix == identityMatrix {
		return
	}
	space := k.ColorSpace
	if i := slices.Index(vp9Matrices[:], c.Matrix); i > 0 {
		space = uint8(i)
	}
	// The fields follow 32 bits, and one more for each profile above 1.
	shift := 4 - max(int(k.Profile)-1, 0)
	frame[4] = frame[4]&^(0xf<<shift) | (space<<1|c.fullRangeFlag())<<shift
}

// RecolorAV1 returns the payload of a sequence header with the fields that c knows. It returns
// payload itself if that changes nothing.
func RecolorAV1(payload []byte, c Color) []byte {
	s, ok := ParseAV1Sequence(payload)
	c = c.Over(s.Color)
	if !ok || c == s.Color || s.Color.Matrix == identityMatrix {
		return payload
	}
	r := bitReader{b: payload}
	s.skipToColorDescription(&r)
	from := r.at
	if r.flag() {
		r.skip(24)
	}
	r.skip(1) // color_range
	return splice(payload, from, r.at, bitField{1, 1}, c.description(), bitField{uint32(c.fullRangeFlag()), 1})
}

// skipToColorDescription skips to the color_description_present_flag of the header that s came from.
func (s AV1Sequence) skipToColorDescription(r *bitReader) {
	r.skip(5)
	if s.Reduced {
		r.skip(5)
	} else {
		s.operatingPoints(r)
	}
	r.skip(int(r.read(4)+r.read(4)) + 2) // the size
	s.skipTools(r)
	if high := r.flag(); high && s.Profile == 2 {
		r.skip(1) // twelve_bit
	}
	if s.Profile != 1 {
		r.skip(1) // mono_chrome
	}
}

// videoSignal locates the color in a sequence parameter set (H.264 section E.1.1, H.265 section E.2.1).
type videoSignal struct {
	sps      []byte // unescaped
	hasVUI   bool
	from, to int // the bits from video_signal_type_present_flag on, or else vui_parameters_present_flag
	color    Color
}

func findVideoSignal(codec Codec, sps []byte) (v videoSignal, ok bool) {
	r, ok := findVUI(codec, sps)
	v = videoSignal{sps: r.b, from: r.at, color: unstated}
	v.hasVUI = r.flag()
	if v.hasVUI {
		if r.flag() && r.read(8) == extendedAspect {
			r.skip(32)
		}
		if r.flag() { // overscan_info_present_flag
			r.skip(1)
		}
		v.from = r.at
	}
	if v.hasVUI && r.flag() {
		r.skip(3) // video_format
		v.color.Range += Range(r.bit())
		if r.flag() {
			v.color = Color{uint8(r.read(8)), uint8(r.read(8)), uint8(r.read(8)), v.color.Range}
		}
	}
	v.to = r.at
	return v, ok && !r.overrun
}

// SPSColor returns the color in a sequence parameter set of H264 or H265, or the zero Color if the
// set is invalid.
func SPSColor(codec Codec, sps []byte) Color {
	if v, ok := findVideoSignal(codec, sps); ok {
		return v.color
	}
	return Color{}
}

// RecolorSPS returns a sequence parameter set of H264 or H265 with the fields that c knows. It
// returns sps itself if that changes nothing.
func RecolorSPS(codec Codec, sps []byte, c Color) []byte {
	v, ok := findVideoSignal(codec, sps)
	c = c.Over(v.color)
	if !ok || c == v.color || v.color.Matrix == identityMatrix {
		return sps
	}
	const unspecifiedFormat = 5
	fields := []bitField{{1, 1}, {unspecifiedFormat, 3}, {uint32(c.fullRangeFlag()), 1}, {1, 1}, c.description()}
	if !v.hasVUI { // add one whose other flags are 0
		after := bitField{0, 6}
		if codec == H265 {
			after.size = 7
		}
		fields = slices.Concat([]bitField{{0b100, 3}}, fields, []bitField{after})
	}
	return escape(splice(v.sps, v.from, v.to, fields...))
}

func (c Color) description() bitField {
	return bitField{uint32(c.Primaries)<<16 | uint32(c.Transfer)<<8 | uint32(c.Matrix), 24}
}

func (c Color) fullRangeFlag() uint8 {
	if c.Range == FullRange {
		return 1
	}
	return 0
}

// bitField is a value with its size in bits.
type bitField struct {
	value uint32
	size  int
}

// splice returns a header with fields in place of the bits from one offset up to another. The header
// ends with a 1 and any number of zeros, and the result has only those that complete its last byte.
func splice(header []byte, from, to int, fields ...bitField) (out []byte) {
	size := 0
	write := func(bit uint32) {
		if size%8 == 0 {
			out = append(out, 0)
		}
		out[size/8] |= byte(bit&1) << (7 - size%8)
		size++
	}
	r := bitReader{b: header}
	for r.at < from {
		write(r.bit())
	}
	for _, f := range fields {
		for i := range f.size {
			write(f.value >> (f.size - 1 - i))
		}
	}
	end := 0
	for i, b := range header {
		if b != 0 {
			end = 8*(i+1) - bits.TrailingZeros8(b)
		}
	}
	for r.at = to; r.at < end; {
		write(r.bit())
	}
	return out
}

// escape returns a NAL unit with emulation prevention bytes (H.264 section 7.4.1.1).
func escape(nal []byte) (out []byte) {
	for _, b := range nal {
		if n := len(out); n >= 2 && out[n-2] == 0 && out[n-1] == 0 && b <= 3 {
			out = append(out, 3)
		}
		out = append(out, b)
	}
	return out
}
