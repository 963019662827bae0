// Package printable escapes the characters with which text from a file or a
// server could control a terminal or reorder what it shows.
package printable

import (
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"
)

// String returns s as one line that is safe to print. Control characters
// (including newline and tab), bidirectional controls and line separators
// become \uXXXX, and bytes that are not UTF-8 become \xXX.
func String(s string) string { return string(escape(s, "")) }

// Writer returns a writer that escapes like [String] but keeps newlines and
// tabs, so a value that must not add lines or columns still needs String. The
// output of encoding/json keeps its meaning. Nothing is buffered: a character
// that is split over two writes is escaped byte by byte.
func Writer(w io.Writer) io.Writer { return writer{w} }

type writer struct{ dst io.Writer }

func (w writer) Write(p []byte) (int, error) {
	if _, err := w.dst.Write(escape(string(p), "\n\t")); err != nil {
		return 0, err
	}
	return len(p), nil
}

func escape(s, keep string) []byte {
	out := make([]byte, 0, len(s))
	for s != "" {
		r, size := utf8.DecodeRuneInString(s)
		switch {
		case r == utf8.RuneError && size == 1:
			out = fmt.Appendf(out, `\x%02x`, s[0])
		case unicode.In(r, unicode.Cc, unicode.Bidi_Control, unicode.Zl, unicode.Zp) && !strings.ContainsRune(keep, r):
			out = fmt.Appendf(out, `\u%04x`, r)
		default:
			out = append(out, s[:size]...)
		}
		s = s[size:]
	}
	return out
}
