//go:build e2e && linux

package doctest

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"
)

func TestManualAccessSetups(t *testing.T) {
	p := openPage(t, "docs/access.md", "Secure the node", "Public rooms", "Passwords", "Invites", "Members", "Kick, lock and mute")
	p.run("sluice init")
	p.sh("cp sluice.yaml initial.yaml")
	p.configure("auth-key-file")
	node := p.serve("--config")
	// loadedKey returns the key in a shell variable, once the node has reloaded its file.
	loadedKey := func(variable string) string {
		t.Helper()
		key := p.value("echo $" + variable)
		p.awaitBody(local+"/v1/me", key, "grants")
		return key
	}
	// join returns the room token of a guest who has the invite in a link.
	join := func(want int, link string) string {
		t.Helper()
		_, secret, _ := strings.Cut(strings.TrimSpace(link), "#invite=")
		var joined struct{ Token string }
		body := p.call(want, "POST", local+"/v1/rooms/team/join", "", `{"identity":"guest","invite":"`+secret+`"}`).body
		if err := json.Unmarshal([]byte(body), &joined); err != nil {
			t.Fatal(err)
		}
		return joined.Token
	}
	const notLive = 409 // the viewer is admitted, but the room has no publisher

	p.run("--public")
	encoder := p.value("echo $stream_key")
	p.offer(201, local+"/whip/show", encoder)
	p.offer(401, local+"/whip/show", "")
	p.offer(notLive, local+"/whep/show", "")

	p.run("create lecture")
	p.run("/join")
	viewer := p.value("echo $viewer")
	p.offer(notLive, local+"/whep/lecture", viewer)
	p.offer(403, local+"/whip/lecture/bob", viewer)
	p.offer(401, local+"/whep/lecture", "")

	meet := regexp.MustCompile(`/meet/team#invite=\S+`).FindString(p.run("Weekly"))
	p.offer(201, local+"/whip/team/guest", join(201, meet))
	play := p.run("Press", `^http://127.0.0.1:8080/play/team#invite=`)
	press := join(201, play)
	p.offer(403, local+"/whip/team/press", press)
	p.run("invite revoke")
	p.offer(401, local+"/whep/team", press)
	join(403, play)

	p.run("moderator_key")
	moderator := loadedKey("moderator_key")
	p.call(201, "POST", local+"/v1/rooms/team/invites", moderator, `{}`)
	p.call(200, "PATCH", local+"/v1/rooms/team", moderator, `{"locked":true}`)
	p.call(403, "PATCH", local+"/v1/rooms/team", moderator, `{"public":true}`)

	p.run("--members")
	p.call(201, "POST", local+"/v1/rooms/board/join", p.value("echo $ann"), `{"identity":"ann"}`)
	p.call(403, "POST", local+"/v1/rooms/board/join", "", `{"identity":"ann","password":"battery staple"}`)

	// The page's warning about a node without authentication.
	node.stop()
	refused := p.spawn("sluice")
	refused.await("Add --config sluice.yaml, or --open", blockTimeout)
	p.node("sluice --open")
	p.offer(401, local+"/whip/lecture", "")
	p.call(200, "PATCH", local+"/v1/rooms/lecture", "", `{"password":null}`)
	p.offer(201, local+"/whip/lecture", "")
}
