// Package osfile gives files the behaviour of POSIX on Windows too: a file can be deleted while it is
// read, and no name is reserved. On other systems it adds nothing to package os.
package osfile

import (
	"io/fs"
	"os"
	"runtime"
)

// Open is like os.Open, but does not keep the file from being renamed or deleted.
func Open(name string) (*os.File, error) { return open(name) }

// Rename is like os.Rename. On Windows it waits up to a second for programs that briefly hold one
// of the files, as virus scanners and backups do.
func Rename(from, to string) error { return rename(from, to) }

// Literal returns a path of dir below which any name is an ordinary file. Otherwise Windows takes
// names such as "aux.1" and "con.txt" for devices.
func Literal(dir string) string { return literal(dir) }

// HasPermission reports whether a file's mode has one of some permission bits. It is false on
// Windows, where modes do not reflect access control.
func HasPermission(info fs.FileInfo, bits fs.FileMode) bool {
	return runtime.GOOS != "windows" && info.Mode()&bits != 0
}
