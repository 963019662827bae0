package dvr

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/sluicemedia/sluice/internal/base/atomicfile"
	"github.com/sluicemedia/sluice/internal/base/objectstore"
	"github.com/sluicemedia/sluice/internal/base/osfile"
	"github.com/sluicemedia/sluice/internal/base/workset"
)

const (
	// openDir holds the indexes of the open chunks, so that a start reads nothing else.
	openDir = "open"
	// maxDiskReads limits the threads that a hung disk can block.
	maxDiskReads = 32
)

// disk holds this node's chunks, as SERIES/DAY/NAME. It is safe for concurrent use.
type disk struct {
	dir     string // literal, because the names below it begin with those of rooms
	log     *slog.Logger
	reads   semaphore
	changed *workset.Set // folders, as SERIES/DAY, that have gained or lost a closed chunk

	versions folderVersions

	dirs    sync.Mutex        // keeps a directory from being removed before its first file exists, and guards writing
	writing map[string]folder // of the chunks that this node has open, by the paths of their indexes
}

func newDisk(dir string, log *slog.Logger) *disk {
	return &disk{dir: osfile.Literal(dir), log: log, reads: make(semaphore, maxDiskReads), changed: workset.New(), writing: map[string]folder{}}
}

func (d *disk) path(f folder, file string) string {
	return filepath.Join(d.dir, f.seriesName(), f.day, file)
}

func (d *disk) openIndexPath(s series, id chunkID) string {
	return filepath.Join(d.dir, openDir, s.seriesName()+"+"+id.baseName()+indexSuffix)
}

func (d *disk) noteChange(f folder) { d.changed.Add(f.seriesName() + "/" + f.day) }

// readNames returns the names in a directory, which need not exist.
func readNames(dir string) ([]string, error) {
	f, err := os.Open(dir) //nolint:gosec // below --dvr-dir, by names that were validated
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // it was only read
	return f.Readdirnames(0)
}

// folders returns all folders.
func (d *disk) folders() (list []folder, err error) {
	names, err := readNames(d.dir)
	for _, name := range names {
		if _, ok := parseSeries(name); !ok {
			continue
		}
		days, dayErr := readNames(filepath.Join(d.dir, name))
		err = errors.Join(err, dayErr)
		for _, day := range days {
			if f, ok := parseFolder(name, day); ok {
				list = append(list, f)
			}
		}
	}
	return list, err
}

// list returns the closed chunks of a folder, the oldest first.
func (d *disk) list(ctx context.Context, f folder) (list []chunk, err error) {
	if err := d.reads.acquire(ctx); err != nil {
		return nil, err
	}
	defer d.reads.release()
	names, err := readNames(d.path(f, ""))
	for _, name := range names {
		if c, ok := parseChunk(name); ok {
			list = append(list, c)
		}
	}
	slices.SortFunc(list, compareChunks)
	return list, err
}

// readIndex passes the index of a chunk to read. The chunk may have grown or been closed since c was listed.
func (d *disk) readIndex(ctx context.Context, s series, c chunk, read func(*io.SectionReader) error) error {
	f := c.folder(s)
	for _, path := range []string{d.path(f, c.name()), d.openIndexPath(s, c.chunkID)} {
		if err := d.withIndexFile(ctx, path, read); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	list, err := d.list(ctx, f)
	if err != nil {
		return err
	}
	i, found := slices.BinarySearchFunc(list, c, compareChunks)
	if !found {
		return fs.ErrNotExist
	}
	return d.withIndexFile(ctx, d.path(f, list[i].name()), read)
}

func (d *disk) withIndexFile(ctx context.Context, path string, read func(*io.SectionReader) error) error {
	if err := d.reads.acquire(ctx); err != nil {
		return err
	}
	defer d.reads.release()
	return withIndexFile(path, read)
}

func withIndexFile(path string, read func(*io.SectionReader) error) error {
	f, err := osfile.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // it was only read
	info, err := f.Stat()
	if err != nil {
		return err
	}
	return read(io.NewSectionReader(f, 0, min(info.Size(), maxIndexSize)))
}

func readIndexFile(path string) (b []byte, err error) {
	err = withIndexFile(path, func(r *io.SectionReader) (err error) {
		b, err = readBytes(r, r.Size())
		return err
	})
	return b, err
}

func readBytes(r io.Reader, size int64) ([]byte, error) {
	b := make([]byte, size)
	_, err := io.ReadFull(r, b)
	return b, err
}

// readMedia fills b from an offset in a chunk's media file.
func (d *disk) readMedia(ctx context.Context, s series, c chunk, b []byte, offset int64) error {
	if err := d.reads.acquire(ctx); err != nil {
		return err
	}
	defer d.reads.release()
	f, err := osfile.Open(d.path(c.folder(s), c.mediaName()))
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // it was only read
	_, err = io.ReadFull(io.NewSectionReader(f, offset, int64(len(b))), b)
	return err
}

// remove deletes a closed chunk. Its index goes last, so that a crash leaves no file unlisted.
func (d *disk) remove(s series, c chunk) error {
	f := c.folder(s)
	d.versions.change(f)
	defer d.noteChange(f)
	return d.removeFiles(f, d.path(f, c.mediaName()+objectstore.NoteSuffix), d.path(f, c.mediaName()), d.path(f, c.name()))
}

// removeFiles deletes files in order, and then a folder's directories if they are empty.
func (d *disk) removeFiles(f folder, paths ...string) error {
	for _, path := range paths {
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	d.dirs.Lock()
	defer d.dirs.Unlock()
	if dir := d.path(f, ""); os.Remove(dir) == nil {
		_ = os.Remove(filepath.Dir(dir)) // fails if the series has another day
	}
	return nil
}

// recoverOpen closes the chunks that the last run left open.
func (d *disk) recoverOpen() {
	names, err := readNames(filepath.Join(d.dir, openDir))
	for _, name := range names {
		name, isIndex := strings.CutSuffix(name, indexSuffix)
		seriesName, idName, _ := strings.Cut(name, "+")
		s, seriesOK := parseSeries(seriesName)
		if id, ok := parseChunkID(idName); ok && seriesOK && isIndex && !d.isWriting(s, id) {
			err = errors.Join(err, d.recoverChunk(s, id))
		}
	}
	if err != nil {
		d.log.Warn("the last minutes of a room's stored past could not be recovered", "dir", d.dir, "err", err)
	}
}

func (d *disk) isWriting(s series, id chunkID) bool {
	d.dirs.Lock()
	defer d.dirs.Unlock()
	_, ok := d.writing[d.openIndexPath(s, id)]
	return ok
}

// writtenFolders returns the folders in which this node has a chunk open.
func (d *disk) writtenFolders() map[folder]bool {
	d.dirs.Lock()
	defer d.dirs.Unlock()
	set := make(map[folder]bool, len(d.writing))
	for _, f := range d.writing {
		set[f] = true
	}
	return set
}

// recoverChunk cuts an open chunk back to its last complete piece, and closes it.
func (d *disk) recoverChunk(s series, id chunkID) error {
	c := chunk{chunkID: id}
	indexPath, mediaPath := d.openIndexPath(s, id), d.path(c.folder(s), c.mediaName())
	b, err := readIndexFile(indexPath)
	if err != nil {
		return err
	}
	var mediaSize int64
	if info, err := os.Stat(mediaPath); err == nil {
		mediaSize = info.Size()
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	x := parseIndex(b, mediaSize)
	for _, p := range x.pieces {
		c.add(p)
	}
	c.keep = x.Keep
	return d.closeChunk(s, c, x.size, x.mediaSize)
}

// closeChunk cuts the files of an open chunk to their valid sizes, and moves its index beside its
// media. It removes a chunk without pieces.
func (d *disk) closeChunk(s series, c chunk, indexSize, mediaSize int64) error {
	f := c.folder(s)
	indexPath, mediaPath := d.openIndexPath(s, c.chunkID), d.path(f, c.mediaName())
	if c.count == 0 {
		return d.removeFiles(f, mediaPath, indexPath)
	}
	c.bytes = indexSize + mediaSize
	defer d.noteChange(f)
	if err := errors.Join(os.Truncate(indexPath, indexSize), os.Truncate(mediaPath, mediaSize), d.moveIndex(indexPath, d.path(f, c.name()), indexSize)); err != nil {
		return fmt.Errorf("close a chunk: %w", err)
	}
	return nil
}

// moveIndex renames an index of a size, or else copies it, so that its chunk can be played and deleted.
// Windows does not rename a file that another program has open. recoverOpen removes the original.
func (d *disk) moveIndex(from, to string, size int64) error {
	renameErr := osfile.Rename(from, to)
	if renameErr == nil {
		return nil
	}
	index, err := readIndexFile(from)
	if err == nil {
		err = atomicfile.WriteFile(to, index[:min(size, int64(len(index)))])
	}
	if err != nil {
		return errors.Join(renameErr, err)
	}
	d.log.Debug("the index of a chunk was copied", "err", renameErr)
	return nil
}

// semaphore limits concurrent work to its capacity.
type semaphore chan struct{}

func (s semaphore) acquire(ctx context.Context) error {
	select {
	case s <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s semaphore) release() { <-s }
