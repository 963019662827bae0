// Package jsonbody decodes JSON request bodies and explains what is wrong with
// them in terms of the API. Callers limit the size of a body.
package jsonbody

import (
	"bytes"
	jsonv1 "encoding/json"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"

	"github.com/sluicemedia/sluice/internal/base/text"
)

// FormType is the media type that curl, wget and PowerShell send by default.
const FormType = "application/x-www-form-urlencoded"

// Error describes a malformed body to the client. It quotes no value.
type Error struct{ Detail string }

func (e *Error) Error() string { return "jsonbody: " + e.Detail }

func errorf(format string, args ...any) error { return &Error{fmt.Sprintf(format, args...)} }

// LooksLikeJSON reports whether a body of another media type begins as a JSON
// object or array. It is also true for an unsupported encoding, which [Normalize] explains.
func LooksLikeJSON(body []byte) bool {
	decoded, err := text.Transcode(body)
	return err != nil || beginsWith(decoded, '{') || beginsWith(decoded, '[')
}

func beginsWith(body []byte, delimiter byte) bool {
	body = bytes.TrimLeft(body, " \t\r\n")
	return len(body) > 0 && body[0] == delimiter
}

// Normalize returns a body as UTF-8 without a byte order mark. It returns an [*Error] for an
// invalid character, and leaves errors of syntax to the caller.
func Normalize(body []byte) ([]byte, error) {
	body, err := transcode(body)
	if err == nil && jsonv1.Valid(body) {
		err = unmarshal(body, new(jsontext.Value), false)
	}
	return body, err
}

func transcode(body []byte) ([]byte, error) {
	decoded, err := text.Transcode(body)
	if err != nil {
		return nil, errorf("The body is binary, damaged or in an unsupported encoding. Send it as UTF-8.")
	}
	return decoded, nil
}

// Decode normalizes a body and stores its one JSON object in the struct that v
// points to. It refuses unknown fields. Errors are [*Error].
func Decode(body []byte, v any) error { return decode(body, v, true) }

// DecodeKnown is [Decode], but ignores unknown fields.
func DecodeKnown(body []byte, v any) error { return decode(body, v, false) }

func decode(body []byte, v any, strict bool) error {
	done := takeTurn(body)
	defer done()
	body, err := transcode(body)
	if err != nil {
		return err
	}
	if !beginsWith(body, '{') {
		return errorf("The body is not a JSON object.")
	}
	return unmarshal(body, v, strict)
}

func unmarshal(body []byte, v any, strict bool) error {
	// An invalid character would otherwise become U+FFFD, which corrupts passwords and identities.
	err := json.Unmarshal(body, v, jsonv1.DefaultOptionsV1(), jsonv1.ReportErrorsWithLegacySemantics(false),
		jsontext.AllowInvalidUTF8(false), json.RejectUnknownMembers(strict))
	if semantic, ok := errors.AsType[*json.SemanticError](err); ok {
		return explain(semantic)
	}
	syntax, ok := errors.AsType[*jsontext.SyntacticError](err)
	switch {
	case !ok:
		return err
	case errors.Is(err, io.ErrUnexpectedEOF):
		return errorf("The JSON ends too early.")
	case jsonv1.Valid(body):
		return errorf("The body has invalid UTF-8 or an unpaired UTF-16 surrogate at byte offset %d. Send it as UTF-8.", syntax.ByteOffset)
	default:
		return errorf("Not JSON at byte %d.", syntax.ByteOffset+1)
	}
}
