package cli

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/sluicemedia/sluice/internal/test/testenv"
)

var update = flag.Bool("update", false, "rewrite docs/reference/cli.md")

const referenceIntroduction = "# Commands\n\nGenerated from `sluice help`; do not edit. [Administration](../administration.md#command-line) has examples, " +
	"and [Configuration](configuration.md) the flags of `sluice serve`.\n\n| command | purpose |\n|---|---|\n"

func TestCommandsReference(t *testing.T) {
	t.Parallel()
	commands := slices.DeleteFunc(allCommands(t), func(node *kong.Node) bool { return !node.Leaf() })
	slices.SortFunc(commands, func(a, b *kong.Node) int { return strings.Compare(commandPath(a), commandPath(b)) })
	var index, sections strings.Builder
	for _, node := range commands {
		path := commandPath(node)
		fmt.Fprintf(&index, "| [`%s`](#%s) | %s |\n", path, strings.ReplaceAll(path, " ", "-"), summary(node.Help))
		fmt.Fprintf(&sections, "\n## %s\n\n```text\n%s\n```\n", path, strings.TrimSpace(commandHelp(node)))
	}
	testenv.WantGenerated(t, "docs/reference/cli.md", referenceIntroduction+index.String()+sections.String(), *update)
}
