package bitstream

import (
	"encoding/hex"
	"strings"
	"testing"
)

// h265WithEverything returns an SPS with the parts that common encoders leave out, and the aspect ratio 4:3.
func h265WithEverything() string {
	bits := strings.NewReplacer(" ", "", "\n", "", "\t", "").Replace(
		"01000010 00000001 0000 000 1" + strings.Repeat("01", 48) + // up to the level
			"1 010 00100 00100 0 1 1 1" + // ID, 4:2:0, 3x3, no window, 8 bits, order count of 4 bits
			"0 111 111111" + // buffering, blocks
			"1 1" + "1" + strings.Repeat("011", 16) + strings.Repeat("01", 18) + "1" + strings.Repeat("1", 65) + // scaling lists
			"00 1 01110111 1 1 0" + // PCM
			"00100 011 1 11 0100" + // three short-term sets, the first with two pictures
			"1 0 1 1 00 01" + "1 1 1 1 1 00" + // two that are predicted
			"1 011 10101 01010" + // two long-term pictures
			"11 1 1 00001110 1")
	data := make([]byte, (len(bits)+7)/8)
	for i, bit := range []byte(bits) {
		data[i/8] |= (bit - '0') << (7 - i%8)
	}
	return hex.EncodeToString(data)
}

func TestPixelAspect(t *testing.T) {
	for name, c := range map[string]struct {
		codec Codec
		sps   string
		want  Size
	}{
		"x264":                {H264, "67640015acd941709797ffc010000b44000003000400000300c83c58b658", Size{64, 45}},
		"x264, interlaced":    {H264, "67640015acd941712f2f810800000300080000030190f8a14cb0", Size{12, 11}},
		"x264, square":        {H264, "67640015acd941709797c044000003000400000300c83c58b658", Size{1, 1}},
		"x264, cut off":       {H264, "67640015acd941709797ffc01000", Size{}},
		"a browser":           {H264, "6742c01f8c8d40501e900f08846a", Size{}},
		"x265":                {H265, "42010101600000030090000003000003003ca00b48048596566924cafff0040002d68080000003008000000c84", Size{64, 45}},
		"x265 with layers":    {H265, "42010201600000030090000003000003003c0000a00b480485965662b349272bc0da020000030002000003003210", Size{10, 11}},
		"x265, square":        {H265, "42010101600000030090000003000003003fa00502016965959a4932bc05a020000003002000000300a1", Size{1, 1}},
		"H265, every section": {H265, h265WithEverything(), Size{4, 3}},
		"nothing":             {H265, "", Size{}},
	} {
		sps, err := hex.DecodeString(c.sps)
		if got := PixelAspect(c.codec, sps); err != nil || got != c.want {
			t.Errorf("%s: got %v (%v), want %v", name, got, err, c.want)
		}
	}
}
