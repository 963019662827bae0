package objectstore

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
)

// maxSegment is the maximum length of a key segment in bytes. Servers that store
// objects as files allow 255.
const maxSegment = 200

// Key returns the object key room/id/name for a file of a recording. Each argument is
// escaped to exactly one segment, and distinct arguments yield distinct keys.
func Key(room, id, name string) string {
	return segment(room) + "/" + segment(id) + "/" + segment(name)
}

// segment percent-encodes every byte that is not safe in file names, URLs and object
// keys alike. It also encodes a leading dot, which rules out "..". Long text is
// truncated and made unique with a hash.
func segment(text string) string {
	var b strings.Builder
	for i := range len(text) {
		c := text[i]
		if 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '-' || c == '_' || c == '.' && i > 0 {
			b.WriteByte(c)
			continue
		}
		const digits = "0123456789ABCDEF"
		b.Write([]byte{'%', digits[c>>4], digits[c&15]})
	}
	switch encoded := b.String(); {
	case encoded == "":
		return "%" // no text encodes to that
	case len(encoded) > maxSegment:
		sum := sha256.Sum256([]byte(text))
		return encoded[:maxSegment-33] + "~" + hex.EncodeToString(sum[:16])
	default:
		return encoded
	}
}
