//go:build !unix

package resource

import "math"

// FileLimit returns a large number, because this system does not limit a process's open files.
func FileLimit() int { return math.MaxInt32 }
