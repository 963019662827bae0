package cli

import (
	"cmp"
	"fmt"
	"runtime/debug"
	"strings"
)

// release is the version of a packaged binary. It is set at link time:
//
//	-ldflags "-X github.com/sluicemedia/sluice/internal/cli.release=v1.2.3"
var release string

// versionNumber returns release or, if that is empty, the version that the go command
// recorded.
func versionNumber() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		return cmp.Or(release, info.Main.Version, "(devel)")
	}
	return cmp.Or(release, "(devel)")
}

// version returns the module version, commit, Go version and dependencies of this
// binary.
func version() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "sluice " + versionNumber() + ", built without module information\n"
	}
	commit, modified := "unknown", ""
	for _, s := range info.Settings {
		switch {
		case s.Key == "vcs.revision":
			commit = s.Value
		case s.Key == "vcs.modified" && s.Value == "true":
			modified = " (modified)"
		}
	}
	var b strings.Builder
	fmt.Fprintf(&b, "sluice %s\ncommit %s%s\n%s\n", versionNumber(), commit, modified, info.GoVersion)
	for _, m := range info.Deps {
		fmt.Fprintf(&b, "%s %s\n", m.Path, m.Version)
	}
	return b.String()
}
