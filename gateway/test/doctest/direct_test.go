//go:build e2e && long && linux

package doctest

import "testing"

func TestManualDirectCalls(t *testing.T) {
	p := openPage(t, "docs/meetings.md", "Peer-to-peer calls")
	p.startSecured()
	p.run("duo/direct", `"reason":"no-peers"`)
}
