//go:build e2e

package doctest

import (
	"io"
	"os/exec"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/cli"
	"github.com/sluicemedia/sluice/internal/test/testenv"
)

// TestShellSyntax covers every sh block, also those that cannot be run: bash must
// parse it, and sluice must accept its commands and flags.
func TestShellSyntax(t *testing.T) {
	bash := testenv.Tool(t, "bash")
	for _, name := range markdownFiles(t) {
		for _, b := range parseMarkdown(readFile(t, name)).blocks {
			if b.language != "sh" {
				continue
			}
			if out, err := exec.Command(bash, "-n", "-c", b.code).CombinedOutput(); err != nil {
				t.Errorf("%s:%d: %v: %s", name, b.line, err, out)
			}
			for _, args := range sluiceCommands(b.code) {
				if _, _, err := cli.ParseWith(args, io.Discard); err != nil {
					t.Errorf("%s:%d: sluice %s: %v", name, b.line, strings.Join(args, " "), err)
				}
			}
		}
	}
}
