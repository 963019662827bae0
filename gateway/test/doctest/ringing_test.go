//go:build e2e && long && linux

package doctest

import "testing"

func TestManualRinging(t *testing.T) {
	p := openPage(t, "docs/meetings.md", "Ringing")
	p.initialize()
	p.run("> secret")
	p.serveWith("auth-key-file")
	p.sh(p.take("sh", "/v1/me/events")+"\n"+p.take("sh", "/accept")+"\nuntil grep -q call.ended bob.events; do sleep 0.1; done; kill $!; cat bob.events",
		`{"identity":"bob","online":true}`, `/whip/_call.`, "event: call.ringing", "event: call.accepted")
}
