//go:build e2e

package cli

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster/link"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/internal/room/webhook"
	"github.com/sluicemedia/sluice/internal/base/bounded"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// sampleFile is a template for a valid file. «a|b» lists equivalent spellings, the
// canonical one first.
type sampleFile struct {
	template string
	inline   bool // lines can have comments
	read     func(path string, data []byte) (any, error)
}

var alternatives = regexp.MustCompile(`«[^»]*»`)

func (s sampleFile) spell(choose func(...string) string) string {
	return alternatives.ReplaceAllStringFunc(s.template, func(list string) string {
		return choose(strings.Split(strings.Trim(list, "«»"), "|")...)
	})
}

// respell renders the template with random spellings, layout, line endings and
// encoding.
func (s sampleFile) respell(random *rand.Rand) string {
	choose := func(from ...string) string { return from[random.IntN(len(from))] }
	indent, text := choose("", "", "  ", "\t", "\u00a0"), ""
	for line := range strings.SplitSeq(strings.TrimSuffix(s.spell(choose), "\n"), "\n") {
		text += choose("", "", "\n", " \n", "# a comment, für später\n") + indent + line + choose("", "", " ", "\t")
		if s.inline {
			text += choose("", "", " # note", "\t#note")
		}
		text += "\n"
	}
	text = choose(text, text+"\n\n", strings.TrimSuffix(text, "\n"))
	text = strings.ReplaceAll(text, "\n", choose("\n", "\r\n", "\r"))
	marked := "\ufeff" + text
	return choose(text, marked, encodeUTF16(marked, binary.LittleEndian), encodeUTF16(marked, binary.BigEndian))
}

func sampleFiles(t *testing.T) map[string]sampleFile {
	t.Helper()
	pem, err := link.NewAuthority("test")
	if err != nil {
		t.Fatal(err)
	}
	jwt := signedToken(t, tokenSecret)
	return map[string]sampleFile{
		"config": {`«log-level: warn|log-level:	WARN|log-level: "Warn"»
turn: «off|false|No|'OFF'»
simulcast: «false|off|0|NO»
record-keep: «168h|7d|1 week|7 Days»
record-min-free: «3GiB|3G|3 gib|3072Mi»
max-rooms: «4000|4,000|"4000"»
open: true
trusted-proxies: «192.0.2.1/32,10.0.0.0/8|192.0.2.1, 10.0.0.0/8|[192.0.2.1, "10.0.0.0/8"]|192.0.2.1,10.0.0.0/8,»
`, true, func(path string, _ []byte) (any, error) {
			cfg, err := gateway.LoadFile(path)
			cfg.File = ""
			return cfg, err
		}},
		"tokens": {`«secret#key|"secret#key"|“secret#key”»« |	|   »«a,b*|a, b*|"a","b*"|a;b*» «publish,record|publish, record|Publish , RECORD,|"publish,record"»
secret-two «*|'*'» «all|ALL»
`, true, func(_ string, data []byte) (any, error) {
			tokens, err := auth.ParseTokens(bytes.NewReader(data))
			if err != nil {
				return nil, err
			}
			one, errOne := tokens.Verify(t.Context(), "secret#key")
			two, errTwo := tokens.Verify(t.Context(), "secret-two")
			return fmt.Sprint(tokens.Len(), one.Allows("a", auth.Publish), one.Allows("b1", auth.Record), one.Allows("c", auth.Publish),
				one.Allows("a", auth.Admin), two.AllowsEverywhere(auth.Admin)), errors.Join(errOne, errTwo)
		}},
		"JWT secret": {fmt.Sprintf("«%[1]s|\"%[1]s\"|'%[1]s'»\n", tokenSecret), true, func(_ string, data []byte) (any, error) {
			keys, err := auth.ParseKeys(data)
			if err != nil {
				return nil, err
			}
			grants, err := keys.Verify(t.Context(), jwt)
			return grants.Identity, err
		}},
		"ICE servers": {`«stun:|STUN:|stun://»127.0.0.1:1
turn:127.0.0.1:2«|?transport=udp|?transport=UDP» «ann #secret|"ann" "#secret"|username=ann credential=#secret|Password='#secret' user=ann»
`, true, func(path string, _ []byte) (any, error) {
			cfg, err := gateway.DefaultConfig()
			cfg.ICEServersFile = path
			node := cfg.Examined(t.Context())
			return node.Servers, errors.Join(append(node.Refused, err)...)
		}},
		"webhook secrets": {fmt.Sprintf("«whsec_%[1]sAA==|whsec_%[1]sAA|\"whsec_%[1]sAA==\"»\nwhsec_%[1]s\n", tokenSecret), true, func(_ string, data []byte) (any, error) {
			return webhook.ParseSecrets(bytes.NewReader(data))
		}},
		"client token": {"«secret-key|\"secret-key\"|'secret-key'»\n", true, func(path string, _ []byte) (any, error) { return bounded.ReadToken(path) }},
		"certificate": {string(pem), false, func(path string, _ []byte) (any, error) {
			pair, err := bounded.LoadKeyPair(path, path)
			_, authorityErr := link.ReadAuthority(path)
			return pair.Certificate, errors.Join(err, authorityErr)
		}},
	}
}

// TestRespelledFiles checks that every variant parses like the canonical file. A
// corrupted variant must either parse the same or fail with an error that names a line
// and no secret.
func TestRespelledFiles(t *testing.T) {
	t.Parallel()
	namesLine := regexp.MustCompile(`line \d+: |:\d+: `)
	for name, sample := range sampleFiles(t) {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "file")
			read := func(content string) (string, error) {
				if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
					t.Fatal(err)
				}
				result, err := sample.read(path, []byte(content))
				return fmt.Sprintf("%+v", result), err
			}
			want, err := read(sample.spell(func(from ...string) string { return from[0] }))
			if err != nil {
				t.Fatal(err)
			}
			for seed := range uint64(testwait.Size(12, 500)) {
				content := sample.respell(rand.New(rand.NewPCG(seed, 0)))
				if got, err := read(content); got != want || err != nil {
					t.Fatalf("seed %d, %q: got %s, %v, want %s", seed, content, got, err, want)
				}
				if name == "JWT secret" { // any bytes are a valid secret
					continue
				}
				content += []string{"\n" + encodePowerShell("more text\n"), "\nstray words\n", "\n"}[seed%3]
				got, err := read(content)
				if text := fmt.Sprint(err); err == nil && got != want || err != nil && (!namesLine.MatchString(text) || strings.Contains(text, "secret#") || strings.Contains(text, tokenSecret)) {
					t.Fatalf("seed %d, %q: got %s, %v, want the canonical result or an error with a line", seed, content, got, err)
				}
			}
		})
	}
}
