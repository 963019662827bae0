package text

import (
	"encoding/binary"
	"errors"
	"strings"
	"testing"
	"unicode/utf16"
	"unicode/utf8"
)

func TestTranscode(t *testing.T) {
	const want = "name: grün 🎥\r\nnext: line\n"
	for _, mark := range []string{"", bom, bom + bom} {
		if got, err := Transcode([]byte(mark + want)); err != nil || string(got) != want {
			t.Errorf("UTF-8: got %q, %v, want %q", got, err, want)
		}
		for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
			for width, units := range map[int]any{16: utf16.Encode([]rune(mark + want)), 32: []rune(mark + want)} {
				data, err := binary.Append(nil, order, units)
				if err != nil {
					t.Fatal(err)
				}
				got, err := Transcode(data)
				if isSupported := width == 16 && mark != ""; isSupported && (err != nil || string(got) != want || CheckSecret(data) != nil) {
					t.Errorf("%q: got %q, %v, want %q", data, got, err, want)
				} else if !isSupported && (!errors.Is(err, ErrEncoding) || CheckSecret(data) == nil) {
					t.Errorf("%q: got %v, and as a secret %v, want ErrEncoding", data, err, CheckSecret(data))
				}
			}
		}
	}
}

func TestNormalizeNamesTheLine(t *testing.T) {
	for input, want := range map[string]int{"a\r\nb\x00": 2, "\xff\xfea\x00\n\x00b": 2, "\xff\xfea\x00\x00\xd8b\x00": 1} {
		_, err := Normalize([]byte(input))
		if got, ok := errors.AsType[*LineError](err); !ok || got.Line != want {
			t.Errorf("%q: got %v, want an error in line %d", input, err, want)
		}
	}
}

func FuzzTranscode(f *testing.F) {
	for _, seed := range []string{"plain", bom + "a", "\xff\xfea\x00", "\x00a\x00b", "a\x00\x00\x00", "\xfc"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		got, err := Transcode(data)
		if strings.HasPrefix(string(got), bom) || strings.Contains(string(got), "\x00") {
			t.Errorf("got %q, want text without a byte order mark", got)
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
