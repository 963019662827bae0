package bitstream

import (
	"bytes"
	"slices"
	"testing"
)

// FuzzHeaders checks that no parser panics and that all sizes are in range.
func FuzzHeaders(f *testing.F) {
	f.Add(uint8(VP8), []byte("\x10\x00\x00\x00\x9d\x01\x2a\x80\x02\xe0\x01"))
	f.Add(uint8(H264), []byte("\x67\x64\x00\x28\xac\xd9\x40\x78\x02\x27\xe5\xc0\x44\x00\x00\x03\x00\x04"))
	f.Add(uint8(H265), []byte("\x42\x01\x01\x01\x60\x00\x00\x03\x00\x90\x00\x00\x03\x00\x00\x03\x00\x5d\xa0\x02\x80\x80\x2d\x16"))
	f.Add(uint8(VP9), []byte("\x8e\x80\x01\x18\x02\x80\x01\x68\x82\x49\x83\x42\x00"))
	f.Add(uint8(AV1), []byte("\x18\x0a\x0b\x00\x00\x00\x04\x3c\xff\xbc\xff\xe6\x30\x80"))
	f.Add(uint8(H264), []byte("\x78\x00\x02\x67s\x00\x02\x68p"))
	f.Add(uint8(H265), []byte("\x60\x01\x00\x03\x40\x01v\x00\x03\x42\x01s"))
	f.Add(uint8(AV1), []byte("\x58\x0a\x0b\x00\x00\x00\x04\xfe\x90\x3c\xff\xbc\xff\xe6\x30\x80\xfe\x10\x30\x20"))
	f.Add(uint8(H265), []byte("\x42\x01\x01UUUUUUUUUUUU\xa0\x20\x01\x01\x97\xfe\x44\x01\xc0\x01\xfe\x62\x01\x81\xe0\x9f"))
	f.Fuzz(func(t *testing.T, c uint8, b []byte) {
		ScanH264(b)
		ScanH265(b)
		H265SetID(b)
		PixelAspect(Codec(c), b)
		scanner, order := Scanner{Codec: Codec(c)}, H265Order{}
		for seq, payload := range bytes.Split(b, []byte{0xfe}) { // several packets
			content := scanner.Scan(payload, uint64(seq))
			order.Parameters(&content.NALs)
			order.Reordered(payload)
			if len(scanner.unit) > maxFragmentedSet+2 {
				t.Errorf("the scanner keeps %d bytes", len(scanner.unit))
			}
		}
		StartsKeyframe(Codec(c), b)
		for _, s := range []Size{KeyframeSize(Codec(c), b), H264Size(b), H265Size(b)} {
			if s.Width < 0 || s.Height < 0 || s.Width > maxSide || s.Height > maxSide || (s.Width == 0) != (s.Height == 0) {
				t.Errorf("%x is %d by %d", b, s.Width, s.Height)
			}
		}
	})
}

// FuzzAV1Rewriter checks that filling keeps the bytes of the elements, in their order.
func FuzzAV1Rewriter(f *testing.F) {
	f.Add([]byte("\x10\x28meta"), []byte("\x60\x02\x18h\x20tiles"), uint8(12))
	f.Add([]byte("\x50\x30frame"), []byte("\x80\x01e\x00\x7f"), uint8(0))
	f.Fuzz(func(t *testing.T, a, b []byte, size uint8) {
		if len(a) == 0 || len(b) == 0 || len(a)+len(b) > 8192 {
			return
		}
		data := func(payloads ...[]byte) (all []byte) {
			for _, payload := range payloads {
				if len(payload) > 0 {
					all = append(all, bytes.Join(slices.Collect(av1Elements(payload)), nil)...)
				}
			}
			return all
		}
		var r AV1Rewriter
		if got, want := data(r.Fill(a, b, int(size))), data(a, b); !bytes.Equal(got, want) {
			t.Errorf("filled: got %x, want %x", got, want)
		}
		if got, want := data(r.Join(a, true, true)), slices.Concat([]byte{0x80}, data(a), []byte{0x78}); !bytes.Equal(got, want) {
			t.Errorf("joined: got %x, want %x", got, want)
		}
	})
}
