package text

import (
	"encoding/binary"
	"errors"
	"strings"
	"testing"
	"unicode/utf16"
	"unicode/utf8"
)

func TestDecode(t *testing.T) {
	const want = "name: grün 🎥\r\nnext: line\n"
	for _, mark := range []string{"", bom, bom + bom} {
		inputs := [][]byte{[]byte(mark + want)}
		for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
			for _, units := range []any{utf16.Encode([]rune(mark + want)), []rune(mark + want)} {
				data, err := binary.Append(nil, order, units)
				if err != nil {
					t.Fatal(err)
				}
				inputs = append(inputs, data)
			}
		}
		for _, data := range inputs {
			if got, err := Decode(data); err != nil || string(got) != want {
				t.Errorf("%q: got %q, %v, want %q", data, got, err, want)
			}
		}
	}
}

func TestDecodeReportsPosition(t *testing.T) {
	for input, want := range map[string]EncodingError{
		"a\r\ngr\xfcn":                     {"UTF-8", 5, 2},
		bom + "\xfc":                       {"UTF-8", 3, 1},
		"\xff\xfea\x00\n\x00b":             {"UTF-16", 6, 2},
		"\xff\xfea\x00\x00\xd8b\x00":       {"UTF-16", 4, 1},
		"\xff\xfe\x00\x00\xff\xff\xff\x7f": {"UTF-32", 4, 1},
	} {
		_, err := Decode([]byte(input))
		if got, ok := errors.AsType[*EncodingError](err); !ok || *got != want {
			t.Errorf("%q: got %#v, want %+v", input, err, want)
		}
	}
}

func FuzzDecode(f *testing.F) {
	for _, seed := range []string{"plain", bom + "a", "\xff\xfea\x00", "\x00a\x00b", "a\x00\x00\x00", "\xfc"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		got, err := Decode(data)
		if err == nil && (!utf8.Valid(got) || strings.HasPrefix(string(got), bom)) {
			t.Errorf("got %q, want UTF-8 without a byte order mark", got)
		}
		if utf8.Valid(data) && !strings.ContainsAny(string(data), "\x00"+bom) && string(got) != string(data) {
			t.Errorf("got %q, %v, want the input", got, err)
		}
	})
}

func TestSuggest(t *testing.T) {
	candidates := []string{"name", "password", "max_viewers", "log-level"}
	for name, want := range map[string]string{
		"pasword": "password", "maxViewers": "max_viewers", "LOG_LEVL": "log-level", "anme": "name",
		"colour": "", "": "", strings.Repeat("name", 100): "",
	} {
		if got := Suggest(name, candidates); got != want {
			t.Errorf("%q: got %q, want %q", name, got, want)
		}
	}
}
