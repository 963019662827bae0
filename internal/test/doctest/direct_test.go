//go:build e2e && long && linux

package doctest

import "testing"

func TestManualDirectCalls(t *testing.T) {
	p := openPage(t, "docs/direct-calls.md")
	p.node("sluice")
	p.run("duo/direct", `"direct":"auto"`, `"reason":"no-peers"`)
}
