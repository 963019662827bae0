package text

import (
	"bytes"
	"cmp"
	"encoding/pem"
	"errors"
	"regexp"
	"slices"
)

var (
	// boundaryLine does not match a boundary after other text, which is how a block is disabled.
	boundaryLine = regexp.MustCompile(`^["']?-----BEGIN |^[A-Za-z0-9+/= ]*-----END `)
	boundary     = regexp.MustCompile(`-----(BEGIN|END) [A-Z0-9 ]+-----`)
	escapedEnd   = regexp.MustCompile(`\\[rn]`)
)

// PEM returns data in the form that encoding/pem reads. It accepts any Unicode
// encoding, indentation, comments, and line ends that are escaped or missing.
// It returns an error if a block begins and none can be read.
func PEM(data []byte) ([]byte, error) {
	content, err := Normalize(ASCII(data))
	if err != nil {
		return nil, err
	}
	var out []byte
	first := 0
	for n, line := range lines(content) {
		if boundaryLine.MatchString(line) {
			line = boundary.ReplaceAllString(escapedEnd.ReplaceAllString(line, "\n"), "\n$0\n")
			first = cmp.Or(first, n)
		}
		for _, part := range lines(line) {
			out = append(append(out, part...), '\n')
		}
	}
	if block, _ := pem.Decode(out); block == nil && first > 0 {
		return nil, &LineError{first, errors.New("the PEM block is incomplete or damaged")}
	}
	return out, nil
}

// ASCII drops NUL and non-ASCII bytes. That recovers ASCII text from UTF-8,
// UTF-16 and UTF-32 in either byte order, even if a file mixes them.
func ASCII(data []byte) []byte {
	return slices.DeleteFunc(bytes.Clone(data), func(b byte) bool { return b == 0 || b >= 0x80 })
}
