package text

import (
	"bytes"
	"errors"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Secret returns the text of a file that holds one secret, which may span
// lines, without comments, quotes and surrounding white space. It reports
// false for a binary file.
func Secret(data []byte) (string, bool) {
	values, err := valuesOf(data)
	if err != nil {
		return "", false
	}
	var parts []string
	for _, v := range values {
		if !utf8.ValidString(v.text) || strings.ContainsFunc(v.text, unicode.IsControl) {
			return "", false
		}
		parts = append(parts, v.text)
	}
	return Unquote(strings.Join(parts, "\n")), true
}

// CheckSecret returns [ErrEncoding] for the file of a secret that may be binary, if it is rather text in
// UTF-32 or unmarked UTF-16. A third of such a file is zero bytes, and [Secret] cannot read it.
func CheckSecret(data []byte) error {
	if _, err := Transcode(data); err != nil && 3*bytes.Count(data, []byte{0}) > len(data) {
		return err
	}
	return nil
}

var bearerScheme = regexp.MustCompile(`^(?i:bearer)\s+`)

// Token returns the only word of a file, or "" if it has none. Errors never
// quote the file.
func Token(data []byte) (string, error) {
	values, err := valuesOf(data)
	if err != nil || len(values) == 0 {
		return "", err
	}
	if len(values) > 1 {
		return "", &LineError{values[1].line, errors.New("want one token, found a second line")}
	}
	token := Value(bearerScheme.ReplaceAllString(values[0].text, ""))
	if strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return "", &LineError{values[0].line, errors.New("want the token alone: one word of visible ASCII characters")}
	}
	return token, nil
}

type numberedValue struct {
	line int
	text string
}

// valuesOf returns the [Value] of each line. A file of a single word holds that
// word even if it begins with #, as generated passwords may.
func valuesOf(data []byte) ([]numberedValue, error) {
	all, err := ReadLines(bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	var values []numberedValue
	for n, line := range all {
		values = append(values, numberedValue{n, Value(line)})
	}
	if len(values) > 0 {
		return values, nil
	}
	content, err := Normalize(data)
	if word := Trim(content); word != "" && !strings.ContainsFunc(word, unicode.IsSpace) {
		values = append(values, numberedValue{1, word})
	}
	return values, err
}
