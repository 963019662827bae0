package parquet

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/sluicemedia/sluice/internal/base/atomicfile"
	"github.com/sluicemedia/sluice/internal/base/diskspace"
	"github.com/sluicemedia/sluice/internal/base/osfile"
)

// directory is a destination in the file system. Its group may read the files, since queries
// rarely run as the node's user.
type directory string

func openDirectory(path string) (directory, error) {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist): // put creates it
	case err != nil:
		return "", err
	case !info.IsDir():
		return "", fmt.Errorf("%s is not a directory", path)
	}
	return directory(path), nil
}

func (d directory) put(ctx context.Context, key, file string) error {
	name := filepath.Join(string(d), filepath.FromSlash(key))
	return runUntilDone(ctx, func() error {
		if free, known := diskspace.Free(string(d)); known && free < diskspace.Reserve { // it may be the registry's disk
			return diskspace.ErrLow
		}
		if err := os.MkdirAll(filepath.Dir(name), 0o750); err != nil {
			return err
		}
		// Spark, Trino and Arrow skip names that begin with a dot, and *.parquet does not match.
		temp := filepath.Join(filepath.Dir(name), "."+filepath.Base(name)+".tmp")
		err := errors.Join(copyFile(temp, file), ctx.Err())
		if err == nil {
			err = osfile.Rename(temp, name)
		}
		if err != nil {
			_ = os.Remove(temp) // the next attempt would overwrite it
			return err
		}
		return errors.Join(atomicfile.SyncDir(filepath.Dir(name)), atomicfile.SyncDir(string(d)))
	})
}

func (d directory) check(ctx context.Context) error {
	return runUntilDone(ctx, func() error {
		if err := os.MkdirAll(string(d), 0o750); err != nil {
			return err
		}
		f, err := os.CreateTemp(string(d), ".check-*")
		if err != nil {
			return err
		}
		return errors.Join(f.Close(), os.Remove(f.Name()))
	})
}

func (directory) close() {}

// runUntilDone returns the result of f, or abandons f when ctx is done. A system call on an
// unreachable network file system cannot be interrupted, and must not keep the node from stopping.
func runUntilDone(ctx context.Context, f func() error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	result := make(chan error, 1)
	go func() { result <- f() }()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func copyFile(to, from string) error {
	src, err := os.Open(from) //nolint:gosec // a file of the outbox
	if err != nil {
		return err
	}
	defer func() { _ = src.Close() }() // it was only read

	dst, err := os.OpenFile(to, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o640) //nolint:gosec // see directory
	if err != nil {
		return err
	}
	if _, err = io.Copy(dst, src); err == nil {
		err = dst.Sync()
	}
	return errors.Join(err, dst.Close())
}
