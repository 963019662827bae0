package dvr

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/sluicemedia/sluice/internal/base/atomicfile"
	"github.com/sluicemedia/sluice/internal/broadcast/hls/packager"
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
	formats              map[digest]int // by their initialization section
}

// create starts a chunk for a piece, which it does not add.
func (d *disk) create(s series, st stream, keep int, first packager.Piece) (*openChunk, error) {
	c := &openChunk{chunk: chunk{chunkID: chunkID{millisOf(first.Date), st}, keep: keep}, series: s, disk: d, formats: map[digest]int{}}
	if err := c.createFiles(); err != nil {
		return nil, errors.Join(err, c.close())
	}
	record, err := appendRecord(nil, header{
		Version: formatVersion, Room: s.room, Started: s.started, Generation: st.generation, Audience: st.audience, Keep: keep, Target: int(first.Target / time.Second),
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
		return os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600) //nolint:gosec // below --dvr-dir, by names that were validated
	}
	c.disk.dirs.Lock()
	defer c.disk.dirs.Unlock()
	c.index, err = create(c.disk.openIndexPath(c.series, c.chunkID))
	if err == nil {
		c.media, err = create(c.disk.path(c.folder(c.series), c.mediaName()))
	}
	return err
}

// append stores the next piece. After an error the chunk can only be closed.
func (c *openChunk) append(p packager.Piece) error {
	stored := piece{Number: p.Number, Date: millisOf(p.Date), Position: p.Position, Duration: p.Duration, Discontinuity: p.Discontinuity, OffAir: p.OffAir}
	var data [][]byte
	var tables []byte
	end := c.mediaSize
	place := func(size int, parts ...[]byte) extent {
		data, end = append(data, parts...), end+int64(size)
		return extent{end - int64(size), int64(size)}
	}
	for _, m := range p.Media {
		key := sha256.Sum256(m.Init)
		number, known := c.formats[key]
		if !known {
			number = len(c.formats)
			c.formats[key] = number
			stored.Formats = append(stored.Formats, format{place(len(m.Init), m.Init), m.Codecs, m.Track})
		}
		before := len(tables)
		tables = appendTable(tables, m.Frames)
		stored.Media = append(stored.Media, media{
			extent: place(m.Size, m.Segments...), Rendition: m.Rendition, Hidden: m.Hidden, Format: number, Frames: len(m.Frames), Table: len(tables) - before,
		})
	}
	record, err := appendRecord(nil, stored, tables)
	if err != nil {
		return err
	}
	if c.indexSize+int64(len(record)) > maxIndexSize {
		return fmt.Errorf("a piece has an index of %d bytes, which is too large", len(record))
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
	c.bytes = c.indexSize + c.mediaSize
	return nil
}

func writeAndSync(f *os.File, parts ...[]byte) error {
	for _, b := range parts {
		if _, err := f.Write(b); err != nil {
			return err
		}
	}
	return f.Sync()
}

// isFull reports whether the chunk takes no piece that begins at a time.
func (c *openChunk) isFull(next millis, maxBytes int64) bool {
	return next.sub(c.from) >= chunkLength || c.count == maxPieces || c.indexSize > maxIndexSize/2 || c.bytes >= maxBytes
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
	err := c.index.Close()
	if c.media == nil {
		return errors.Join(err, os.Remove(c.index.Name()))
	}
	return errors.Join(err, c.media.Close(), c.disk.closeChunk(c.series, c.chunk, c.indexSize, c.mediaSize))
}
