package dvr

import (
	"context"
	"io"
)

// storeRangeSize is the most that a clip reads from the store with one request, in bytes.
const storeRangeSize = 4 << 20

// clipBuffers holds the ranges that a clip has read last, the latest first. It needs two, because
// the audio of a piece follows its video. A clip uses no cache, which it would only flush.
type clipBuffers struct {
	size   int64 // of each range
	ranges [2]mediaRange
}

type mediaRange struct {
	source *chunkReader // nil if data is not valid
	start  int64
	data   []byte
}

// growClipBuffers makes a clip's buffers fit some entries, and returns the bytes that this adds. They are
// allocated on their first use.
func (f *fetcher) growClipBuffers(b *clipBuffers, entries []entry) (added int) {
	before := b.size
	b.size = max(b.size, blockSize)
	if f.store != nil { // any chunk may move there during the download
		for _, e := range entries {
			b.size = max(b.size, min(e.index.mediaSize, storeRangeSize))
		}
	}
	return len(b.ranges) * int(b.size-before)
}

// chunkReader reads a chunk's media file. The readers of a clip are not safe for concurrent use.
type chunkReader struct {
	ctx     context.Context //nolint:containedctx // io.ReaderAt takes none
	fetcher *fetcher
	series  series
	chunk   heldChunk
	size    int64
	buffers *clipBuffers
}

// ReadAt implements io.ReaderAt.
func (r *chunkReader) ReadAt(b []byte, offset int64) (n int, err error) {
	for n < len(b) {
		at := offset + int64(n)
		if at >= r.size {
			return n, io.EOF
		}
		within := at % r.buffers.size
		data, err := r.load(at - within)
		if err != nil {
			r.fetcher.logBrokenDownload(r.ctx, r.series, err)
			return n, err
		}
		n += copy(b[n:], data[within:])
	}
	return n, nil
}

// load returns the range that begins at an offset.
func (r *chunkReader) load(start int64) ([]byte, error) {
	latest, other := &r.buffers.ranges[0], &r.buffers.ranges[1]
	if latest.source != r || latest.start != start {
		*latest, *other = *other, *latest
	}
	if latest.source == r && latest.start == start {
		return latest.data, nil
	}
	if latest.data == nil {
		latest.data = make([]byte, r.buffers.size)
	}
	*latest = mediaRange{start: start, data: latest.data[:min(r.buffers.size, r.size-start)]}
	if err := r.fetcher.readMedia(r.ctx, r.series, r.chunk, latest.data, start); err != nil {
		return nil, err
	}
	latest.source = r
	return latest.data, nil
}
