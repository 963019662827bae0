package bitstream

import "testing"

func TestStartsKeyframe(t *testing.T) {
	cases := []struct {
		codec Codec
		name  string
		in    []byte
		want  bool
	}{
		{VP8, "empty", nil, false},
		{VP8, "key", []byte{0x10, 0x00}, true},
		{VP8, "delta", []byte{0x10, 0x01}, false},
		{VP8, "second partition", []byte{0x11, 0x00}, false},
		{VP8, "continuation", []byte{0x00, 0x00}, false},
		{VP8, "picture id of 7 bits", []byte{0x90, 0x80, 0x11, 0x00}, true},
		{VP8, "picture id of 15 bits", []byte{0x90, 0x80, 0x91, 0x11, 0x00}, true},
		{VP8, "all fields, delta", []byte{0x90, 0xe0, 0x91, 0x11, 0x00, 0x00, 0x01}, false},
		{VP8, "all fields, key", []byte{0x90, 0xe0, 0x91, 0x11, 0x01, 0x01, 0x00}, true},
		{VP8, "cut off in the extension", []byte{0x90}, false},
		{VP8, "cut off in the picture id", []byte{0x90, 0x80}, false},
		{VP8, "cut off before the frame", []byte{0x90, 0xe0, 0x91, 0x11, 0x01, 0x01}, false},

		{VP9, "empty", nil, false},
		{VP9, "key", []byte{0x08, 0x00}, true},
		{VP9, "predicted", []byte{0x48, 0x00}, false},
		{VP9, "continuation", []byte{0x00, 0x00}, false},
		{VP9, "layer 0", []byte{0xa8, 0x11, 0x01}, true},
		{VP9, "layer 0, long picture id", []byte{0xa8, 0x91, 0x11, 0x30}, true},
		{VP9, "layer 1", []byte{0xa8, 0x11, 0x03}, false},
		{VP9, "cut off in the picture id", []byte{0xa8}, false},
		{VP9, "cut off before the layer", []byte{0xa8, 0x91, 0x11}, false},

		{AV1, "empty", nil, false},
		{AV1, "new sequence", []byte{0x18, 0x0a}, true},
		{AV1, "continuation with the N bit", []byte{0x98, 0x0a}, false},
		{AV1, "frame", []byte{0x10, 0x30, 0x00}, false},
		{AV1, "sequence header alone", []byte{0x10, 0x08, 0x00}, true},
		{AV1, "sequence header with length", []byte{0x00, 0x02, 0x08, 0x00}, true},
		{AV1, "after a temporal delimiter", []byte{0x20, 0x01, 0x10, 0x08, 0x00}, true},
		{AV1, "after a frame", []byte{0x20, 0x01, 0x30, 0x08, 0x00}, false},
		{AV1, "delimiter alone", []byte{0x10, 0x10}, false},
		{AV1, "length beyond the end", []byte{0x00, 0x7f, 0x08}, false},
		{AV1, "length without end", []byte{0x00, 0xff, 0xff, 0xff, 0xff, 0xff}, false},
		{AV1, "OBU of no octets", []byte{0x00, 0x00, 0x08}, false},

		{Other, "anything", []byte{0x10, 0x00}, false},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			if got := StartsKeyframe(c.codec, c.in); got != c.want {
				t.Errorf("codec %d, % x: got %v, want %v", c.codec, c.in, got, c.want)
			}
		})
	}
}

func TestScanNAL(t *testing.T) {
	cases := []struct {
		name          string
		scan          func([]byte) NALs
		in            []byte
		intra, starts bool
		sps, pps, vps string
	}{
		{"264 empty", ScanH264, nil, false, false, "", "", ""},
		{"264 IDR", ScanH264, []byte{0x65, 1}, true, true, "", "", ""},
		{"264 slice", ScanH264, []byte{0x41, 1}, false, false, "", "", ""},
		{"264 SPS", ScanH264, []byte("\x67s"), false, true, "\x67s", "", ""},
		{"264 PPS", ScanH264, []byte("\x68p"), false, false, "", "\x68p", ""},
		{"264 all in one", ScanH264, []byte("\x78\x00\x02\x67s\x00\x02\x68p\x00\x02\x65i"), true, true, "\x67s", "\x68p", ""},
		{"264 aggregate cut off", ScanH264, []byte("\x78\x00\x02\x67s\x00\x09\x65i"), false, true, "\x67s", "", ""},
		{"264 aggregate of nothing", ScanH264, []byte("\x78\x00\x00\x65i"), false, false, "", "", ""},
		{"264 fragment, start", ScanH264, []byte{0x7c, 0x85, 1}, true, true, "", "", ""},
		{"264 fragment, middle", ScanH264, []byte{0x7c, 0x05, 1}, false, false, "", "", ""},
		{"264 fragment of a slice", ScanH264, []byte{0x7c, 0x81, 1}, false, false, "", "", ""},
		{"264 fragment, cut off", ScanH264, []byte{0x7c}, false, false, "", "", ""},

		{"265 empty", ScanH265, nil, false, false, "", "", ""},
		{"265 IDR", ScanH265, []byte{19 << 1, 1, 0}, true, true, "", "", ""},
		{"265 CRA", ScanH265, []byte{21 << 1, 1, 0}, true, true, "", "", ""},
		{"265 BLA", ScanH265, []byte{16 << 1, 1, 0}, true, true, "", "", ""},
		{"265 trailing picture", ScanH265, []byte{1 << 1, 1, 0}, false, false, "", "", ""},
		{"265 VPS", ScanH265, []byte("\x40\x01v"), false, true, "", "", "\x40\x01v"},
		{"265 all in one", ScanH265, []byte("\x60\x01\x00\x03\x40\x01v\x00\x03\x42\x01s\x00\x03\x44\x01p\x00\x03\x26\x01i"), true, true, "\x42\x01s", "\x44\x01p", "\x40\x01v"},
		{"265 fragment, start", ScanH265, []byte{49 << 1, 1, 0x80 | 19}, true, true, "", "", ""},
		{"265 fragment, middle", ScanH265, []byte{49 << 1, 1, 19}, false, false, "", "", ""},
		{"265 fragment, cut off", ScanH265, []byte{49 << 1, 1}, false, false, "", "", ""},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			s := c.scan(c.in)
			if s.Intra != c.intra || (s.Intra || s.SPS != nil || s.VPS != nil) != c.starts || string(s.SPS) != c.sps || string(s.PPS) != c.pps || string(s.VPS) != c.vps {
				t.Errorf("got %+v", s)
			}
		})
	}
}

// TestPictureNumbers checks the offsets of the picture ID and TL0PICIDX (RFC 7741, RFC
// 9628).
func TestPictureNumbers(t *testing.T) {
	for _, c := range []struct {
		codec   Codec
		name    string
		in      []byte
		id, tl0 uint8
	}{
		{VP8, "none", []byte{0x10, 0x00}, 0, 0},
		{VP8, "7 bits", []byte{0x90, 0xe0, 0x11, 0x05, 0x20, 0x00}, 2, 3},
		{VP8, "15 bits", []byte{0x90, 0xe0, 0x91, 0x11, 0x05, 0x20, 0x00}, 2, 4},
		{VP8, "picture id alone", []byte{0x90, 0x80, 0x91, 0x11, 0x00}, 2, 0},
		{VP8, "TL0PICIDX alone", []byte{0x90, 0x60, 0x05, 0x20, 0x00}, 0, 2},
		{VP8, "cut off", []byte{0x90, 0xe0, 0x91, 0x11, 0x05, 0x20}, 0, 0},
		{VP9, "none", []byte{0x08, 0x00}, 0, 0},
		{VP9, "7 bits", []byte{0xa8, 0x11, 0x00, 0x05, 0x00}, 1, 3},
		{VP9, "15 bits", []byte{0xa8, 0x91, 0x11, 0x00, 0x05, 0x00}, 1, 4},
		{VP9, "flexible mode", []byte{0xb8, 0x91, 0x11, 0x00, 0x00}, 1, 0},
		{VP9, "cut off", []byte{0xa8, 0x91, 0x11, 0x00, 0x05}, 0, 0},
		{H264, "no descriptor", []byte{0x90, 0xe0, 0x91, 0x11, 0x05, 0x20, 0x00}, 0, 0},
		{VP8, "nothing", nil, 0, 0},
	} {
		if id, tl0 := PictureNumbers(c.codec, c.in); id != c.id || tl0 != c.tl0 {
			t.Errorf("codec %d, %s: got %d and %d, want %d and %d", c.codec, c.name, id, tl0, c.id, c.tl0)
		}
	}
}

func TestCodecOf(t *testing.T) {
	for mime, want := range map[string]Codec{
		"video/H264": H264, "video/H265": H265, "video/VP8": VP8, "video/vp9": VP9,
		"video/AV1": AV1, "video/theora": Other, "audio/opus": Other, "": Other,
	} {
		if got := CodecOf(mime); got != want {
			t.Errorf("%q: got %d, want %d", mime, got, want)
		}
	}
}
