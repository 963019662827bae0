package cluster

import (
	"errors"
	"fmt"
	"os"

	"github.com/sluicemedia/sluice/internal/base/boltfile"
)

// checkPages validates the structure of a bbolt file and returns ErrDamaged if it is
// corrupt.
func checkPages(path string) error {
	f, err := os.Open(path) //nolint:gosec // the path is in the registry's directory
	if err != nil {
		return err
	}
	return errors.Join(checkFile(f), f.Close())
}

// checkFile is checkPages for an open file.
func checkFile(f *os.File) error {
	info, err := f.Stat()
	if err == nil && info.Size() > 0 { // an empty file is a new database
		err = boltfile.CheckPages(f, info.Size())
	}
	if err != nil {
		return fmt.Errorf("%w: %s: %w", ErrDamaged, f.Name(), err)
	}
	return nil
}
