package dvr

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"
)

// The media files of a playlist are named CHUNK-PIECE-RENDITION.m4s and CHUNK-FORMAT.mp4. CHUNK is
// when the chunk begins, in base 36, and the numbers count within it.
const (
	pieceSuffix = ".m4s"
	initSuffix  = ".mp4"
	maxFileName = 128 // bytes
)

// emptySegment is a "free" box, the content of a gap. ffmpeg and Chromium's own player ignore
// EXT-X-GAP.
const emptySegment = "\x00\x00\x00\x08free"

func appendPieceName(b []byte, chunk millis, number int, rendition string) []byte {
	b = append(strconv.AppendInt(b, int64(chunk), 36), '-')
	b = append(strconv.AppendInt(b, int64(number), 10), '-')
	return append(append(b, rendition...), pieceSuffix...)
}

func initName(chunk millis, format int) string {
	return fmt.Sprintf("%s-%d%s", strconv.FormatInt(int64(chunk), 36), format, initSuffix)
}

// parseFileName returns the parts of a name. rendition is "" for an initialization section.
func parseFileName(file string) (chunk millis, number int, rendition string, ok bool) {
	fields := strings.SplitN(strings.TrimSuffix(strings.TrimSuffix(file, pieceSuffix), initSuffix), "-", 3)
	if len(fields) < 2 || len(file) > maxFileName {
		return 0, 0, "", false
	}
	from, _ := strconv.ParseInt(fields[0], 36, 64) // the comparisons below fail
	number, _ = strconv.Atoi(fields[1])
	if len(fields) == 2 {
		return millis(from), number, "", file == initName(millis(from), number)
	}
	return millis(from), number, fields[2], fields[2] != "" && file == string(appendPieceName(nil, millis(from), number, fields[2]))
}

// File is a piece or an initialization section.
type File struct {
	*io.SectionReader
	Audience Audience
}

// open is Open for the chunks of one source and stream.
func (v View) open(ctx context.Context, source *policy, st stream, file string) (File, error) {
	from, number, rendition, ok := parseFileName(file)
	// A player gets a piece that has expired since it was listed, but none that was erased.
	earliest := max(v.now.add(-retained(v.room.DVR.Keep)), source.erased)
	if !ok || from.add(chunkLength) < earliest || from > v.now.add(time.Minute) {
		return File{}, errGone
	}
	id, piece := chunkID{from, st}, number
	if rendition == "" {
		piece = 0
	}
	c, x, err := v.chunkWith(ctx, id, piece)
	if err == nil && rendition == "" && number >= len(x.formats) { // the next piece may bring it
		c, x, err = v.chunkWith(ctx, id, c.count)
	}
	if err != nil {
		return File{}, err
	}
	earliest = max(earliest, source.hiddenBefore(c.chunk, v.now))
	var content extent
	switch {
	case rendition == "" && number < len(x.formats) && c.last >= earliest:
		content = x.formats[number].extent
	case rendition == "" || number >= len(x.pieces) || x.pieces[number].Date < earliest:
		return File{}, errGone
	case x.pieces[number].find(rendition) == nil:
		return File{io.NewSectionReader(strings.NewReader(emptySegment), 0, int64(len(emptySegment))), st.audience}, nil
	default:
		content = x.pieces[number].find(rendition).extent
	}
	if err := v.charge(int(min(content.Size, blockSize))); err != nil {
		return File{}, err
	}
	r := &blockReader{ctx: ctx, fetcher: v.service.fetcher, series: v.series, chunk: c, content: content}
	return File{io.NewSectionReader(r, 0, content.Size), st.audience}, r.load(0) // so that a failure has a status
}

// chunkWith returns a chunk and its index, if possible with the piece that has a number in it.
func (v View) chunkWith(ctx context.Context, id chunkID, piece int) (heldChunk, *index, error) {
	c, err := v.service.lister.find(ctx, v.series, id, piece)
	if err != nil {
		return c, nil, err
	}
	x, err := v.index(ctx, &c)
	return c, x, err
}

// blockReader reads an extent of a chunk, and holds one block of it. It is not safe for
// concurrent use.
type blockReader struct {
	ctx     context.Context //nolint:containedctx // io.ReaderAt takes none
	fetcher *fetcher
	series  series
	chunk   heldChunk
	content extent

	start int64 // of block, within content
	block []byte
}

// ReadAt implements io.ReaderAt for ranges within the extent.
func (r *blockReader) ReadAt(b []byte, offset int64) (n int, err error) {
	for n < len(b) {
		at := offset + int64(n)
		if at < r.start || at >= r.start+int64(len(r.block)) {
			if err := r.load(at - at%blockSize); err != nil {
				r.fetcher.logBrokenDownload(r.ctx, r.series, err)
				return n, err
			}
		}
		n += copy(b[n:], r.block[at-r.start:])
	}
	return n, nil
}

func (r *blockReader) load(start int64) (err error) {
	e := extent{r.content.Offset + start, min(blockSize, r.content.Size-start)}
	r.start = start
	if r.chunk.holder == r.fetcher.self { // the operating system has a cache for it
		r.block = slices.Grow(r.block[:0], int(e.Size))[:e.Size]
		err = r.fetcher.readMedia(r.ctx, r.series, r.chunk, r.block, e.Offset)
	} else {
		r.block, err = r.fetcher.block(r.ctx, r.series, r.chunk, e)
	}
	if err != nil {
		r.block = nil
	}
	return err
}
