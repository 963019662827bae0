//go:build long && linux

package cli

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

func TestZshCompletion(t *testing.T) {
	t.Parallel()
	for name, setup := range map[string]string{
		"source": "autoload -U compinit; compinit -u; source <(sluice completion zsh)",
		"fpath":  "sluice completion zsh > _sluice; fpath+=$PWD; autoload -U compinit; compinit -u",
	} {
		t.Run(name, func(t *testing.T) { checkCompletion(t, "bindkey -e; "+setup, "zsh", "-f", "-i") })
	}
}

func TestFishCompletion(t *testing.T) {
	t.Parallel()
	checkCompletion(t, "sluice completion fish | source", "fish", "--no-config", "-i")
}

func TestManPageRenders(t *testing.T) {
	t.Parallel()
	mandoc := func(args ...string) string {
		cmd := exec.CommandContext(t.Context(), "mandoc", args...)
		cmd.Stdin = strings.NewReader(sluice(t, "help", "--man").stdout)
		output, _ := cmd.CombinedOutput() // the status repeats the messages, and no output fails below
		return regexp.MustCompile(".\b").ReplaceAllString(string(output), "")
	}
	for line := range strings.Lines(mandoc("-T", "lint", "-W", "warning")) {
		if !strings.Contains(line, "missing date") { // a date would differ between builds
			t.Error(line)
		}
	}
	page := mandoc("-T", "utf8")
	for _, want := range []string{"sluice rooms kick ROOM SESSION", "--http HOST:PORT", "$SLUICE_OPEN", "--room '*' --all", `load \`} {
		if !strings.Contains(page, want) {
			t.Errorf("%q is not in the page rendered by mandoc (scripts/deps shells)", want)
		}
	}
}
