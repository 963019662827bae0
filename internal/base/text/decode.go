// Package text reads text as editors, shells and other programs save it, and
// suggests corrections for misspelled names.
package text

import (
	"bytes"
	"errors"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

const bom = "\ufeff"

// ErrEncoding is the error for data that is neither UTF-8 nor UTF-16 with a byte order mark.
var ErrEncoding = errors.New("the text is binary, damaged or in an unsupported encoding: save it as UTF-8")

// Transcode returns data as UTF-8 without a byte order mark, or [ErrEncoding] with the text before
// the fault. It does not validate UTF-8, because comments may be in a legacy encoding.
func Transcode(data []byte) ([]byte, error) {
	decoded, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), data) // faults become U+FFFD
	decoded = bytes.TrimLeft(decoded, bom)                                     // a conversion can add a second mark
	faults := "\x00"
	if !bytes.HasSuffix(data, decoded) { // it was UTF-16
		faults += "\ufffd"
	}
	if i := bytes.IndexAny(decoded, faults); i >= 0 {
		return decoded[:i], ErrEncoding
	}
	return decoded, nil
}
