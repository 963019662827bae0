//go:build !linux

package diskspace

// Allocated is not implemented on this system.
func Allocated(string) int64 { return 0 }

// Preallocate is not implemented on this system.
func Preallocate(string, int64) bool { return false }
