// Package version reports the version of this binary.
package version

import (
	"cmp"
	"runtime/debug"
)

// Release is the version of a packaged binary. It is set at link time:
//
//	-ldflags "-X github.com/sluicemedia/sluice/internal/base/version.Release=v1.2.3"
var Release string

// String returns Release or, if that is empty, the version that the go command recorded.
func String() string {
	var recorded string
	if info, ok := debug.ReadBuildInfo(); ok {
		recorded = info.Main.Version
	}
	return cmp.Or(Release, recorded, "(devel)")
}
