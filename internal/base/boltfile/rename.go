package boltfile

import (
	"errors"
	"os"
	"runtime"
	"time"

	"go.etcd.io/bbolt"

	"github.com/sluicemedia/sluice/internal/base/osfile"
)

// CanRenameOpen reports whether the file of an open database can be renamed or replaced.
const CanRenameOpen = runtime.GOOS != "windows"

// Replace moves the file of next to path, which old has open. It returns the database to use from
// now on, also with an error: that of old if the file could not be moved. No transaction may be running.
//
// Where possible the files stay open, so that one of them is usable and locked whichever step fails.
// Otherwise the result is a closed database if path cannot be opened again.
func Replace(path string, old, next *bbolt.DB) (*bbolt.DB, error) {
	temporary := next.Path()
	if CanRenameOpen {
		if err := os.Rename(temporary, path); err != nil {
			return old, errors.Join(err, next.Close(), os.Remove(temporary))
		}
		return next, old.Close()
	}
	err := errors.Join(old.Close(), next.Close())
	if err == nil {
		err = osfile.Rename(temporary, path)
	}
	if err != nil {
		err = errors.Join(err, os.Remove(temporary))
	}
	db, openErr := Open(path, time.Second)
	if openErr != nil {
		return old, errors.Join(err, openErr)
	}
	db.AllocSize = old.AllocSize
	return db, err
}
