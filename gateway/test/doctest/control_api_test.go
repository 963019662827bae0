//go:build e2e && linux

package doctest

import "testing"

func TestManualControlAPI(t *testing.T) {
	const show = local + "/v1/rooms/show"
	p := openPage(t, "docs/control-api.md")
	key := p.startSecured()
	p.run("api=")
	p.run(`"public":true`, "/whip/show", "/whep/show", "/play/show")
	p.run("max_viewers", `"title":"Evening show"`, `"max_viewers":100`, `"public":true`)
	p.publishRTMP("show", p.run("/keys"), key)
	p.run("/invites", "/play/show#invite=")

	viewer := p.offer(201, local+"/whep/show", "")
	p.run("live, viewers", `"name":"show","live":true,"viewers":\d`, `"role":"publisher","state":"live"`, `"role":"viewer"`)
	p.run("muted", `"muted":\{"audio":true`)
	p.call(404, "GET", viewer, "", "")
	p.awaitBody(show+"/sessions?state=ended", key, `"cause":"kicked"`)

	p.run("/end", `^$`)
	p.call(404, "GET", show, key, "")
	p.run("/drain", `"phase":"(moving|leaving|drained)".*"phase":"none"`)
	p.awaitReady()
}
