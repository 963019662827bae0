package printable_test

import (
	"bytes"
	"encoding/json"
	"io"
	"testing"

	"github.com/sluicemedia/sluice/internal/base/printable"
)

func TestString(t *testing.T) {
	for in, want := range map[string]string{
		`Zoë 東京 C:\keys`:           `Zoë 東京 C:\keys`,
		"\u05d0\u200d\ufffd":       "\u05d0\u200d\ufffd",
		"\x1b[2J":                  `\u001b[2J`,
		"a\r\n\tb\x00\x7f":         `a\u000d\u000a\u0009b\u0000\u007f`,
		"\u009b\x9b":               `\u009b\x9b`,
		"\u202e\u2066\u061c\u2028": `\u202e\u2066\u061c\u2028`,
	} {
		if got := printable.String(in); got != want {
			t.Errorf("%q: got %q, want %q", in, got, want)
		}
	}
}

func TestWriter(t *testing.T) {
	var out bytes.Buffer
	w := printable.Writer(&out)
	for _, part := range []string{"a\tb\r\n", "\xc2", "\x9b"} {
		if n, err := io.WriteString(w, part); n != len(part) || err != nil {
			t.Errorf("%q: got %d, %v, want %d", part, n, err, len(part))
		}
	}
	if got, want := out.String(), "a\tb\\u000d\n\\xc2\\x9b"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestWriterKeepsJSON(t *testing.T) {
	const want = "\x1b\\\x7f\u009b\u202e\n"
	var out bytes.Buffer
	if err := json.NewEncoder(printable.Writer(&out)).Encode(want); err != nil {
		t.Fatal(err)
	}
	var got string
	if err := json.Unmarshal(out.Bytes(), &got); err != nil || got != want {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}
