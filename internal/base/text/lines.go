package text

import (
	"fmt"
	"io"
	"iter"
	"strings"
	"unicode"
)

// MaxSize is the most bytes that [ReadLines] accepts.
const MaxSize = 8 << 20

// Normalize is [Transcode] for files with lines: it also turns CRLF and CR
// into LF, and drops the byte order marks that concatenation leaves. An error
// begins with the line.
func Normalize(data []byte) (string, error) {
	decoded, err := Transcode(data)
	normalized := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(decoded))
	if err != nil {
		return "", &LineError{1 + strings.Count(normalized, "\n"), err}
	}
	return strings.ReplaceAll(strings.TrimSuffix(normalized, "\x1a"), "\n"+bom, "\n"), nil // DOS ends files with Ctrl-Z
}

// LineError is an error in one line of a file.
type LineError struct {
	Line int // from 1
	Err  error
}

func (e *LineError) Error() string { return fmt.Sprintf("line %d: %v", e.Line, e.Err) }

func (e *LineError) Unwrap() error { return e.Err }

// ReadLines returns the trimmed lines of a file with their numbers, except for
// blank lines and those that begin with #.
func ReadLines(r io.Reader) (iter.Seq2[int, string], error) {
	data, err := io.ReadAll(io.LimitReader(r, MaxSize+1))
	if err != nil {
		return nil, err
	}
	if len(data) > MaxSize {
		return nil, fmt.Errorf("the file is larger than %d MiB", MaxSize>>20)
	}
	content, err := Normalize(data)
	if err != nil {
		return nil, err
	}
	return lines(content), nil
}

func lines(content string) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		n := 0
		for line := range strings.Lines(content) {
			n++
			line = Trim(line)
			if line != "" && line[0] != '#' && !yield(n, line) {
				return
			}
		}
	}
}

// Trim removes white space and invisible characters from both ends of s.
func Trim(s string) string {
	return strings.TrimFunc(s, func(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) })
}

// Unquote removes one pair of matching straight or typographic quotes. It
// resolves no escapes, and leaves s unchanged if the closing quote also occurs inside.
func Unquote(s string) string {
	for _, pair := range [][2]string{{`"`, `"`}, {"'", "'"}, {"“", "”"}, {"‘", "’"}, {"„", "“"}} {
		if rest, ok := strings.CutPrefix(s, pair[0]); ok {
			if inner, ok := strings.CutSuffix(rest, pair[1]); ok && !strings.Contains(inner, pair[1]) {
				return inner
			}
		}
	}
	return s
}

// Value returns the only value on a line, without quotes and a trailing
// comment. An unquoted value of several words is returned whole, because a
// passphrase may contain " #".
func Value(line string) string {
	quoted := strings.IndexAny(line, `"'“‘„`) == 0
	for i, r := range line {
		if r != '#' {
			continue
		}
		switch value := Trim(line[:i]); {
		case len(value) == i: // inside a word
		case Unquote(value) != value:
			return Unquote(value)
		case quoted: // before the closing quote
		case strings.ContainsFunc(value, unicode.IsSpace):
			return line
		default:
			return value
		}
	}
	return Unquote(line)
}
