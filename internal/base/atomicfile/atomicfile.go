// Package atomicfile replaces files atomically and durably. After a crash, a file has
// either its old content or all of the new content. Files are created with mode 0600.
package atomicfile

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"runtime"

	"github.com/sluicemedia/sluice/internal/base/osfile"
)

// TempSuffix is appended to a file's name to form the name of Write's temporary file.
const TempSuffix = ".new"

// Write replaces the named file with the output of write. It overwrites the temporary
// file that a crash may have left, so calls for one name must not run concurrently.
func Write(name string, write func(io.Writer) error) error {
	f, err := os.OpenFile(name+TempSuffix, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	return commit(f, name, write(f))
}

// WriteFile replaces the named file with data. It always creates a new temporary file
// with a random name, which makes it safe for secrets and for concurrent calls.
func WriteFile(name string, data []byte) error {
	f, err := os.CreateTemp(filepath.Dir(name), filepath.Base(name)+"-*")
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	return commit(f, name, err)
}

// commit closes f and renames it to name. If writing f failed with err, or the rename
// fails, it removes f.
func commit(f *os.File, name string, err error) error {
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = osfile.Rename(f.Name(), name)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return SyncDir(filepath.Dir(name))
}

// SyncDir flushes the entries of a directory to disk.
func SyncDir(dir string) error {
	if runtime.GOOS == "windows" {
		return nil // Windows cannot sync directories; NTFS journals them
	}
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
