//go:build !windows

package osfile

import "os"

func open(name string) (*os.File, error) { return os.Open(name) } //nolint:gosec // the callers validate their names

func rename(from, to string) error { return os.Rename(from, to) }

func literal(dir string) string { return dir }
