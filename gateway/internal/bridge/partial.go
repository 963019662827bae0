package bridge

import "slices"

// BlockSize is the most that a Partial should allocate ahead of its data.
const BlockSize = 128 << 10

// Partial holds the bytes of a frame that is still arriving. It grows by blocks: a slice would
// leave as much garbage as it holds, which no memory limit counts. The zero value is empty.
type Partial struct {
	full     [][]byte
	last     []byte
	fullSize int
}

// PartialIn returns an empty Partial that overwrites a buffer.
func PartialIn(buffer []byte) Partial { return Partial{last: buffer[:0]} }

// Len returns the number of bytes appended.
func (p *Partial) Len() int { return p.fullSize + len(p.last) }

// Cap returns the number of bytes allocated.
func (p *Partial) Cap() int { return p.fullSize + cap(p.last) }

// Append copies b. What does not fit goes into a new block of at least the given size.
func (p *Partial) Append(b []byte, block int) {
	n := min(len(b), cap(p.last)-len(p.last))
	p.last, b = append(p.last, b[:n]...), b[n:]
	if len(b) == 0 {
		return
	}
	if len(p.last) > 0 {
		p.full, p.fullSize = append(p.full, p.last), p.Len()
	}
	p.last = append(make([]byte, 0, max(block, len(b))), b...)
}

// Bytes joins the blocks. The result is valid until the next Reset.
func (p *Partial) Bytes() []byte {
	if p.full != nil {
		*p = Partial{last: slices.Concat(append(p.full, p.last)...)}
	}
	return p.last
}

// Reset empties p, and keeps at most BlockSize bytes for the next frame.
func (p *Partial) Reset() {
	*p = (Partial{last: p.last[:0]})
	if cap(p.last) > BlockSize {
		p.last = nil
	}
}
