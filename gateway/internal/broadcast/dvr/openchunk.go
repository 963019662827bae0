package dvr

import (
	"bufio"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/dvr/segmenter"
	"github.com/sluicemedia/sluice/internal/base/atomicfile"
)

// digest stands in a map's key for bytes whose number a publisher chooses.
type digest = [sha256.Size]byte

// openChunk is a chunk that takes pieces. One goroutine uses it.
type openChunk struct {
	chunk
	series series
	disk   *disk

	index, media         *os.File
	indexSize, mediaSize int64          // up to the last complete piece
	begun                int64          // the bytes after that, of the first rendition of the next piece
	joined               int            // of the last piece
	formats              map[digest]int // by their initialization section
}

// create starts a chunk for a piece, which it does not add.
func (d *disk) create(s series, st stream, keep int, first segmenter.Piece) (*openChunk, error) {
	c := &openChunk{chunkID: chunkID{millisOf(first.Date), st}, keep: keep, series: s, disk: d, formats: map[digest]int{}}
	if err := c.createFiles(); err != nil {
		return nil, errors.Join(err, c.close())
	}
	record, err := appendRecord(nil, header{
		Version: formatVersion, Room: s.room, Started: s.started, Generation: st.generation, Audience: st.audience, Keep: keep, Target: int(segmenter.TargetDuration / time.Second),
	}, nil)
	if err == nil {
		err = writeAndSync(c.index, record)
	}
	dayDir := filepath.Dir(c.media.Name())
	for _, dir := range []string{filepath.Dir(c.index.Name()), dayDir, filepath.Dir(dayDir), d.dir} {
		err = errors.Join(err, atomicfile.SyncDir(dir))
	}
	if err != nil {
		return nil, errors.Join(err, c.close())
	}
	c.indexSize = int64(len(record))
	return c, nil
}

// createFiles creates the index first, so that a crash leaves no file unlisted.
func (c *openChunk) createFiles() (err error) {
	create := func(path string) (*os.File, error) {
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			return nil, err
		}
		return os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600) //nolint:gosec // below --dvr-dir, by names that were validated
	}
	c.disk.dirs.Lock()
	defer c.disk.dirs.Unlock()
	c.index, err = create(c.disk.openIndexPath(c.series, c.chunkID))
	if err == nil {
		c.disk.writing[c.index.Name()] = c.folder(c.series)
		c.media, err = create(c.disk.path(c.folder(c.series), c.mediaName()))
	}
	return err
}

// extend writes a partial step of the next piece. After an error the chunk can only be closed.
func (c *openChunk) extend(p segmenter.Piece) error {
	c.begun += int64(p.Media[0].Size)
	return write(c.media, p.Media[0].Data)
}

// takeBegun copies the partial steps of the next piece from another chunk.
func (c *openChunk) takeBegun(from *openChunk) (err error) {
	c.begun, err = io.Copy(c.media, io.NewSectionReader(from.media, from.mediaSize, from.begun))
	return err
}

// append completes the next piece. After an error the chunk can only be closed.
func (c *openChunk) append(p segmenter.Piece) error {
	stored := piece{
		Number: p.Number, Date: millisOf(p.Date), Position: p.Position, Duration: p.Duration, Discontinuity: p.Discontinuity,
		Joined: p.Joined, Continues: p.Continues, OffAir: p.OffAir,
	}
	var data [][]byte
	var tables []byte
	end := c.mediaSize
	place := func(size int, parts ...[]byte) extent {
		data, end = append(data, parts...), end+int64(size)
		return extent{end - int64(size), int64(size)}
	}
	for _, m := range p.Media {
		content := place(int(c.begun)+m.Size, m.Data...)
		c.begun = 0
		key := sha256.Sum256(m.Format.Init)
		number, known := c.formats[key]
		if !known {
			number = len(c.formats)
			c.formats[key] = number
			stored.Formats = append(stored.Formats, format{place(len(m.Format.Init), m.Format.Init), m.Format.Codecs, m.Format.Track})
		}
		before := len(tables)
		tables = appendTable(tables, m.Frames)
		stored.Media = append(stored.Media, media{
			extent: content, Rendition: m.Rendition, Format: number, Frames: len(m.Frames), Table: len(tables) - before,
		})
	}
	record, err := appendRecord(nil, stored, tables)
	if err != nil {
		return err
	}
	if c.indexSize+int64(len(record)) > maxIndexSize {
		return fmt.Errorf("a segment has an index of %d bytes, which is too large", len(record))
	}
	// The media is durable before the record that refers to it.
	if err := writeAndSync(c.media, data...); err != nil {
		return err
	}
	if err := writeAndSync(c.index, record); err != nil {
		return err
	}
	c.add(stored)
	c.indexSize, c.mediaSize = c.indexSize+int64(len(record)), end
	c.bytes, c.joined = c.indexSize+c.mediaSize, p.Joined
	return nil
}

// writeBuffers has the buffers that turn the frames of a fragment into few system calls.
var writeBuffers = sync.Pool{New: func() any { return bufio.NewWriterSize(nil, 128<<10) }}

func write(f *os.File, parts [][]byte) error {
	w, _ := writeBuffers.Get().(*bufio.Writer)
	defer writeBuffers.Put(w)
	w.Reset(f)
	for _, b := range parts {
		_, _ = w.Write(b) // Flush returns the error
	}
	return w.Flush()
}

func writeAndSync(f *os.File, parts ...[]byte) error {
	if err := write(f, parts); err != nil {
		return err
	}
	return f.Sync()
}

// isFull reports whether the chunk does not take a piece. A segment cannot continue in another
// chunk, so a chunk ends between two if possible.
func (c *openChunk) isFull(next segmenter.Piece, maxBytes int64) bool {
	age := millisOf(next.Date).sub(c.from)
	if next.Joined > c.joined {
		maxBytes *= 2
	} else if next.Joined > 0 {
		age += segmenter.MaxSegment
	}
	return age >= chunkLength || c.count == maxPieces || c.indexSize > maxIndexSize/2 || c.bytes >= maxBytes
}

// isRemoved reports whether something else has removed the chunk's media. Writes would still succeed.
func (c *openChunk) isRemoved() bool {
	_, err := os.Stat(c.media.Name())
	return errors.Is(err, os.ErrNotExist)
}

// close ends the chunk after its last complete piece.
func (c *openChunk) close() error {
	if c.index == nil {
		return nil
	}
	defer func() {
		c.disk.dirs.Lock()
		defer c.disk.dirs.Unlock()
		delete(c.disk.writing, c.index.Name())
	}()
	err := c.index.Close()
	if c.media == nil {
		return errors.Join(err, os.Remove(c.index.Name()))
	}
	return errors.Join(err, c.media.Close(), c.disk.closeChunk(c.series, c.chunk, c.indexSize, c.mediaSize))
}
