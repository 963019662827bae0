package mp4

import (
	"bufio"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

// file is the layout of a file, computed before anything is written.
type file struct {
	created      time.Time
	tracks       []*track
	chunks       []chunk
	data         int64 // total bytes of the samples
	start        int64 // file offset of the sample data
	largeOffsets bool  // chunk offsets need 64 bits
	boxes        boxWriter
}

// Write writes a movie sequentially: first the sample tables, then the data, which it
// reads from m.Sources as needed. Tracks without samples are omitted. MP4 cannot hold
// VP8. Write allocates less memory than m.Samples occupies. For video that begins late,
// see [frames.Movie.WithEarlyPictures].
func Write(w io.Writer, m *frames.Movie) error { return WriteRange(w, m, 0, math.MaxInt64) }

// WriteRange writes at most length bytes of the output of Write, from an offset. It reads only
// the samples in that range.
func WriteRange(w io.Writer, m *frames.Movie, offset, length int64) error {
	if offset < 0 || length < 0 {
		return fmt.Errorf("mp4: invalid range of %d bytes from %d", length, offset)
	}
	f, err := plan(m.WithEarlyPictures())
	if err != nil {
		return err
	}
	out := bufio.NewWriterSize(w, blockSize)
	part := &rangeWriter{out, offset, length}
	head := bufio.NewWriter(part)
	f.boxes.rewind(head)
	f.head(&f.boxes)
	_ = head.Flush() // out keeps the error
	r := newReader(m.Sources)
	for _, c := range f.chunks {
		for i := c.first; i < c.first+c.count; i++ {
			s := *c.track.sample(i)
			from, to := part.advance(int64(s.Size))
			s.Offset, s.Size = s.Offset+from, uint32(to-from)
			if err := r.copy(out, &s); err != nil {
				return fmt.Errorf("mp4: track %d: sample at %v: %w", s.Track, s.Time, err)
			}
		}
	}
	if err := out.Flush(); err != nil {
		return fmt.Errorf("mp4: write: %w", err)
	}
	return nil
}

// rangeWriter passes on a range of what is written to it.
type rangeWriter struct {
	w          io.Writer
	skip, left int64 // the bytes that remain before the range, and in it
}

// advance returns which of the next size bytes are in the range.
func (r *rangeWriter) advance(size int64) (from, to int64) {
	from = min(r.skip, size)
	to = from + min(r.left, size-from)
	r.skip, r.left = r.skip-from, r.left-(to-from)
	return from, to
}

func (r *rangeWriter) Write(b []byte) (int, error) {
	from, to := r.advance(int64(len(b)))
	if _, err := r.w.Write(b[from:to]); err != nil {
		return 0, err
	}
	return len(b), nil
}

// Size returns the number of bytes that Write writes for a movie, or its error. It reads no source.
func Size(m *frames.Movie) (int64, error) {
	f, err := plan(m.WithEarlyPictures())
	if err != nil {
		return 0, err
	}
	return f.end(), nil
}

// plan lays out a file and measures the boxes that precede the data.
func plan(m *frames.Movie) (*file, error) {
	tracks, err := split(m)
	if err != nil {
		return nil, err
	}
	f := &file{created: m.Created, tracks: tracks}
	f.chunks, f.data = interleave(tracks)
	f.measure()
	if f.end() > maxUint32 {
		f.largeOffsets = true // this enlarges the offset tables
		f.measure()
	}
	if f.start > maxUint32 {
		return nil, fmt.Errorf("mp4: tables of %d bytes are too large", f.start)
	}
	return f, nil
}

func (f *file) measure() {
	f.boxes = boxWriter{}
	f.head(&f.boxes)
	f.start = f.boxes.written
}

// end returns the size of the file.
func (f *file) end() int64 { return f.start + f.data }

// head writes everything that precedes the sample data.
func (f *file) head(b *boxWriter) {
	f.brands(b)
	f.moov(b)
	if size := f.data + 8; size <= maxUint32 {
		b.u32(uint32(size))
		b.text("mdat")
		return
	}
	b.u32(1) // a 64-bit size follows the type
	b.text("mdat")
	b.u64(uint64(f.data) + 16)
}
