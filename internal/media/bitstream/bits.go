package bitstream

// bitReader reads bit fields from codec headers. Reading past the end returns zeros and
// sets overrun.
type bitReader struct {
	b       []byte
	at      int // in bits
	overrun bool
}

func (r *bitReader) bit() uint32 {
	if r.at>>3 >= len(r.b) {
		r.overrun = true
		return 0
	}
	v := r.b[r.at>>3] >> (7 - r.at&7) & 1
	r.at++
	return uint32(v)
}

func (r *bitReader) flag() bool { return r.bit() == 1 }

// read reads n bits, at most 32.
func (r *bitReader) read(n int) (v uint32) {
	for range n {
		v = v<<1 | r.bit()
	}
	return v
}

func (r *bitReader) skip(n int) {
	r.at += n
	r.overrun = r.overrun || r.at > 8*len(r.b)
}

// golomb reads an unsigned Exp-Golomb code (H.264 section 9.1).
func (r *bitReader) golomb() uint32 {
	zeros := 0
	for r.bit() == 0 {
		zeros++
		if zeros > 31 || r.overrun {
			r.overrun = true
			return 0
		}
	}
	return uint32(uint64(1)<<zeros - 1 + uint64(r.read(zeros)))
}

// signedGolomb reads a signed Exp-Golomb code (H.264 section 9.1.1).
func (r *bitReader) signedGolomb() int32 {
	n := r.golomb()
	if n&1 == 1 {
		return int32(n/2 + 1)
	}
	return -int32(n / 2)
}

// unescape appends nal to out without its emulation prevention bytes (H.264 section
// 7.4.1.1). It stops at the capacity of out.
func unescape(out, nal []byte) []byte {
	zeros := 0
	for _, b := range nal {
		if len(out) == cap(out) {
			break
		}
		if zeros >= 2 && b == 3 {
			zeros = 0
			continue
		}
		if b == 0 {
			zeros++
		} else {
			zeros = 0
		}
		out = append(out, b)
	}
	return out
}
