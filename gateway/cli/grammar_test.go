package cli

import (
	"strings"
	"testing"
)

func TestGrammarHasOnlyTheNamedCommand(t *testing.T) {
	t.Parallel()
	parser, err := newParser(&Commands{}, withoutOtherCommands(strings.Fields("rooms dvr list show --json")))
	if err != nil {
		t.Fatal(err)
	}
	if leaves := parser.Model.Leaves(false); len(leaves) != 1 || commandPath(leaves[0]) != "sluice rooms dvr list" {
		t.Errorf("got %d commands, beginning with %q, want only the one that was named", len(leaves), commandPath(leaves[0]))
	}
}
