//go:build e2e

package cli

import (
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestHelpScreens(t *testing.T) {
	t.Parallel()
	for _, command := range [][]string{nil, {"serve"}, {"doctor"}, {"health"}, {"rooms"}, {"rooms", "invite", "ls"}} {
		byFlag := sluice(t, append(command, "--help")...).expect(t, 0, "Usage: sluice")
		if byCommand := sluice(t, append([]string{"help"}, command...)...); byCommand != byFlag {
			t.Errorf("%q: help prints\n%s\nand --help prints\n%s", command, byCommand.stdout, byFlag.stdout)
		}
		if lines := strings.Count(byFlag.stdout, "\n"); lines > 40 {
			t.Errorf("%q: got %d lines, want one screen of 40", command, lines)
		}
	}
	sluice(t, "-h").expect(t, 0, "--http HOST:PORT", "[default: 127.0.0.1:8080]", "Examples:", "sluice help settings")
	if r := sluice(t, "doctor", "-h").expect(t, 0, "--room NAME", "every flag of serve"); strings.Contains(r.stdout, "--tls-cert") {
		t.Errorf("the help of doctor lists the settings of serve:\n%s", r.stdout)
	}
	sluice(t, "help", "rooms", "lst").expect(t, 2, `did you mean "sluice rooms list"?`)
}

func TestExamplesParse(t *testing.T) {
	t.Parallel()
	var paths []string
	for _, node := range allCommands(t) {
		paths = append(paths, commandPath(node))
	}
	shellSyntax := regexp.MustCompile(`\\\n|'| [#>].*`)
	for path, list := range examples {
		if !slices.Contains(paths, path) {
			t.Errorf("there are examples for %q, which is not a command", path)
		}
		for _, example := range list {
			if words := strings.Fields(shellSyntax.ReplaceAllString(example, "")); words[0] == "sluice" {
				if _, _, err := ParseWith(words[1:], io.Discard); err != nil {
					t.Errorf("%s: %v", example, err)
				}
			}
		}
	}
}
