// Package backup saves a node's registry, configuration and key files in one archive, and restores
// them into an empty directory.
//
// The archive is a gzipped tar file. It has a manifest, the registry, and under node/ the files of
// the restored directory. Its configuration already names those files, and no others.
package backup

import (
	"archive/tar"
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"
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

// manifest describes an archive.
type manifest struct {
	Format  int       `json:"format"`
	Created time.Time `json:"created"`
	Moves   []Move    `json:"moves,omitempty"`
	// Files has the SHA-256 of each of the node's files by name, because repacking renews gzip's checksum.
	// The registry has a checksum of its own.
	Files map[string]string `json:"files,omitempty"`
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

// pack writes an archive of files.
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

func hashFile(path string) (string, error) {
	f, err := os.Open(path) //nolint:gosec // the caller has checked the name
	if err != nil {
		return "", err
	}
	defer func() { _ = f.Close() }() // read-only
	hash := sha256.New()
	_, err = io.Copy(hash, f)
	return hex.EncodeToString(hash.Sum(nil)), err
}
