// Package text reads text as editors, shells and other programs save it, and
// suggests corrections for misspelled names.
package text

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"unicode/utf16"
	"unicode/utf8"
)

const bom = "\ufeff"

// EncodingError reports bytes that are invalid in the detected encoding. It
// never quotes them.
type EncodingError struct {
	Encoding string // UTF-8, UTF-16 or UTF-32
	Offset   int    // of the first invalid byte in the input, from 0
	Line     int    // from 1
}

func (e *EncodingError) Error() string {
	return fmt.Sprintf("not valid %s at byte offset %d", e.Encoding, e.Offset)
}

// Decode returns data as UTF-8 without a byte order mark. It detects UTF-16 and
// UTF-32 by the mark or, without one, by the position of their zero bytes.
// Invalid input returns an [*EncodingError]. The result may share memory with data.
func Decode(data []byte) ([]byte, error) {
	decoded, err := Transcode(data)
	if err != nil || utf8.Valid(decoded) {
		return decoded, err
	}
	offset := 0
	for {
		r, size := utf8.DecodeRune(data[offset:])
		if r == utf8.RuneError && size <= 1 {
			return nil, &EncodingError{Encoding: "UTF-8", Offset: offset, Line: lineAfter(data[:offset])}
		}
		offset += size
	}
}

// Transcode is [Decode] without the validation of UTF-8, for formats whose
// comments may be in a legacy encoding.
func Transcode(data []byte) ([]byte, error) {
	if width, order := detect(data); width > 1 {
		var err error
		if data, err = decodeWide(data, width, order); err != nil {
			return nil, err
		}
	}
	for bytes.HasPrefix(data, []byte(bom)) { // a conversion can add a second mark
		data = data[len(bom):]
	}
	return data, nil
}

// detect returns the size of a code unit in bytes and its byte order.
func detect(data []byte) (width int, order binary.ByteOrder) {
	switch {
	case bytes.HasPrefix(data, []byte("\xff\xfe\x00\x00")):
		return 4, binary.LittleEndian
	case bytes.HasPrefix(data, []byte("\x00\x00\xfe\xff")):
		return 4, binary.BigEndian
	case bytes.HasPrefix(data, []byte("\xff\xfe")):
		return 2, binary.LittleEndian
	case bytes.HasPrefix(data, []byte("\xfe\xff")):
		return 2, binary.BigEndian
	case bytes.IndexByte(data, 0) < 0:
		return 1, nil
	}
	for _, width := range []int{4, 2} {
		for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
			if isMostlyASCII(data, width, order) {
				return width, order
			}
		}
	}
	return 1, nil
}

// isMostlyASCII reports whether more than half of the code units are ASCII
// characters other than NUL.
func isMostlyASCII(data []byte, width int, order binary.ByteOrder) bool {
	count := 0
	for i := 0; i+width <= len(data); i += width {
		if r := codeUnit(data[i:], width, order); r > 0 && r < utf8.RuneSelf {
			count++
		}
	}
	return 2*count > len(data)/width
}

func codeUnit(data []byte, width int, order binary.ByteOrder) rune {
	if width == 2 {
		return rune(order.Uint16(data))
	}
	return rune(min(order.Uint32(data), utf8.MaxRune+1))
}

// decodeWide converts UTF-16 or UTF-32 to UTF-8. It does not use golang.org/x/text,
// whose decoders replace invalid input with U+FFFD instead of reporting it.
func decodeWide(data []byte, width int, order binary.ByteOrder) ([]byte, error) {
	out := make([]byte, 0, len(data)/width)
	for i := 0; i < len(data); {
		r, size := rune(-1), width
		if i+width <= len(data) {
			r = codeUnit(data[i:], width, order)
		}
		if width == 2 && utf16.IsSurrogate(r) && i+4 <= len(data) {
			if pair := utf16.DecodeRune(r, codeUnit(data[i+2:], width, order)); pair != utf8.RuneError {
				r, size = pair, 4
			}
		}
		if !utf8.ValidRune(r) {
			return nil, &EncodingError{Encoding: fmt.Sprintf("UTF-%d", 8*width), Offset: i, Line: lineAfter(out)}
		}
		out = utf8.AppendRune(out, r)
		i += size
	}
	return out, nil
}

// lineAfter returns the number of the line on which prefix ends.
func lineAfter(prefix []byte) int {
	return 1 + bytes.Count(prefix, []byte("\n")) + bytes.Count(prefix, []byte("\r")) - bytes.Count(prefix, []byte("\r\n"))
}
