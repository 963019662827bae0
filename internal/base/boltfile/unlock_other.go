//go:build !linux && !darwin

package boltfile

import "os"

// Unlock leaves the lock until the file is closed.
func Unlock(*os.File) {}
