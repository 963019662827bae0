package mp4

import (
	"errors"
	"fmt"
	"io"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

const (
	blockSize = 256 << 10
	// Each half second of a source is read once for video and again for audio. This
	// many blocks cache half a second at 64 Mbit/s.
	blockCount = 16
)

// block is a cached piece of a source.
type block struct {
	source uint16
	number int64  // offset in blocks; -1 if unused
	data   []byte // shorter than blockSize where the source ends or fails
	err    error  // why it is shorter
	used   int64  // reader.uses at the last access, for LRU eviction
}

// reader reads samples through a block cache.
type reader struct {
	sources []io.ReaderAt
	blocks  []block
	uses    int64
}

func newReader(sources []io.ReaderAt) *reader {
	r := &reader{sources: sources, blocks: make([]block, blockCount)}
	for i := range r.blocks {
		r.blocks[i].number = -1
	}
	return r
}

// copy writes a sample to w.
func (r *reader) copy(w io.Writer, s *frames.Sample) error {
	for at, end := s.Offset, s.Offset+int64(s.Size); at < end; {
		b := r.block(s.Source, at/blockSize)
		from, to := at%blockSize, min(end-at/blockSize*blockSize, blockSize)
		if to > int64(len(b.data)) {
			return fmt.Errorf("source %d ends at byte %d, want %d bytes from offset %d: %w",
				s.Source, b.number*blockSize+int64(len(b.data)), s.Size, s.Offset, b.err)
		}
		if _, err := w.Write(b.data[from:to]); err != nil {
			return err
		}
		at += to - from
	}
	return nil
}

func (r *reader) block(source uint16, number int64) *block {
	r.uses++
	oldest := &r.blocks[0]
	for i := range r.blocks {
		b := &r.blocks[i]
		if b.number == number && b.source == source {
			b.used = r.uses
			return b
		}
		if b.used < oldest.used {
			oldest = b
		}
	}
	b := oldest
	if b.data == nil {
		b.data = make([]byte, blockSize)
	}
	n, err := r.sources[source].ReadAt(b.data[:blockSize], number*blockSize)
	if n < blockSize && (err == nil || errors.Is(err, io.EOF)) {
		err = io.ErrUnexpectedEOF
	}
	b.source, b.number, b.data, b.err, b.used = source, number, b.data[:n], err, r.uses
	return b
}
