package recording

import (
	"archive/tar"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/sluicemedia/sluice/internal/base/osfile"
	"github.com/sluicemedia/sluice/recording/spool"
)

// A chunk is one object of the backup of a running recording: a tar file with a chunkHeader,
// followed by the new bytes of each spool file. Closing a spool file also rewrites its front. The
// backup lacks that change, so a joined copy reads like the spool of a killed node.

const (
	chunkHeaderFile = "chunk.json"
	chunkFormat     = "spool-%04d-%06d.tar"
	maxChunkMedia   = 64 << 20 // bytes of spool files in one chunk
	maxChunkHeader  = 16 << 20 // bytes; enough for about half a million spool files
)

// errDamagedChunk means that a chunk is unusable, so that reading it again will not help.
var errDamagedChunk = errors.New("is damaged")

// chunkHeader is the first entry of a chunk.
type chunkHeader struct {
	Manifest Manifest `json:"manifest"` // with Ended set to the time of the chunk
	// Ends has the bytes of each spool file that this chunk and the earlier ones hold. The offset
	// of an entry is its end minus its size.
	Ends map[string]int64 `json:"ends"`
	// Limits are those of the node that wrote the chunk. Older releases omit them.
	Limits *retentionLimits `json:"limits,omitempty"`
}

// endsWithin reports whether spool files of these sizes have all the media up to this chunk.
func (h *chunkHeader) endsWithin(sizes map[string]int64) bool {
	for name, end := range h.Ends {
		if sizes[name] < end {
			return false
		}
	}
	return true
}

// chunkID identifies a chunk of a recording. Each leg numbers its chunks from 1.
type chunkID struct{ leg, number int }

func (c chunkID) String() string { return fmt.Sprintf(chunkFormat, c.leg, c.number) }

func parseChunkID(name string) (c chunkID, ok bool) {
	_, err := fmt.Sscanf(name, "spool-%d-%d.tar", &c.leg, &c.number)
	return c, err == nil && c.leg >= 0 && c.number > 0 && c.String() == name
}

// writeChunk writes the header, and the bytes of the spool files in dir from their ends in from
// to those in the header.
func writeChunk(w io.Writer, h *chunkHeader, dir string, from map[string]int64) error {
	text, err := json.Marshal(h)
	if err != nil {
		return err
	}
	out := tar.NewWriter(w)
	if err := out.WriteHeader(&tar.Header{Name: chunkHeaderFile, Mode: 0o600, Size: int64(len(text))}); err != nil {
		return err
	}
	if _, err := out.Write(text); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(h.Ends)) {
		if size := h.Ends[name] - from[name]; size > 0 {
			if err := writeChunkEntry(out, filepath.Join(dir, name), from[name], size); err != nil {
				return err
			}
		}
	}
	return out.Close()
}

func writeChunkEntry(out *tar.Writer, path string, offset, size int64) error {
	f, err := osfile.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // it was only read
	if err := out.WriteHeader(&tar.Header{Name: filepath.Base(path), Mode: 0o600, Size: size}); err != nil {
		return err
	}
	_, err = io.CopyN(out, io.NewSectionReader(f, offset, size), size)
	return err
}

// chunkReader reads a chunk. Its errors match errDamagedChunk, unless the source or the disk has failed.
type chunkReader struct {
	source    io.Reader
	sourceErr error // the last failure of source
	tar       *tar.Reader
}

func newChunkReader(source io.Reader) *chunkReader {
	r := &chunkReader{source: source}
	r.tar = tar.NewReader(r)
	return r
}

// Read reads the source for r.tar.
func (r *chunkReader) Read(b []byte) (int, error) {
	n, err := r.source.Read(b)
	if err != nil && err != io.EOF { // a wrapped EOF is a broken connection
		r.sourceErr = err
	}
	return n, err
}

func (r *chunkReader) explain(err error) error {
	if r.sourceErr != nil {
		return r.sourceErr
	}
	if _, isDisk := errors.AsType[*os.PathError](err); isDisk {
		return err
	}
	return fmt.Errorf("%w (%w)", errDamagedChunk, err)
}

// header reads the header, which must be that of the recording.
func (r *chunkReader) header(room, id string) (h chunkHeader, err error) {
	if _, err = r.tar.Next(); err == nil {
		err = json.NewDecoder(io.LimitReader(r.tar, maxChunkHeader)).Decode(&h)
	}
	switch {
	case err != nil:
	case h.Manifest.ID != id || h.Manifest.Room != room:
		err = errors.New("it belongs to another recording")
	default:
		err = h.Manifest.check()
	}
	if err != nil {
		return chunkHeader{}, r.explain(err)
	}
	return h, nil
}

// extract adds the entries that follow the header to the spool files in dir. sizes has the size
// of each of those, and is updated.
func (r *chunkReader) extract(h *chunkHeader, dir string, sizes map[string]int64) error {
	for left := int64(maxChunkMedia); ; {
		entry, err := r.tar.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return r.explain(err)
		}
		name, end := entry.Name, h.Ends[entry.Name]
		switch {
		case !isSpoolFile(name, len(h.Manifest.Nodes)):
			err = errors.New("an entry is not a spool file")
		case entry.Size > left:
			err = errors.New("it is too large")
		case end < entry.Size || end-entry.Size > sizes[name]:
			err = errors.New("it does not continue " + name)
		default:
			err = writeAt(dir, name, end-entry.Size, r.tar)
		}
		if err != nil {
			return r.explain(err)
		}
		left, sizes[name] = left-entry.Size, max(sizes[name], end)
	}
	if !h.endsWithin(sizes) {
		return r.explain(errors.New("it is incomplete"))
	}
	return nil
}

// writeAt copies r into a file in dir from an offset on. It creates the file if needed.
func writeAt(dir, name string, offset int64, r io.Reader) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }() // it only resolves the name
	f, err := root.OpenFile(name, os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.NewOffsetWriter(f, offset), r)
	return errors.Join(err, f.Sync(), f.Close())
}

// isSpoolFile reports whether name is that of a spool file of one of the first legs.
func isSpoolFile(name string, legs int) bool {
	var leg, n int
	_, err := fmt.Sscanf(name, "%d-%d", &leg, &n)
	return err == nil && leg >= 0 && leg < legs && name == spool.Name(leg, n)
}
