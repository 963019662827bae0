package flagvalue

import (
	"os"
	"os/user"
	"path/filepath"
	"regexp"
)

var homePrefix = regexp.MustCompile(`^(~|\$HOME|\$\{HOME\})(/|` + regexp.QuoteMeta(string(filepath.Separator)) + `|$)`)

// IsPath reports whether a placeholder stands for a path.
func IsPath(placeholder string) bool {
	return placeholder == "FILE" || placeholder == "DIR" || placeholder == "DIR|URL"
}

// IsUnexpanded reports whether a path begins with ~ or $HOME.
func IsUnexpanded(path string) bool { return homePrefix.MatchString(path) }

// path removes quotes and white space and expands the home directory. A path
// that exists as written is kept, since a node may have its data there.
func path(raw string) string {
	if _, err := os.Lstat(raw); err == nil {
		return raw
	}
	value := clean(raw)
	prefix := homePrefix.FindString(value)
	if _, err := os.Lstat(value); prefix == "" || err == nil {
		return value
	}
	home, err := os.UserHomeDir()
	if err != nil { // services often run without HOME
		u, err := user.Current()
		if err != nil || u.HomeDir == "" {
			return value
		}
		home = u.HomeDir
	}
	return filepath.Join(home, value[len(prefix):])
}
