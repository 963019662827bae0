//go:build !linux && !darwin && !windows

package diskspace

// Free is not implemented on this system. A full disk is detected when a write fails.
func Free(string) (free int64, known bool) { return 0, false }

// IsSameDisk is not implemented on this system.
func IsSameDisk(string, string) bool { return false }
