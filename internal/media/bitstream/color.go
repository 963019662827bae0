package bitstream

import (
	"cmp"
	"slices"
)

// Color says how to display a picture's samples, in the code points of ITU-T H.273. The zero
// value states nothing.
type Color struct {
	Primaries uint8 `json:"primaries"`
	Transfer  uint8 `json:"transfer"`
	Matrix    uint8 `json:"matrix"`
	Range     Range `json:"range"`
}

// Range is the range of a picture's samples.
type Range uint8

// The ranges, numbered as in the color-space header extension and in Matroska.
const (
	UnknownRange Range = iota
	LimitedRange
	FullRange
)

// Unspecified is the code point for primaries, a transfer or a matrix that are not known.
const Unspecified = 2

// Sizes in bytes of a color-space header extension
// (https://webrtc.googlesource.com/src/+/HEAD/docs/native-code/rtp-hdrext/color-space).
const (
	ColorSize    = 4
	HDRColorSize = 28 // the rest describes the mastering display
)

// ParseColor reads the value of a color-space header extension.
func ParseColor(value []byte) (c Color, ok bool) {
	if len(value) != ColorSize && len(value) != HDRColorSize {
		return c, false
	}
	c = Color{Primaries: value[0], Transfer: value[1], Matrix: value[2]}
	if r := Range(value[3] >> 4 & 3); r <= FullRange {
		c.Range = r
	}
	return c, true
}

// Append appends the value of a color-space header extension to b.
func (c Color) Append(b []byte) []byte {
	return append(b, c.Primaries, c.Transfer, c.Matrix, byte(c.Range)<<4)
}

// Known returns c with Unspecified for each code point that is reserved, or that decoders do not
// apply to YUV samples. It returns the zero Color if that leaves nothing.
func (c Color) Known() Color {
	known := func(code uint8, codes ...uint8) uint8 {
		if slices.Contains(codes, code) {
			return code
		}
		return Unspecified
	}
	c.Primaries = known(c.Primaries, 1, 4, 5, 6, 7, 8, 9, 10, 11, 12, 22)
	c.Transfer = known(c.Transfer, 1, 4, 5, 6, 7, 8, 11, 12, 13, 14, 15, 16, 17, 18)
	c.Matrix = known(c.Matrix, 1, 4, 5, 6, 7, 9)
	if c == (Color{Unspecified, Unspecified, Unspecified, UnknownRange}) {
		return Color{}
	}
	return c
}

// Over returns base with the fields that c knows.
func (c Color) Over(base Color) Color {
	c = c.Known()
	if c == (Color{}) {
		return base
	}
	over := func(code, base uint8) uint8 {
		if code == Unspecified {
			return base
		}
		return code
	}
	return Color{over(c.Primaries, base.Primaries), over(c.Transfer, base.Transfer), over(c.Matrix, base.Matrix), cmp.Or(c.Range, base.Range)}
}

// Codes returns the fields as numbers.
func (c Color) Codes() (primaries, transfer, matrix, sampleRange uint8) {
	return c.Primaries, c.Transfer, c.Matrix, uint8(c.Range)
}
