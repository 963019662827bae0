package jsonbody

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"math"
	"regexp"
	"strconv"
	"unicode/utf8"
)

// maxDepth limits how deeply arrays and objects nest in a portable value.
const maxDepth = 64

var (
	// escape matches a surrogate pair, a lone surrogate, or the start of any other JSON escape.
	escape = regexp.MustCompile(`(?i)\\ud[89ab]..\\ud[c-f]..|\\ud[89a-f]..|\\.`)
	// stringOrNumber matches strings too, so that digits in them are skipped.
	stringOrNumber = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*`)
)

// Portable compacts the named field of a client's request and keeps it within what common
// parsers accept (RFC 8259, sections 6, 8 and 9). Every value that the node passes from one
// client to others goes through it, or that value could make a whole list unreadable for
// them. Errors are [*Error].
func Portable(field string, value []byte) ([]byte, error) {
	done := takeTurn(value)
	defer done()
	if !utf8.Valid(value) {
		return nil, errorf("%s is UTF-8", field)
	}
	var compact bytes.Buffer
	if err := json.Compact(&compact, value); err != nil {
		return nil, errorf("%s is not JSON", field)
	}
	tokens := json.NewDecoder(bytes.NewReader(value))
	for depth := 0; depth <= maxDepth; {
		switch token, err := tokens.Token(); {
		case errors.Is(err, io.EOF):
			return escape.ReplaceAllFunc(compact.Bytes(), replaceLoneSurrogate), nil
		case err != nil: // the syntax is valid, so only a number can fail
			return nil, errorf("%s has a number outside the range of a 64-bit float", field)
		case token == json.Delim('[') || token == json.Delim('{'):
			depth++
		case token == json.Delim(']') || token == json.Delim('}'):
			depth--
		}
	}
	return nil, errorf("%s is nested more than %d levels deep", field, maxDepth)
}

func replaceLoneSurrogate(escaped []byte) []byte {
	const replacement = `\ufffd`
	if len(escaped) == len(replacement) {
		return []byte(replacement)
	}
	return escaped
}

// ClampNumbers replaces each number outside the range of a 64-bit float with the nearest
// one inside it, so that [Portable] does not refuse the value.
func ClampNumbers(value []byte) []byte {
	done := takeTurn(value)
	defer done()
	return stringOrNumber.ReplaceAllFunc(value, func(token []byte) []byte {
		if n, _ := strconv.ParseFloat(string(token), 64); math.IsInf(n, 0) {
			return strconv.AppendFloat(nil, math.Copysign(math.MaxFloat64, n), 'g', -1, 64)
		}
		return token
	})
}
