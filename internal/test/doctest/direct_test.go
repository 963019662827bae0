//go:build e2e && long && linux

package doctest

import "testing"

func TestManualDirectCalls(t *testing.T) {
	p := openPage(t, "docs/meetings.md", "Direct meetings")
	p.node("sluice")
	p.run("duo/direct", `"direct":"auto"`, `"reason":"no-peers"`)
}
