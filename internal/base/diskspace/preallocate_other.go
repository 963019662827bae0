//go:build !linux

package diskspace

// Preallocate is not implemented on this system.
func Preallocate(string, int64) int64 { return 0 }
