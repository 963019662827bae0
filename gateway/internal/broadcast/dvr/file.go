package dvr

import (
	"context"
	"io"
	"slices"
	"time"
)

// emptySegment is a "free" box, which stands in for a piece that a rendition lacks.
const emptySegment = "\x00\x00\x00\x08free"

// File is a segment or an initialization section.
type File struct {
	*io.SectionReader
	Audience Audience
}

// open is Open for the chunks of one source and stream.
func (v View) open(ctx context.Context, source *policy, st stream, file string) (File, error) {
	name, ok := parseFileName(file)
	// A player gets a piece that has expired since it was listed, but none that was erased.
	earliest := max(v.now.add(-retained(v.room.DVR.Keep)), source.erased)
	if !ok || name.chunk.add(chunkLength) < earliest || name.chunk > v.now.add(time.Minute) {
		return File{}, errGone
	}
	id, isFormat, last := chunkID{name.chunk, st}, name.rendition == "", name.number+name.more
	if isFormat {
		last = 0
	}
	c, x, err := v.chunkWith(ctx, id, last)
	if err == nil && isFormat && name.number >= len(x.formats) { // the next piece may bring it
		c, x, err = v.chunkWith(ctx, id, c.count)
	}
	if err != nil {
		return File{}, err
	}
	earliest = max(earliest, source.hiddenBefore(c.chunk, v.now))
	r := &blockReader{ctx: ctx, fetcher: v.service.fetcher, series: v.series, chunk: c}
	switch {
	case isFormat && name.number < len(x.formats) && c.last >= earliest:
		r.parts = []filePart{{extent: x.formats[name.number].extent}}
	case name.isInit && !isFormat && c.last >= earliest, !isFormat && last < len(x.pieces) && x.pieces[name.number].Date >= earliest:
		r.parts = x.partsOf(name)
	}
	if len(r.parts) == 0 {
		return File{}, errGone
	}
	var size, generated int64
	for _, p := range r.parts {
		size, generated = size+p.Size, generated+int64(len(p.data))
	}
	if err := v.charge(int(min(size-generated, blockSize) + generated)); err != nil {
		return File{}, err
	}
	return File{io.NewSectionReader(r, 0, size), st.audience}, r.load(0) // so that a failure has a status
}

// filePart is an extent of a chunk's media, or data of that size.
type filePart struct {
	extent
	data []byte
}

func generatedPart(data []byte) filePart { return filePart{extent{Size: int64(len(data))}, data} }

// partsOf returns the content of a segment whose pieces are in x, or of a filler's initialization
// section. It returns nil if there is no such file.
func (x *index) partsOf(name fileName) (parts []filePart) {
	fill, isFiller := parseFiller(name.rendition)
	if name.isInit {
		if !isFiller {
			return nil
		}
		return []filePart{generatedPart(fill.format.Init)}
	}
	pieces := x.pieces[name.number:][:name.more+1]
	if pieces[name.more].Joined-pieces[0].Joined != name.more {
		return nil
	}
	for _, p := range pieces { // audio may begin within a segment
		if m := p.find(name.rendition); m != nil && name.more > 0 && !isFiller && x.formats[m.Format].isAudio() {
			fill, isFiller = parseFiller(fillerName(x.formats[m.Format].Track))
		}
	}
	for _, p := range pieces {
		switch m := p.find(name.rendition); {
		case m != nil:
			parts = append(parts, filePart{extent: m.extent})
		case isFiller:
			parts = append(parts, generatedPart(fill.fragment(p)))
		default:
			parts = append(parts, generatedPart([]byte(emptySegment)))
		}
	}
	return parts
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

// blockReader reads the parts of a file, and holds one block of them. It is not safe for
// concurrent use.
type blockReader struct {
	ctx     context.Context //nolint:containedctx // io.ReaderAt takes none
	fetcher *fetcher
	series  series
	chunk   heldChunk
	parts   []filePart

	start  int64 // of block, within the file
	block  []byte
	buffer []byte // for the blocks on this node
}

// ReadAt implements io.ReaderAt for ranges within the file.
func (r *blockReader) ReadAt(b []byte, offset int64) (n int, err error) {
	for n < len(b) {
		at := offset + int64(n)
		if at < r.start || at >= r.start+int64(len(r.block)) {
			if err := r.load(at); err != nil {
				r.fetcher.logBrokenDownload(r.ctx, r.series, err)
				return n, err
			}
		}
		n += copy(b[n:], r.block[at-r.start:])
	}
	return n, nil
}

// load gets the block that has an offset of the file.
func (r *blockReader) load(offset int64) (err error) {
	parts, within := r.parts, offset
	for ; within >= parts[0].Size; parts = parts[1:] {
		within -= parts[0].Size
	}
	if parts[0].data != nil {
		r.start, r.block = offset-within, parts[0].data
		return nil
	}
	r.start, within = offset-within%blockSize, within-within%blockSize
	e := extent{parts[0].Offset + within, min(blockSize, parts[0].Size-within)}
	if r.chunk.holder == r.fetcher.self { // the operating system has a cache for it
		r.buffer = slices.Grow(r.buffer[:0], int(e.Size))
		r.block = r.buffer[:e.Size]
		err = r.fetcher.readMedia(r.ctx, r.series, r.chunk, r.block, e.Offset)
	} else {
		r.block, err = r.fetcher.block(r.ctx, r.series, r.chunk, e)
	}
	if err != nil {
		r.block = nil
	}
	return err
}
