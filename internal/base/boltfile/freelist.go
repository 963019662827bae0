package boltfile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"time"

	"go.etcd.io/bbolt"
)

// Parts of bbolt's file format.
const (
	pageTypeOffset   = 8  // in every page
	freelistIDOffset = 48 // in a meta page
	freelistPageType = 0x10
	noFreelist       = math.MaxUint64
)

// checkFreelist returns ErrDamaged if the file lacks its list of free pages. Opening it for writing
// would panic and leave it mapped, and Windows does not delete a mapped file. Other faults are left to Open.
func checkFreelist(path string) error {
	metaPage, pageSize, ok := findMetaPage(path)
	if !ok {
		return nil
	}
	f, err := os.Open(path) //nolint:gosec // the caller opens this database
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // it is only read
	var field [8]byte
	if _, err := f.ReadAt(field[:], metaPage*pageSize+freelistIDOffset); err != nil {
		return err
	}
	id := binary.NativeEndian.Uint64(field[:])
	if id == noFreelist {
		return nil
	}
	_, err = f.ReadAt(field[:], int64(id)*pageSize+pageTypeOffset)
	if errors.Is(err, io.EOF) || err == nil && binary.NativeEndian.Uint16(field[:]) != freelistPageType {
		return fmt.Errorf("%w: page %d is not the list of free pages", ErrDamaged, id)
	}
	return err
}

// findMetaPage returns the number of the meta page that bbolt uses, unless the file cannot be opened.
func findMetaPage(path string) (page, pageSize int64, ok bool) {
	err := Guard(func() error {
		db, err := bbolt.Open(path, 0, &bbolt.Options{ReadOnly: true, Timeout: time.Nanosecond})
		if err != nil {
			return err
		}
		defer func() { _ = db.Close() }() // it is only read
		return db.View(func(tx *bbolt.Tx) error {
			page, pageSize = int64(tx.ID()%2), int64(db.Info().PageSize)
			return nil
		})
	})
	return page, pageSize, err == nil
}
