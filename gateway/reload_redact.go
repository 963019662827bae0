package gateway

import (
	"errors"
	"io/fs"
	"os"
	"regexp"
	"strings"
)

const redacted = "[redacted]"

var (
	// quotedValue matches what the verb %q prints.
	quotedValue = regexp.MustCompile(`"(?:[^"\\\n]|\\.)*"`)
	// strayLine matches an unknown setting of several words, such as a line of a key file.
	strayLine = regexp.MustCompile(`(:\d+): .* .*(: unknown setting)`)
)

// redact removes what may be a secret from the error of a reload, which the API and the log
// show: a value with a login or a query, a stray line, and the name of a file that does not
// exist. The error still names the setting or the line. It returns nil if err is nil.
func redact(err error) error {
	if err == nil {
		return nil
	}
	text := err.Error()
	for _, path := range missingPaths(err) {
		text = strings.ReplaceAll(text, " "+path+": ", " "+redacted+": ")
	}
	text = quotedValue.ReplaceAllStringFunc(text, func(value string) string {
		if strings.ContainsAny(value, "@?#") {
			return redacted
		}
		return value
	})
	return errors.New(strayLine.ReplaceAllString(text, "$1$2"))
}

// missingPaths returns the paths in the tree of err that name no file.
func missingPaths(err error) (paths []string) {
	switch e := err.(type) { //nolint:errorlint // errors.As finds only the first
	case *fs.PathError:
		if _, statErr := os.Lstat(e.Path); statErr != nil {
			return []string{e.Path}
		}
	case interface{ Unwrap() error }:
		return missingPaths(e.Unwrap())
	case interface{ Unwrap() []error }:
		for _, inner := range e.Unwrap() {
			paths = append(paths, missingPaths(inner)...)
		}
	}
	return paths
}
