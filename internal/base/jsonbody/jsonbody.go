// Package jsonbody decodes JSON request bodies and explains what is wrong with
// them in terms of the API. Callers limit the size of a body.
package jsonbody

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/sluicemedia/sluice/internal/base/text"
)

// FormType is the media type that curl, wget and PowerShell send by default.
const FormType = "application/x-www-form-urlencoded"

// Error describes a malformed body to the client. It quotes no value.
type Error struct{ Detail string }

func (e *Error) Error() string { return "jsonbody: " + e.Detail }

func errorf(format string, args ...any) error { return &Error{fmt.Sprintf(format, args...)} }

// LooksLikeJSON reports whether a body of another media type begins as a JSON
// object or array. It is also true for broken UTF-16, which [Normalize] explains.
func LooksLikeJSON(body []byte) bool {
	decoded, err := text.Transcode(body)
	return err != nil || beginsWith(decoded, '{') || beginsWith(decoded, '[')
}

func beginsWith(body []byte, delimiter byte) bool {
	body = bytes.TrimLeft(body, " \t\r\n")
	return len(body) > 0 && body[0] == delimiter
}

// Normalize returns a body as UTF-8 without a byte order mark. It returns an
// [*Error] for what encoding/json would silently replace with U+FFFD, which
// corrupts passwords and identities.
func Normalize(body []byte) ([]byte, error) {
	decoded, err := text.Decode(body)
	if err != nil {
		return nil, errorf("The body is %s. Send it as UTF-8.", err)
	}
	if offset := loneSurrogate(decoded); offset >= 0 {
		return nil, errorf("The body has an unpaired UTF-16 surrogate at byte offset %d.", offset)
	}
	return decoded, nil
}

const escapeSize = len(`\u0000`)

// loneSurrogate returns the offset of the first escaped surrogate that is not part of a pair, or -1.
func loneSurrogate(body []byte) int {
	for i := 0; i < len(body); i++ {
		if body[i] != '\\' {
			continue
		}
		switch r := escapedUnit(body[i:]); {
		case !utf16.IsSurrogate(r):
			i++ // the escaped character may be another backslash
		case utf16.DecodeRune(r, escapedUnit(body[i+escapeSize:])) == utf8.RuneError:
			return i
		default:
			i += 2*escapeSize - 1
		}
	}
	return -1
}

// escapedUnit returns the code unit of the \u escape that b begins with, or 0.
func escapedUnit(b []byte) rune {
	var unit [2]byte
	if len(b) < escapeSize || b[0] != '\\' || b[1] != 'u' {
		return 0
	}
	if _, err := hex.Decode(unit[:], b[2:escapeSize]); err != nil {
		return 0
	}
	return rune(unit[0])<<8 | rune(unit[1])
}

// Decode normalizes a body and stores its one JSON object in the struct that v
// points to. It refuses unknown fields. A field's tag `want:"..."` describes its
// values in errors, which are [*Error].
func Decode(body []byte, v any) error { return decode(body, v, true) }

// DecodeKnown is [Decode], but ignores unknown fields.
func DecodeKnown(body []byte, v any) error { return decode(body, v, false) }

func decode(body []byte, v any, strict bool) error {
	done := takeTurn(body)
	defer done()
	body, err := Normalize(body)
	if err != nil {
		return err
	}
	if !beginsWith(body, '{') {
		return errorf("The body is not a JSON object.")
	}
	dec := json.NewDecoder(bytes.NewReader(body))
	if strict {
		dec.DisallowUnknownFields()
	}
	err = dec.Decode(v)
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		return errorf("Not JSON at byte %d.", syntax.Offset)
	}
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF):
		return errorf("The JSON ends too early.")
	case err != nil:
		return explain(body, v, strict)
	}
	if _, err := dec.Token(); !errors.Is(err, io.EOF) {
		return errorf("Something follows the JSON object.")
	}
	return nil
}
