package spool

import (
	"io"

	"github.com/sluicemedia/sluice/internal/base/atomicfile"
)

// WriteFile atomically replaces the named file with the output of write. After a crash,
// the file has either its old content or all of the new content.
func WriteFile(name string, write func(io.Writer) error) error { return atomicfile.Write(name, write) }

// SyncDir flushes the entries of a directory to disk.
func SyncDir(dir string) error { return atomicfile.SyncDir(dir) }
