package objectstore_test

import (
	"net/url"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/internal/base/objectstore"
)

func TestKey(t *testing.T) {
	long := strings.Repeat("ä", 2048)
	for name, c := range map[string]struct{ room, id, name, want string }{
		"plain":     {"lobby", "01J9", "camera-1.mp4", "lobby/01J9/camera-1.mp4"},
		"traversal": {"../..", "..", ".", "%2E.%2F../%2E./%2E"},
		"encoded":   {"%2e%2e", "a/b", `c\d`, "%252e%252e/a%2Fb/c%5Cd"},
		"control":   {"a\x00b", "c\nd", "e\x7ff", "a%00b/c%0Ad/e%7Ff"},
		"unicode":   {"Küche", "1", "x y", "K%C3%BCche/1/x%20y"},
		"empty":     {"", "1", "x", "%/1/x"},
	} {
		t.Run(name, func(t *testing.T) {
			if got := objectstore.Key(c.room, c.id, c.name); got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
	if a, b := objectstore.Key(long, "1", "x"), objectstore.Key(long+"b", "1", "x"); a == b || len(a) > 204 {
		t.Errorf("long names: %d bytes, equal: %t", len(a), a == b)
	}
}

// FuzzKey checks that a key always has three segments that are safe as file names, and
// that they decode to the input unless it was too long.
func FuzzKey(f *testing.F) {
	f.Add("../", "%2e%2e", "\x00")
	f.Add("a/b", "", strings.Repeat("~", 300))
	f.Fuzz(func(t *testing.T, room, id, name string) {
		segments := strings.Split(objectstore.Key(room, id, name), "/")
		if len(segments) != 3 {
			t.Fatalf("%d segments: %q", len(segments), segments)
		}
		for i, text := range []string{room, id, name} {
			s := segments[i]
			if s == "" || s[0] == '.' || len(s) > 200 || strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r >= 0x7f || r == '\\' }) {
				t.Errorf("%q became %q", text, s)
			}
			if back, err := url.PathUnescape(s); err == nil && back != text && !strings.Contains(s, "~") {
				t.Errorf("%q became %q, which is %q", text, s, back)
			}
		}
	})
}
