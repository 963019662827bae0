//go:build e2e && linux

package gateway_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

const (
	pageKeys = "publish-key * publish name=Studio\nwatch-key * subscribe\nadmin-key * admin\nowner-key * all\n"
	// tinyCamera keeps encoding cheap.
	tinyCamera = "width=160&height=90&fps=5"
	isPlaying  = `window.sluice?.session.state === 'playing' && window.sluice.session.presentedFrames > 2`
)

// keyedShow is a node with pageKeys, ffmpeg publishing to the room "show", and a browser.
type keyedShow struct {
	url     string
	browser *gatewaytest.Browser
}

func startKeyedShow(t *testing.T, flags ...string) keyedShow {
	t.Helper()
	keys := writeFileIn(t, t.TempDir(), "keys.txt", []byte(pageKeys))
	// Adaptation would pause the video of a browser that is short of CPU.
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: append(flags, "--auth-token-file", keys, "--adapt", "off")})
	gatewaytest.StartFFmpeg(t, node.URL+"/whip/show", gatewaytest.FFmpegOptions{Size: "320x180", FPS: 10, GOP: 10, Bitrate: "150k", Token: "publish-key"})
	return keyedShow{node.URL, gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})}
}

// open opens a tab, which shares no credentials with the others.
func (s keyedShow) open(url string) uiPage {
	p := s.browser.Open(url, gatewaytest.PageOptions{})
	p.Resize(480, 400) // pages are drawn in software
	return uiPage{p}
}

func TestE2EEmbedPublicRoom(t *testing.T) {
	s := startKeyedShow(t, "--public-rooms", "sh*")
	blog := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `<!doctype html><h1>Blog</h1>`)
		for _, path := range []string{"/embed/show", "/embed/private", "/play/show"} {
			_, _ = fmt.Fprintf(w, `<iframe src="%s%s" width="400" height="225" allow="autoplay; fullscreen; camera"></iframe>`, s.url, path)
		}
	}))
	t.Cleanup(blog.Close)

	// Only the node's origin can look into the players, so a document of the node frames the blog.
	p := s.open(s.url + "/healthz")
	p.eval(`sessionStorage.setItem('sluice.token:admin', 'owner-key')`, nil) // no frame may use it
	p.eval(fmt.Sprintf(`new Promise((onload) => document.body.append(Object.assign(document.createElement('iframe'),
		{src: %q, width: 900, height: 600, allow: 'autoplay *; fullscreen *; camera *', onload})))`, blog.URL), nil)
	p.until(`((window) => ` + isPlaying + ` && window.document.querySelector('video').muted)(frames[0][0])`)
	p.until(`await frames[0][0].navigator.mediaDevices.getUserMedia({video: true}).then(() => false, (e) => e.name === 'NotAllowedError')`)
	p.until(`frames[0][1].document.body.innerText.includes('This stream is not available.') && frames[0][1].document.querySelector('form').hidden`)
	p.until(`await (async () => frames[0][2].document)().then(() => false, (e) => e.name === 'SecurityError')`) // /play was blocked
	p.screenshot("embed")

	for _, request := range []struct {
		method, path, contentType, body string
		want                            int
	}{
		{"POST", "/whip/show/mine", "application/sdp", `(await frames[0][0].__probe.report()).offer.replaceAll('recvonly', 'sendonly')`, 401},
		{"POST", "/v1/rooms/show/messages", "application/json", `'{"kind":"chat","text":"hello"}'`, 401},
		{"POST", "/v1/rooms/show/join", "application/json", `'{"identity":"eve"}'`, 403},
		{"GET", "/v1/rooms", "", "null", 401},
		{"GET", "/v1/rooms/show/sessions", "", "null", 401},
		{"GET", "/v1/rooms/show/events", "", "null", 401},
	} {
		var status int
		p.eval(fmt.Sprintf(`(await frames[0][0].fetch(%q, {method: %q, headers: {'Content-Type': %q}, body: %s})).status`,
			request.path, request.method, request.contentType, request.body), &status)
		if status != request.want {
			t.Errorf("%s %s from the player: got %d, want %d", request.method, request.path, status, request.want)
		}
	}

	p.visit(s.url + "/play/show#token=expired")
	p.until(isPlaying)
}

func TestE2EInviteLink(t *testing.T) {
	s := startKeyedShow(t)
	host := s.open(s.url + "/meet/call?name=Host&auto=1&audio=0&" + tinyCamera + "#token=owner-key")
	host.waitText("#alone", "Invite people")
	host.until(`q('#copy-link').hidden`)
	host.screenshot("invite-alone")
	host.click("#invite")
	link := host.createInvite("meet")
	host.screenshot("invite-dialog")

	guest := s.open(s.url + "/meet/call?name=Guest&auto=1&audio=0&" + tinyCamera)
	guest.waitText("#refusal", "ask the host for an invite")
	guest.navigate(fmt.Sprintf(`location.hash = new URL(%q).hash`, link))
	guest.until(tile("Host", "camera") + `?.dataset.frames === 'true' && location.hash === '' && q('#open-invites').hidden`)
	host.until(tile("Guest (guest)", "camera") + `?.dataset.frames === 'true'`)
	var identity string
	guest.eval(`window.sluice.call.key`, &identity)
	guest.navigate(`location.reload()`)
	guest.until(fmt.Sprintf(`window.sluice?.call?.key === %q && window.sluice.call.camera?.state === 'connected'`, identity))

	host.click(".invite-list button")
	host.waitText(".invite-list", "No active invites")
	guest.waitText("#over-title", "withdrawn")
	guest.visit(link)
	guest.waitText("#refusal", "This invite is not valid.")
	guest.screenshot("invite-revoked")

	host.visit(s.url + "/publish/show?audio=0&" + tinyCamera + "#token=owner-key")
	host.waitText("#link-note", "viewers also need")
	host.screenshot("invite-publish")
	host.click("#invite")
	guest.visit(host.createInvite("play"))
	guest.until(isPlaying)
	host.click(".invite-list button")
	guest.waitText("#notice-title", "revoked")
	checkNoPageErrors(t, host.Page, guest.Page)
}

func TestE2EViewOnlyGuest(t *testing.T) {
	s := startKeyedShow(t)
	p := s.open(s.url + "/admin#token=admin-key")
	p.click(".access")
	p.click("#room-view-only")
	p.click("#room-save")
	p.until(`!q('#room-dialog').open`)
	p.click(".invite")
	invite := p.createInvite("meet")
	p.until(`!q('[name=publish]')`)
	var embed string
	p.eval(`q('[name=embed]').value.match(/src="(.*?)"/)[1]`, &embed)
	p.until(`(await fetch('/v1/rooms/show', {method: 'PATCH', body: '{"password":"open sesame"}',
		headers: {Authorization: 'Bearer admin-key', 'Content-Type': 'application/json'}})).ok`)

	watchAndChat := func(name string) {
		p.fill("#name", name)
		p.click("#join")
		p.waitText("#state", "view only")
		p.until(`q('.tile')?.dataset.frames === 'true' && !q('.tile[data-own=true]')`)
		p.click("#open-chat")
		p.fill("#text", "hello from "+name)
		p.click("#write button")
		p.waitText("#messages", "hello from "+name)
		p.until(`['#switch-microphone', '#switch-camera', '#share'].every((id) => !q(id).checkVisibility())`)
		p.until(`!performance.getEntriesByType('resource').some((entry) => entry.name.includes('/whip/'))`)
		checkNoPageErrors(t, p.Page)
	}
	for i, link := range []string{invite, s.url + "/meet/show#token=watch-key"} {
		p.eval(`sessionStorage.clear()`, nil)
		p.visit(link)
		p.waitText("#view-only", "watch and chat")
		p.screenshot("view-only-lobby")
		watchAndChat(fmt.Sprint("Viewer ", i))
		p.until(`!q('#preview').srcObject && q('#camera').length === 1`) // no device was opened or listed
	}
	p.screenshot("view-only-call")

	// A password reveals its grants only at the join, which releases the devices.
	p.eval(`sessionStorage.clear()`, nil)
	p.visit(s.url + "/meet/show?" + tinyCamera)
	p.until(`q('#preview').videoWidth > 0`)
	p.fill("#password", "open sesame")
	watchAndChat("Eve")
	p.until(`q('#preview').srcObject.getTracks().every((track) => track.readyState === 'ended')`)

	p.visit(embed)
	p.until(isPlaying)
}

func TestE2EAdminGrants(t *testing.T) {
	s := startKeyedShow(t)
	p := s.open(s.url + "/admin#token=admin-key")
	p.waitText(".sessions .name", "Studio")
	p.waitText(".publications .identity", "Studio")
	p.waitText(".missing-grants", "Kick need “moderate”")
	p.until(`['.kick', '.audio', '.video'].every((s) => q(s).disabled && q(s).title.includes('moderate'))`)
	p.until(`['.watch', '.meet', '.recordings'].every((s) => q(s).ariaDisabled) && q('.recordings').title.includes('record')`)
	p.until(`(await fetch('/v1/rooms/show', {method: 'PATCH', body: '{"members":["ann"]}',
		headers: {Authorization: 'Bearer admin-key', 'Content-Type': 'application/json'}})).ok`)
	p.waitText(".warnings", "member")
	p.screenshot("admin-grants")

	// Watch and Meet reuse the token of the tab.
	p.visit(s.url + "/admin#token=owner-key")
	p.until(`q('.kick')?.disabled === false && q('.missing-grants').hidden`)
	p.navigate(`q('.watch').click()`)
	p.until(isPlaying)
	p.visit(s.url + "/meet/show?name=Ada&auto=1&video=none&audio=0")
	p.waitText("#state", "In the call")

	p.visit(s.url + "/admin#token=admin-key")
	p.click(".access")
	p.waitText("#embed-note", "make the room public")
	p.click("#room-public")
	p.fill("#room-members", "ann\n ben \n")
	p.until(fmt.Sprintf(`q('#embed-code').checkVisibility() && q('#embed-code').value.includes('src="%s/embed/show"')`, s.url))
	p.screenshot("admin-access")
	p.click("#room-save")
	p.waitText(".public", "Public")
	p.until(`q('.warnings').hidden && !q('.watch').ariaDisabled`)
	var room struct {
		Members []string
		Proof   string `json:"member_proof"`
	}
	p.eval(`(await fetch('/v1/rooms/show', {headers: {Authorization: 'Bearer admin-key'}})).json()`, &room)
	if !slices.Equal(room.Members, []string{"ann", "ben"}) || room.Proof != "token" {
		t.Errorf("got %+v, want members ann and ben, proved by token", room)
	}

	p.click("#new-room")
	p.fill("#room-name", "stage")
	p.screenshot("admin-new-room")
	p.click("#room-save")
	p.click("[data-room=stage] .invite")
	link := p.createInvite("publish")
	p.until(`!q('[name=play]') && !q('[name=embed]')`) // an audience must not get this secret
	p.screenshot("admin-invite")
	checkNoPageErrors(t, p.Page)
	p.visit(strings.Replace(link, "#", "?auto=1&audio=0&"+tinyCamera+"#", 1))
	p.waitText("#state", "On air")
}

// createInvite submits the open invite dialog and returns its link to a page.
func (p uiPage) createInvite(page string) (link string) {
	p.click(".invites .primary")
	p.waitText(".invite-list", "Revoke")
	p.eval(fmt.Sprintf(`q('.invites [name=%s]').value`, page), &link)
	return link
}
