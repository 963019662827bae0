// Package backup saves a node's registry, configuration and key files in one archive, and restores
// them into an empty directory.
//
// The archive is a gzipped tar file. It has a manifest, the registry, and under node/ the files of
// the restored directory. Its configuration already names those files, and no others.
package backup

import (
	"archive/tar"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/sluicemedia/sluice/internal/base/atomicfile"
)

// Names in an archive.
const (
	manifestName = "sluice-backup.json"
	registryName = "registry.db"
	nodeDir      = "node"
	configName   = "sluice.yaml" // in nodeDir
	originalName = "sluice.yaml.orig"
)

const (
	format = 1

	maxSize         = 4 << 30 // bytes of all files, uncompressed
	maxFiles        = 1000
	maxManifestSize = 1 << 20
	maxPadding      = 1 << 20 // bytes after the last file
)

var (
	errForeign  = errors.New("not a file of sluice backup; restore a download of /v1/cluster/snapshot with sluice cluster recover --snapshot")
	errDamaged  = errors.New("the backup is damaged or incomplete")
	errTooLarge = fmt.Errorf("a backup may hold at most %d GiB in %d files", maxSize>>30, maxFiles)
)

// manifest is the first entry of an archive.
type manifest struct {
	Format  int       `json:"format"`
	Created time.Time `json:"created"`
	Moves   []Move    `json:"moves,omitempty"`
	// Files has the names of the node's files, so that a repacked archive cannot lack one unnoticed.
	Files []string `json:"files,omitempty"`
}

// Move is a path outside the node's directory that a restore replaces with one inside it.
type Move struct {
	Setting string `json:"setting"`
	From    string `json:"from"`
	To      string `json:"to"`
}

// file is an entry of an archive, and the path that has its content.
type file struct{ name, source string }

// quota counts the entries of an archive against its limits.
type quota struct{ files, size int64 }

func (q *quota) add(size int64) error {
	if q.files == maxFiles || size > maxSize-q.size {
		return errTooLarge
	}
	q.files++
	q.size += size
	return nil
}

// pack writes an archive of files, of which the manifest must be the first.
func pack(w io.Writer, files []file) error {
	compressed := gzip.NewWriter(w)
	archive := tar.NewWriter(compressed)
	var used quota
	for _, f := range files {
		if err := packFile(archive, f, &used); err != nil {
			return fmt.Errorf("add %s: %w", f.source, err)
		}
	}
	return errors.Join(archive.Close(), compressed.Close())
}

func packFile(archive *tar.Writer, f file, used *quota) error {
	source, err := os.Open(f.source)
	if err != nil {
		return err
	}
	defer func() { _ = source.Close() }() // read-only
	info, err := source.Stat()
	if err != nil {
		return err
	}
	if err := used.add(info.Size()); err != nil {
		return err
	}
	header := &tar.Header{Name: filepath.ToSlash(f.name), Mode: 0o600, Size: info.Size(), ModTime: info.ModTime().Truncate(time.Second)}
	if err := archive.WriteHeader(header); err != nil {
		return err
	}
	_, err = io.Copy(archive, source)
	return err
}

// unpack extracts an archive into an empty directory, and verifies its checksum.
func unpack(ctx context.Context, r io.Reader, dir string) (manifest, error) {
	compressed, err := gzip.NewReader(r)
	if errors.Is(err, gzip.ErrHeader) {
		return manifest{}, errForeign
	}
	if err != nil {
		return manifest{}, asDamage(err)
	}
	archive := tar.NewReader(compressed)
	m, err := readManifest(archive)
	if err != nil {
		return m, err
	}
	var used quota
	unpacked := map[string]bool{}
	for ctx.Err() == nil {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return m, cmp.Or(verifyEnd(compressed), m.checkComplete(unpacked))
		}
		if err != nil {
			return m, asDamage(err)
		}
		if err := used.add(header.Size); err != nil {
			return m, err
		}
		// Without links, a local name cannot lead out of dir.
		name, err := filepath.Localize(header.Name)
		if err != nil || header.Typeflag != tar.TypeReg {
			return m, fmt.Errorf("%w: %.200q is not a regular file inside the directory", errDamaged, header.Name)
		}
		if err := createFile(filepath.Join(dir, name), archive); err != nil {
			return m, asDamage(err)
		}
		unpacked[header.Name] = true
	}
	return m, ctx.Err()
}

func (m manifest) checkComplete(unpacked map[string]bool) error {
	for _, name := range m.Files {
		if !unpacked[name] {
			return fmt.Errorf("%w: it lacks %.200q", errDamaged, name)
		}
	}
	return nil
}

func readManifest(archive *tar.Reader) (m manifest, err error) {
	header, err := archive.Next()
	if errors.Is(err, tar.ErrHeader) || err == nil && header.Name != manifestName {
		return m, errForeign
	}
	if err == nil {
		err = json.NewDecoder(io.LimitReader(archive, maxManifestSize)).Decode(&m)
	}
	switch {
	case err != nil:
		return m, asDamage(err)
	case header.Size > maxManifestSize || m.Format < 1:
		return m, errDamaged
	case m.Format > format:
		return m, fmt.Errorf("the backup has format %d, which needs a newer version of sluice", m.Format)
	}
	return m, nil
}

// verifyEnd reads the rest of an archive, because gzip verifies its checksum only at the end.
func verifyEnd(compressed io.Reader) error {
	_, err := io.CopyN(io.Discard, compressed, maxPadding)
	switch {
	case errors.Is(err, io.EOF):
		return nil
	case err == nil:
		return fmt.Errorf("%w: data follows the last file", errDamaged)
	}
	return asDamage(err)
}

// asDamage marks an error as a fault of the archive, unless it is one of the file system.
func asDamage(err error) error {
	if _, ok := errors.AsType[*fs.PathError](err); ok && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return fmt.Errorf("%w: %w", errDamaged, err)
}

// createFile creates a file and its directories, which only the owner can read.
func createFile(path string, content io.Reader) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600) //nolint:gosec // the caller has checked the name
	if err != nil {
		return err
	}
	_, err = io.Copy(f, content)
	return errors.Join(err, f.Sync(), f.Close(), atomicfile.SyncDir(filepath.Dir(path)))
}
