package bitstream

import (
	"bytes"
	"testing"
)

func TestKnown(t *testing.T) {
	for c, want := range map[Color]Color{
		{}:                       {},
		{2, 2, 2, UnknownRange}:  {},
		{3, 200, 0, FullRange}:   {2, 2, 2, FullRange},
		{9, 16, 9, LimitedRange}: {9, 16, 9, LimitedRange},
		{1, 13, 6, UnknownRange}: {1, 13, 6, UnknownRange},
	} {
		if got := c.Known(); got != want {
			t.Errorf("%v: got %v, want %v", c, got, want)
		}
	}
}

// FuzzRecolor checks that a header gets the color and keeps its other fields, and that a header which
// has the color stays as it is.
func FuzzRecolor(f *testing.F) {
	for _, seed := range []struct {
		codec  Codec
		header string
	}{
		{H264, "\x67\x42\xe0\x1f\xda\x0a\x36\x40"}, // no VUI
		{H264, "\x67\x64\x00\x28\xac\xd9\x40\x78\x02\x27\xe5\xc0\x44\x00\x00\x03\x00\x04\x00\x00\x03\x00\xf0\x3c\x60\xc6\x58"},
		{VP9, "\x82\x49\x83\x42\x00\x27\xf0\x16\x70"},
		{VP9, "\x92\x49\x83\x42\x00\x13\xf8\x0b\x38"},     // 10 bits
		{VP9, "\xb1\x24\xc1\xa1\x00\x01\x3f\x80\xb3\x80"}, // profile 3
		{AV1, "\x00\x00\x00\x04\x3c\xff\xbc\xff\xe6\x30\x80"},
	} {
		for _, color := range []string{"\x01\x01\x01\x20", "\x09\x10\x09\x10", "\x02\x02\x06\x00", "\x02\x02\x02\x00"} {
			f.Add(uint8(seed.codec), []byte(seed.header), []byte(color))
		}
	}
	f.Fuzz(func(t *testing.T, c uint8, header, extension []byte) {
		color, _ := ParseColor(extension)
		check := func(before, after Color) {
			want := color.Over(before)
			if Codec(c) == VP9 {
				want.Primaries, want.Transfer = Unspecified, Unspecified
				if want.Matrix == 4 { // VP9 has no code for it
					want.Matrix = before.Matrix
				}
			}
			if before.Matrix != identityMatrix && after != want {
				t.Errorf("%x with %v: got %v, want %v", header, color, after, want)
			}
		}
		switch codec := Codec(c); codec {
		case VP9:
			before, key := ParseVP9Keyframe(header)
			frame := bytes.Clone(header)
			RecolorVP9(frame, color)
			after, _ := ParseVP9Keyframe(frame)
			if key && before.Size != (Size{}) {
				check(before.Color(), after.Color())
			}
			if after.Size != before.Size || after.BitDepth != before.BitDepth {
				t.Errorf("got %+v from %+v", after, before)
			}
		case AV1:
			header = append(bytes.Clone(header), 0x80) // the trailing bits
			before, ok := ParseAV1Sequence(header)
			after, _ := ParseAV1Sequence(RecolorAV1(header, color))
			if ok {
				check(before.Color, after.Color)
			}
			after.Color = before.Color
			if after != before || !bytes.Equal(RecolorAV1(header, before.Color), header) {
				t.Errorf("got %+v from %+v", after, before)
			}
		default:
			before, sps := SPSColor(codec, header), RecolorSPS(codec, header, color)
			check(before, SPSColor(codec, sps))
			if !bytes.Equal(RecolorSPS(codec, header, before), header) {
				t.Errorf("%x changes with its own color", header)
			}
		}
	})
}
