package bitstream

// Color says how to display a picture's samples, in the code points of ITU-T H.273. The zero
// value states nothing.
type Color struct {
	Primaries, Transfer, Matrix uint8
	Range                       Range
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
