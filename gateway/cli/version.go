package cli

import (
	"fmt"
	"runtime/debug"
	"strings"

	"github.com/sluicemedia/sluice/internal/base/version"
)

// versionReport returns the module version, commit, Go version and dependencies of this
// binary.
func versionReport() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "sluice " + version.String() + ", built without module information\n"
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
	fmt.Fprintf(&b, "sluice %s\ncommit %s%s\n%s\n", version.String(), commit, modified, info.GoVersion)
	for _, m := range info.Deps {
		fmt.Fprintf(&b, "%s %s\n", m.Path, m.Version)
	}
	return b.String()
}
