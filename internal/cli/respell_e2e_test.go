//go:build e2e

package cli

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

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
