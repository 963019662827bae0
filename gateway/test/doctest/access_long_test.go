//go:build e2e && long && linux

package doctest

import "testing"

func TestManualPublicRooms(t *testing.T) {
	p := openPage(t, "docs/access.md", "Public rooms")
	p.initialize()
	p.serveWith("public-rooms")
	p.run("rooms create")
	p.offer(409, local+"/whep/live-1", "") // admitted, but nothing is live
	p.offer(401, local+"/whep/other", "")
}
