// Package name validates the names of rooms and publications.
package name

// MaxLength is the limit of a name, in bytes.
const MaxLength = 64

// Valid reports whether s is 1 to 64 of A-Z a-z 0-9 . _ - and does not start with a dot.
func Valid(s string) bool {
	if s == "" || len(s) > MaxLength || s[0] == '.' {
		return false
	}
	for _, c := range []byte(s) {
		switch {
		case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9', c == '.', c == '_', c == '-':
		default:
			return false
		}
	}
	return true
}
