package nalu

import "math/bits"

// Writer builds the payload of an H264 unit.
type Writer struct {
	data []byte
	n    int // bits written
}

// Bits writes the low n bits of v.
func (w *Writer) Bits(v uint64, n int) {
	for i := n - 1; i >= 0; i-- {
		if w.n%8 == 0 {
			w.data = append(w.data, 0)
		}
		w.data[w.n/8] |= byte(v>>i&1) << (7 - w.n%8)
		w.n++
	}
}

// Align writes zeros up to the next byte.
func (w *Writer) Align() { w.n = 8 * len(w.data) }

// Golomb writes an unsigned Exp-Golomb code.
func (w *Writer) Golomb(v uint64) { w.Bits(v+1, 2*bits.Len64(v+1)-1) }

// AppendTo ends the payload and appends it to b as a length-prefixed NAL unit.
func (w *Writer) AppendTo(b []byte, header byte) []byte {
	w.Bits(1, 1)
	nal, zeros := []byte{header}, 0
	for _, c := range w.data {
		if zeros == 2 && c <= 3 { // emulation prevention, section 7.4.1
			nal, zeros = append(nal, 3), 0
		}
		zeros++
		if c != 0 {
			zeros = 0
		}
		nal = append(nal, c)
	}
	return Append(b, nal)
}
