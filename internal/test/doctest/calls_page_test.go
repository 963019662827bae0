//go:build e2e && linux

package doctest

import "testing"

func TestManualCalls(t *testing.T) {
	p := openPage(t, "docs/calls.md")
	p.serve("--auth-token-file")
	p.run("rooms create")
	p.run("waiting admit", `bob +no `, `"subscribe"`)
}
