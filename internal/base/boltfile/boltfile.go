// Package boltfile finds damage in bbolt files, and turns the panics and memory faults that it
// causes in bbolt into errors.
package boltfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime/debug"
	"syscall"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
)

var (
	// ErrDamaged marks faults in the content of a file.
	ErrDamaged = errors.New("the file is damaged")
	// ErrInUse means that the file is locked.
	ErrInUse = errors.New("another process uses the file")
)

// Guard runs fn and converts a panic or a memory fault to ErrDamaged.
func Guard(fn func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("%w: %v", ErrDamaged, r)
		}
	}()
	return fn()
}

// Open opens or creates a file, and waits up to lockTimeout for its lock. The error is
// ErrInUse, ErrDamaged or an error of the system.
func Open(path string, lockTimeout time.Duration) (*bbolt.DB, error) {
	if !CanRenameOpen {
		if err := checkFreelist(path); err != nil {
			return nil, err
		}
	}
	return open(path, lockTimeout, os.OpenFile)
}

// checkFreelist returns ErrDamaged if the file's list of free pages is. Opening it for writing would
// panic and leave it mapped, and Windows does not delete a mapped file. Other faults are left to open.
func checkFreelist(path string) error {
	var file *os.File
	err := Guard(func() error {
		db, err := bbolt.Open(path, 0, &bbolt.Options{
			ReadOnly: true, Timeout: time.Nanosecond, // the lock keeps writers out
			OpenFile: func(name string, flag int, mode os.FileMode) (_ *os.File, err error) {
				file, err = os.OpenFile(name, flag, mode) //nolint:gosec // the caller opens this database
				return file, err
			},
		})
		if err != nil {
			return err
		}
		defer func() { _ = db.Close() }() // it is only read
		info, err := file.Stat()
		if err == nil {
			_, err = newPageChecker(file, info.Size())
		}
		return err
	})
	if errors.Is(err, errPages) {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return nil
}

func open(path string, lockTimeout time.Duration, openFile func(string, int, os.FileMode) (*os.File, error)) (db *bbolt.DB, err error) {
	var handle *os.File
	options := &bbolt.Options{
		Timeout: lockTimeout, FreelistType: bbolt.FreelistMapType,
		OpenFile: func(name string, flag int, mode os.FileMode) (_ *os.File, err error) {
			handle, err = openFile(name, flag, mode)
			return handle, err
		},
	}
	err = Guard(func() (err error) {
		db, err = bbolt.Open(path, 0o600, options)
		return classifyOpenError(err)
	})
	if err != nil && handle != nil {
		Unlock(handle)
		_ = handle.Close() // bbolt leaves it open when it panics
	}
	return db, err
}

// classifyOpenError blames the content of the file for every error that the system did not report.
func classifyOpenError(err error) error {
	_, isPathError := errors.AsType[*fs.PathError](err)
	_, isErrno := errors.AsType[syscall.Errno](err)
	switch {
	case errors.Is(err, bolterrors.ErrTimeout):
		return ErrInUse
	case err == nil || isPathError || isErrno:
		return err
	default:
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
}
