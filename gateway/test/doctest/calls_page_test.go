//go:build e2e && linux

package doctest

import "testing"

func TestManualCalls(t *testing.T) {
	p := openPage(t, "docs/meetings.md", "The waiting room")
	p.serve("sluice init")
	p.run("rooms create")
	p.run("waiting admit", `bob +no `, `"subscribe"`)
}
