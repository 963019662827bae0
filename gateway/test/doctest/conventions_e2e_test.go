//go:build e2e

package doctest

import (
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/cli"
)

func TestGuidesKeepTheConfiguration(t *testing.T) {
	eachBlock(t, func(name string, b block) {
		for _, args := range sluiceCommands(b.code) {
			cmd, command, err := cli.ParseWith(args, io.Discard) // TestShellSyntax reports an error
			if err == nil && command == "serve" && (b.isShell() || b.language == "text") && cmd.Serve.File == "" && !slices.Contains(args, "--data") {
				t.Errorf("%s:%d: sluice %s opens the reader's data without sluice.yaml: show the lines for that file", name, b.line, strings.Join(args, " "))
			}
		}
	})
}
