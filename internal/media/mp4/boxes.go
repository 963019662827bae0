package mp4

import (
	"bufio"
	"encoding/binary"
)

// boxWriter writes the boxes that precede the media data. It makes two passes: the
// first computes the box sizes and entry counts, which precede their content, and the
// second writes. The tables of a long movie are therefore never held in memory.
type boxWriter struct {
	w        *bufio.Writer // nil in the first pass
	written  int64         // bytes so far
	prefixes []int64       // sizes and counts from the first pass, in order
	next     int           // index in prefixes
	scratch  [8]byte
}

// rewind begins the second pass.
func (b *boxWriter) rewind(w *bufio.Writer) {
	b.w, b.written, b.next = w, 0, 0
}

// prefixed writes a 32-bit number followed by the output of content, which returns that
// number.
func (b *boxWriter) prefixed(content func() int64) {
	i := b.next
	b.next++
	if b.w == nil {
		b.prefixes = append(b.prefixes, 0)
	}
	b.u32(uint32(b.prefixes[i]))
	b.prefixes[i] = content()
}

// box writes a box: its size, its type, its content.
func (b *boxWriter) box(kind string, content func()) {
	b.prefixed(func() int64 {
		start := b.written - 4
		b.text(kind)
		content()
		return b.written - start
	})
}

// full writes a box whose content begins with a version and flags.
func (b *boxWriter) full(kind string, version uint8, flags uint32, content func()) {
	b.box(kind, func() {
		b.u32(uint32(version)<<24 | flags)
		content()
	})
}

// bytes writes p. The bufio.Writer keeps the first error until Flush.
func (b *boxWriter) bytes(p []byte) {
	b.written += int64(len(p))
	if b.w != nil {
		_, _ = b.w.Write(p) // Flush reports the error
	}
}

func (b *boxWriter) text(s string) { b.bytes([]byte(s)) }

func (b *boxWriter) u16(v uint16) { b.bytes(binary.BigEndian.AppendUint16(b.scratch[:0], v)) }

func (b *boxWriter) u32(v ...uint32) {
	for _, v := range v {
		b.bytes(binary.BigEndian.AppendUint32(b.scratch[:0], v))
	}
}

func (b *boxWriter) u64(v uint64) { b.bytes(binary.BigEndian.AppendUint64(b.scratch[:0], v)) }

// wide writes numbers of 64 bits in version 1 of a box, of 32 bits in version 0.
func (b *boxWriter) wide(version uint8, v ...int64) {
	for _, v := range v {
		if version == 0 {
			b.u32(uint32(v))
		} else {
			b.u64(uint64(v))
		}
	}
}

// version returns the box version needed for the values: 1 if any exceeds 32 bits,
// otherwise 0.
func version(v ...int64) uint8 {
	for _, v := range v {
		if v > maxUint32 {
			return 1
		}
	}
	return 0
}
