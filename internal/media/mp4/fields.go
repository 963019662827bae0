package mp4

import (
	"encoding/binary"
	"iter"
)

// fields reads big-endian numbers in sequence. It yields zeros past the end.
type fields []byte

func (f *fields) take(n int) []byte {
	if len(*f) < n {
		*f = nil
		return make([]byte, n)
	}
	p := (*f)[:n]
	*f = (*f)[n:]
	return p
}

func (f *fields) u16() uint16 { return binary.BigEndian.Uint16(f.take(2)) }

func (f *fields) u32() uint32 { return binary.BigEndian.Uint32(f.take(4)) }

// version reads the version of a box and skips its flags.
func (f *fields) version() uint8 { return f.take(4)[0] }

// wide reads a number written by boxWriter.wide.
func (f *fields) wide(version uint8) int64 {
	if version == 0 {
		return int64(f.u32())
	}
	return int64(binary.BigEndian.Uint64(f.take(8)))
}

// table reads an entry count and limits it to the entries of the given size that fit in
// f.
func (f *fields) table(entry int) int {
	n := f.u32()
	return int(min(int64(n), int64(len(*f)/entry)))
}

// childBoxes yields the type and content of each complete box in p.
func childBoxes(p []byte) iter.Seq2[string, fields] {
	return func(yield func(string, fields) bool) {
		for len(p) >= 8 {
			size := int64(binary.BigEndian.Uint32(p))
			if size < 8 || size > int64(len(p)) || !yield(string(p[4:8]), p[8:size]) {
				return
			}
			p = p[size:]
		}
	}
}

// find follows a path of box types and returns the content of the first match, or nil.
func find(p fields, path ...string) fields {
next:
	for _, want := range path {
		for kind, content := range childBoxes(p) {
			if kind == want {
				p = content
				continue next
			}
		}
		return nil
	}
	return p
}
