//go:build e2e && linux

package pages_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

func startKeyedShow(t *testing.T, flags ...string) harness.KeyedShow {
	t.Helper()
	keys := harness.WriteFileIn(t, t.TempDir(), "keys.txt", []byte(harness.PageKeys))
	// Adaptation would pause the video of a browser that is short of CPU.
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: append(flags, "--auth-token-file", keys, "--adapt", "off")})
	gatewaytest.StartFFmpeg(t, node.URL+"/whip/show", gatewaytest.FFmpegOptions{Size: "320x180", FPS: 10, GOP: 10, Bitrate: "150k", Token: "publish-key"})
	return harness.KeyedShow{URL: node.URL, Browser: gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})}
}

func TestE2EEmbedPublicRoom(t *testing.T) {
	s := startKeyedShow(t, "--public-rooms", "sh*")
	blog := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `<!doctype html><h1>Blog</h1>`)
		for _, path := range []string{"/embed/show", "/embed/private", "/play/show"} {
			_, _ = fmt.Fprintf(w, `<iframe src="%s%s" width="400" height="225" allow="autoplay; fullscreen; camera"></iframe>`, s.URL, path)
		}
	}))
	t.Cleanup(blog.Close)

	// Only the node's origin can look into the players, so a document of the node frames the blog.
	p := s.Open(s.URL + "/healthz")
	p.Run(`sessionStorage.setItem('sluice.token:admin', 'owner-key')`, nil) // no frame may use it
	p.Run(fmt.Sprintf(`new Promise((onload) => document.body.append(Object.assign(document.createElement('iframe'),
		{src: %q, width: 900, height: 600, allow: 'autoplay *; fullscreen *; camera *', onload})))`, blog.URL), nil)
	p.Until(`((window) => ` + harness.IsPlaying + ` && window.document.querySelector('video').muted)(frames[0][0])`)
	p.Until(`await frames[0][0].navigator.mediaDevices.getUserMedia({video: true}).then(() => false, (e) => e.name === 'NotAllowedError')`)
	p.Until(`frames[0][1].document.body.innerText.includes('This stream is not available.') && frames[0][1].document.querySelector('form').hidden`)
	p.Until(`await (async () => frames[0][2].document)().then(() => false, (e) => e.name === 'SecurityError')`) // /play was blocked
	p.SaveScreenshot("embed")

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
		p.Run(fmt.Sprintf(`(await frames[0][0].fetch(%q, {method: %q, headers: {'Content-Type': %q}, body: %s})).status`,
			request.path, request.method, request.contentType, request.body), &status)
		if status != request.want {
			t.Errorf("%s %s from the player: got %d, want %d", request.method, request.path, status, request.want)
		}
	}

	p.Visit(s.URL + "/play/show#token=expired")
	p.Until(harness.IsPlaying)
}

func TestE2EInviteLink(t *testing.T) {
	s := startKeyedShow(t)
	host := s.Open(s.URL + "/meet/call?name=Host&auto=1&audio=0&" + harness.TinyCamera + "#token=owner-key")
	host.WaitText("#alone", "Invite people")
	host.Until(`q('#copy-link').hidden`)
	host.SaveScreenshot("invite-alone")
	host.Click("#invite")
	link := host.CreateInvite("meet")
	host.SaveScreenshot("invite-dialog")

	guest := s.Open(s.URL + "/meet/call?name=Guest&auto=1&audio=0&" + harness.TinyCamera)
	guest.WaitText("#refusal", "Ask the host for an invite")
	guest.NavigateBy(fmt.Sprintf(`location.hash = new URL(%q).hash`, link))
	guest.Until(harness.Tile("Host", "camera") + `?.dataset.frames === 'true' && location.hash === '' && q('#open-invites').hidden`)
	host.Until(harness.Tile("Guest (guest)", "camera") + `?.dataset.frames === 'true'`)
	var identity string
	guest.Run(`window.sluice.call.key`, &identity)
	guest.NavigateBy(`location.reload()`)
	guest.Until(fmt.Sprintf(`window.sluice?.call?.key === %q && window.sluice.call.camera?.state === 'connected'`, identity))

	// A guest who may no longer publish stays in the meeting.
	host.Until(`(await fetch('/v1/rooms/call', {method: 'PATCH', body: '{"guests":["subscribe"]}',
		headers: {Authorization: 'Bearer owner-key', 'Content-Type': 'application/json'}})).ok`)
	guest.WaitText("#state", "view only")
	guest.Until(harness.Tile("Host", "camera") + `?.dataset.frames === 'true' && !window.sluice.call.camera`)

	host.Click(".invite-list button")
	host.WaitText(".invite-list", "No active invites")
	guest.WaitText("#over-title", "withdrawn")
	guest.Visit(link)
	guest.WaitText("#refusal", "This invite is not valid.")
	guest.SaveScreenshot("invite-revoked")
	guest.Run(`void (q('#name').value = 'Guest')`, nil)
	guest.Click("#join")
	guest.Until(`!q('#password-field').hidden && q('#refusal').innerText.includes('This invite is not valid.')`)

	host.Visit(s.URL + "/publish/show?audio=0&" + harness.TinyCamera + "#token=owner-key")
	host.WaitText("#link-note", "viewers also need")
	host.SaveScreenshot("invite-publish")
	host.Click("#invite")
	guest.Visit(host.CreateInvite("play"))
	guest.Until(harness.IsPlaying)
	host.Click(".invite-list button")
	guest.WaitText("#notice-title", "revoked")
	harness.CheckNoPageErrors(t, host.Page, guest.Page)
}

func TestE2EViewOnlyGuest(t *testing.T) {
	s := startKeyedShow(t)
	p := s.Open(s.URL + "/admin?room=show&tab=details#token=admin-key")
	p.Click(".access")
	p.Click("#room-view-only")
	p.Click("#room-save")
	p.Until(`!q('#room-dialog').open`)
	p.Click(".invite")
	p.Click(".invites [type=checkbox]") // asks for more than the room allows
	invite := p.CreateInvite("meet")
	p.Until(`!q('[name=publish]')`)
	p.WaitText(".guests-remedy", "Do both")
	var embed string
	p.Run(`q('[name=embed]').value.match(/src="(.*?)"/)[1]`, &embed)
	p.Until(`(await fetch('/v1/rooms/show', {method: 'PATCH', body: '{"password":"open sesame"}',
		headers: {Authorization: 'Bearer admin-key', 'Content-Type': 'application/json'}})).ok`)

	watchAndChat := func(name string) {
		p.Fill("#name", name)
		p.Click("#join")
		p.WaitText("#state", "view only")
		p.Until(`q('.tile')?.dataset.frames === 'true' && !q('.tile[data-own=true]')`)
		p.Click("#open-chat")
		p.Fill("#text", "hello from "+name)
		p.Click("#write button")
		p.WaitText("#messages", "hello from "+name)
		p.Until(`['#switch-microphone', '#switch-camera', '#share'].every((id) => !q(id).checkVisibility())`)
		p.Until(`!performance.getEntriesByType('resource').some((entry) => entry.name.includes('/whip/'))`)
		harness.CheckNoPageErrors(t, p.Page)
	}
	for i, link := range []string{invite, s.URL + "/meet/show#token=watch-key"} {
		p.Run(`sessionStorage.clear()`, nil)
		p.Visit(link)
		p.WaitText("#view-only", "watch and chat")
		p.SaveScreenshot("view-only-lobby")
		watchAndChat(fmt.Sprint("Viewer ", i))
		p.Until(`!q('#preview').srcObject && [...q('#camera').options].every(({value}) => ['', 'off'].includes(value))`) // no device was opened or listed
	}
	p.SaveScreenshot("view-only-call")

	// A password reveals its grants only at the join, which releases the devices.
	p.Run(`sessionStorage.clear()`, nil)
	p.Visit(s.URL + "/meet/show?" + harness.TinyCamera)
	p.Until(`q('#preview').videoWidth > 0`)
	p.Run(`void (window.previewed = q('#preview').srcObject)`, nil)
	p.Fill("#password", "open sesame")
	watchAndChat("Eve")
	p.Until(`previewed.getTracks().every((track) => track.readyState === 'ended')`)

	p.Visit(embed)
	p.Until(harness.IsPlaying)
}

func TestE2EAdminGrants(t *testing.T) {
	s := startKeyedShow(t)
	p := s.Open(s.URL + "/admin?room=show&tab=details#token=admin-key")
	p.WaitText(".sessions .name", "Studio")
	p.WaitText(".publications .identity", "Studio")
	p.WaitText(".missing-grants", "Kick need “moderate”")
	p.Until(`['.kick', '.audio', '.video'].every((s) => q(s).disabled && q(s).title.includes('moderate'))`)
	p.Until(`['.watch', '.meet', '.recordings'].every((s) => q(s).ariaDisabled) && q('.recordings').title.includes('record')`)
	p.Until(`(await fetch('/v1/rooms/show', {method: 'PATCH', body: '{"members":["ann"],"member_proof":"name"}',
		headers: {Authorization: 'Bearer admin-key', 'Content-Type': 'application/json'}})).ok`)
	p.WaitText(".warnings", "member")
	p.SaveScreenshot("admin-grants")

	// Watch and Meet reuse the token of the tab.
	p.Visit(s.URL + "/admin?room=show&tab=details#token=owner-key")
	p.Until(`q('.kick')?.disabled === false && q('.missing-grants').hidden`)
	p.NavigateBy(`q('.watch').click()`)
	p.Until(harness.IsPlaying)
	p.Visit(s.URL + "/meet/show?name=Ada&auto=1&video=none&audio=0")
	p.WaitText("#state", "In the meeting")

	p.Visit(s.URL + "/admin?room=show&tab=details#token=admin-key")
	p.Click(".access")
	p.WaitText("#embed-note", "make the room public")
	p.Click("#room-public")
	p.Fill("#room-members", "ann\n ben \n")
	p.Until(fmt.Sprintf(`q('#embed-code').checkVisibility() && q('#embed-code').value.includes('src="%s/embed/show"')`, s.URL))
	p.SaveScreenshot("admin-access")
	p.Click("#room-save")
	p.WaitText(".public", "Public")
	p.Until(`q('.warnings').hidden && !q('.watch').ariaDisabled`)
	var room struct {
		Members []string
		Proof   string `json:"member_proof"`
	}
	p.Run(`(await fetch('/v1/rooms/show', {headers: {Authorization: 'Bearer admin-key'}})).json()`, &room)
	if !slices.Equal(room.Members, []string{"ann", "ben"}) || room.Proof != "token" {
		t.Errorf("got %+v, want members ann and ben, proved by token", room)
	}

	p.Click(".back")
	p.Click("#new-room")
	p.Fill("#room-name", "stage")
	p.Click(`[name=guests][value="publish,subscribe"]`)
	p.SaveScreenshot("admin-new-room")
	p.Click("#room-save")
	p.Click("[data-room=stage] .more-actions")
	p.Click("[data-room=stage] .invite")
	link := p.CreateInvite("publish")
	p.Until(`!q('[name=play]') && !q('[name=embed]')`) // an audience must not get this secret
	p.SaveScreenshot("admin-invite")
	harness.CheckNoPageErrors(t, p.Page)
	p.Visit(strings.Replace(link, "#", "?auto=1&audio=0&"+harness.TinyCamera+"#", 1))
	p.WaitText("#state", "On air")
}
