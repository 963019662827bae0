package text

import (
	"bytes"
	"encoding/pem"
	"fmt"
	"strings"
	"testing"
)

func TestReadLines(t *testing.T) {
	for input, want := range map[string]string{
		"a\r\n\r\n# gr\xfcn\r b #c \n":    "1a 4b #c ",
		bom + "a\r\n" + bom + "b\r\n\x1a": "1a 2b ",
		"a long first line\nb\x00\n":      "line 2: " + ErrEncoding.Error(),
		"\xff\xfea\x00\n\x00\n":           "line 2: " + ErrEncoding.Error(),
		strings.Repeat("#", MaxSize+1):    "the file is larger than 8 MiB",
	} {
		var got strings.Builder
		if all, err := ReadLines(strings.NewReader(input)); err != nil {
			got.WriteString(err.Error())
		} else {
			for n, line := range all {
				fmt.Fprintf(&got, "%d%s ", n, line)
			}
		}
		if got.String() != want {
			t.Errorf("%.40q: got %q, want %q", input, &got, want)
		}
	}
}

func TestSecret(t *testing.T) {
	for input, want := range map[string]string{
		"# c\nword # note\n":     "word",
		"wo#rd":                  "wo#rd",
		"#word\n\n":              "#word",
		"# only a comment\n":     "",
		"two words # and more\n": "two words # and more",
		`"a # b" # note`:         "a # b",
		`"a" and "b"`:            `"a" and "b"`,
		"one\r\ntwo\r\n":         "one\ntwo",
		"bin\x01ary ":            "",
		"gr\xfcn ":               "",
	} {
		if got, _ := Secret([]byte(input)); got != want {
			t.Errorf("%q: got %q, want %q", input, got, want)
		}
	}
}

func TestToken(t *testing.T) {
	for input, want := range map[string]string{
		"":                    "",
		"Bearer hidden # c\n": "hidden",
		"hidden\n\nhidden2\n": "line 3: want one token, found a second line",
		"hidden * admin\n":    "line 1: want the token alone: one word of visible ASCII characters",
	} {
		got, err := Token([]byte(input))
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%q: got %q, want %q", input, got, want)
		}
	}
}

func TestPEM(t *testing.T) {
	block := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: bytes.Repeat([]byte("der"), 40)}))
	oneLine := strings.ReplaceAll(block, "\n", " ")
	for name, tc := range map[string]struct {
		input  string
		blocks int
	}{
		"no line end between": {strings.TrimSpace(block) + block, 2},
		"concatenated marks":  {bom + block + bom + block, 2},
		"one line":            {oneLine + oneLine, 2},
		"escaped and quoted":  {fmt.Sprintf("%q", block), 1},
		"commented out":       {block + "#" + strings.ReplaceAll(block, "\n", "\n#"), 1},
		"disabled by a word":  {"old " + block + block + "old " + oneLine, 1},
	} {
		rest, err := PEM([]byte(tc.input))
		count := 0
		for b, rest := pem.Decode(rest); b != nil; b, rest = pem.Decode(rest) {
			if string(pem.EncodeToMemory(b)) == block {
				count++
			}
		}
		if err != nil || count != tc.blocks {
			t.Errorf("%s: got %d blocks, %v, want %d", name, count, err, tc.blocks)
		}
	}
	if _, err := PEM([]byte("# c\n" + block[:60])); err == nil || !strings.HasPrefix(err.Error(), "line 2: ") {
		t.Errorf("truncated: got %v, want an error in line 2", err)
	}
}

func FuzzFiles(f *testing.F) {
	for _, seed := range []string{"# c\r\n\"hidden\" # c\n", "\xff\xfea\x00\n\x00", "Bearer hidden\nb", "-----BEGIN A----- QQ== -----END A-----"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if token, err := Token(data); strings.ContainsAny(token, " \r\n\x00") || strings.Contains(fmt.Sprint(err), "hidden") {
			t.Errorf("got token %q, %v", token, err)
		}
		if secret, _ := Secret(data); strings.ContainsAny(secret, "\r\x00") {
			t.Errorf("got secret %q", secret)
		}
		if out, _ := PEM(data); !bytes.Equal(out, ASCII(out)) {
			t.Errorf("got PEM %q, want ASCII", out)
		}
	})
}
