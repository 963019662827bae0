//go:build e2e && long && linux

package doctest

import "testing"

func TestManualAccess(t *testing.T) {
	p := openPage(t, "docs/access.md", "Use the API")
	key := p.initialize()
	p.serveWith("public-rooms")
	p.run("api()")
	p.run(`"public":true`, `"public":true`)
	p.offer(409, local+"/whep/live-1", "") // admitted, but nothing is live
	p.offer(401, local+"/whep/other", "")
	p.run("/join", `"grants":\["subscribe"\]`, `"token":"`)
	p.run("/invites", `#invite=`, `"items":\[\{[^]]*"Press"`)
	p.awaitBody(local+"/v1/rooms/team/invites", key, `"items":[]`)
	p.run("member_proof", `"member_proof":"token"`)
	p.call(403, "POST", local+"/v1/rooms/board/join", "", `{"identity":"chair","password":"correct horse"}`)
}
