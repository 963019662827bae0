package backup

import (
	"archive/tar"
	"bufio"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/sluicemedia/sluice/internal/base/atomicfile"
)

const gzipMagic = "\x1f\x8b"

// unpack extracts an archive into an empty directory, and verifies its checksums. A browser may have
// decompressed it, and tar may have packed it again.
func unpack(ctx context.Context, r io.Reader, dir string) (manifest, error) {
	content, err := decompress(bufio.NewReader(r))
	if err == nil {
		err = extract(ctx, content, dir)
	}
	if err != nil {
		return manifest{}, err
	}
	m, err := readManifest(dir)
	if err != nil {
		return m, err
	}
	return m, m.verify(dir)
}

// decompress returns the tar file of an archive.
func decompress(r *bufio.Reader) (io.Reader, error) {
	const tarHeaderSize = 512
	switch head, err := r.Peek(tarHeaderSize); {
	case len(head) < len(gzipMagic):
		return nil, asDamage(err)
	case strings.HasPrefix(string(head), gzipMagic):
	case len(head) < tarHeaderSize:
		return nil, errForeign
	default:
		return r, nil
	}
	compressed, err := gzip.NewReader(r)
	if err != nil {
		return nil, asDamage(err)
	}
	return compressed, nil
}

func extract(ctx context.Context, content io.Reader, dir string) error {
	var used quota
	for archive := tar.NewReader(content); ctx.Err() == nil; {
		header, err := archive.Next()
		switch {
		case errors.Is(err, io.EOF):
			return verifyEnd(content)
		case errors.Is(err, tar.ErrHeader) && used.files == 0:
			return errForeign
		case err != nil:
			return asDamage(err)
		}
		if err := used.add(max(header.Size, 0)); err != nil {
			return err
		}
		if header.Typeflag == tar.TypeDir {
			continue
		}
		// Without links, a local name cannot lead out of dir.
		name, err := filepath.Localize(strings.TrimPrefix(header.Name, "./"))
		if err != nil || name == "." || header.Typeflag != tar.TypeReg {
			return fmt.Errorf("%w: %.200q is not a regular file inside the directory", errDamaged, header.Name)
		}
		if err := createFile(filepath.Join(dir, name), archive); err != nil {
			return asDamage(err)
		}
	}
	return ctx.Err()
}

func readManifest(dir string) (m manifest, err error) {
	f, err := os.Open(filepath.Join(dir, manifestName)) //nolint:gosec // a constant name
	if errors.Is(err, fs.ErrNotExist) {
		return m, errForeign
	} else if err != nil {
		return m, err
	}
	defer func() { _ = f.Close() }() // read-only
	switch err := json.NewDecoder(io.LimitReader(f, maxManifestSize)).Decode(&m); {
	case err != nil:
		return m, asDamage(err)
	case m.Format < 1:
		return m, errDamaged
	case m.Format > format:
		return m, fmt.Errorf("the backup has format %d, which needs a newer version of sluice", m.Format)
	}
	return m, nil
}

// verify compares the node's files in dir with their hashes.
func (m manifest) verify(dir string) error {
	for name, want := range m.Files {
		local, err := filepath.Localize(name)
		if err != nil {
			return asDamage(err)
		}
		switch got, err := hashFile(filepath.Join(dir, local)); {
		case errors.Is(err, fs.ErrNotExist):
			return fmt.Errorf("%w: it lacks %.200q", errDamaged, name)
		case err != nil:
			return err
		case got != want:
			return fmt.Errorf("%w: %.200q was changed", errDamaged, name)
		}
	}
	return nil
}

// verifyEnd reads the rest of an archive, because gzip verifies its checksum only at the end.
func verifyEnd(content io.Reader) error {
	_, err := io.CopyN(io.Discard, content, maxPadding)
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
