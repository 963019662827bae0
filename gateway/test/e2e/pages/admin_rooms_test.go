//go:build e2e && long && linux

package pages_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"
	"github.com/goccy/go-yaml"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

const (
	keyTab    = "\t"
	keyEnter  = "\r"
	keyEscape = "\x1b"
)

// inspect checks that what the page shows is labeled and fits a phone, and takes
// screenshots in both themes.
func (p adminPage) inspect(name string) {
	p.t.Helper()
	p.checkClean()
	p.Resize(390, 844)
	var faults []string
	p.Run(`[
		...[...document.querySelectorAll('input, select, textarea, button, a')]
			.filter((e) => e.checkVisibility() && !e.ariaLabel && !(e.labels?.[0] ?? e).textContent.trim()).map((e) => 'no label: ' + e.outerHTML),
		...[document.documentElement, ...document.querySelectorAll('dialog, .fields, .card')]
			.filter((e) => e.scrollWidth > e.clientWidth).map((e) => 'too wide: ' + e.cloneNode().outerHTML),
	]`, &faults)
	if len(faults) > 0 {
		p.t.Errorf("%s: got %q, want no faults", name, faults)
	}
	p.PreferColorScheme("dark")
	p.SaveScreenshot("admin-" + name + "-dark")
	p.PreferColorScheme("light")
	p.SaveScreenshot("admin-" + name)
	p.Resize(480, 640)
}

// tabTo presses Tab until an element has the focus.
func (p adminPage) tabTo(selector string) {
	p.t.Helper()
	p.Until(fmt.Sprintf(`q(%q)?.checkVisibility()`, selector))
	for range 60 {
		var focused bool
		p.Run(fmt.Sprintf(`document.activeElement.matches(%q)`, selector), &focused)
		if focused {
			return
		}
		p.Type(keyTab)
	}
	p.t.Fatalf("Tab does not reach %s", selector)
}

// confirm accepts the confirmation dialog once it shows the text.
func (p adminPage) confirm(text string) {
	p.WaitText("#sure", text)
	p.Click("#sure-yes")
}

// writableRoomFields returns the fields of a room that the OpenAPI document lets a request set.
func writableRoomFields(t *testing.T) []string {
	t.Helper()
	var document struct {
		Components struct {
			Schemas map[string]struct {
				Properties map[string]struct{ Description string }
			}
		}
	}
	if err := yaml.Unmarshal(gatewaytest.OpenAPI(t), &document); err != nil {
		t.Fatal(err)
	}
	fields := document.Components.Schemas["roomChange"].Properties
	return slices.DeleteFunc(slices.Sorted(maps.Keys(fields)), func(name string) bool { return strings.HasPrefix(fields[name].Description, "Read-only") })
}

func TestE2EAdminEditsEveryField(t *testing.T) {
	p := openAdmin(t, startAdminNode(t).URL()+"/admin#token=owner-key")
	p.Click("#new-room")
	var fields []string
	p.Run(`[...new Set([...q('#room-form').elements].map((e) => e.name.replace('access', 'public')).filter(Boolean))].sort()`, &fields)
	if want := writableRoomFields(t); !slices.Equal(fields, want) {
		t.Errorf("the editor has the fields %v, want %v", fields, want)
	}
	p.inspect("new-room")
	toggle := func() {
		for _, box := range []string{"locked", "wait", "record", "transcode", "hls", "rtsp", "listed"} {
			p.Click("#room-" + box)
		}
	}
	p.set("#room-password", "open sesame")
	p.Click("#room-public")
	toggle()
	p.Click("[name=guests][value=publish]")
	p.set("#room-mix", "pip")
	for field, value := range map[string]string{
		"program-audio": "desk", "backup": "spare", "mix-name": "both", "mix-height": "360", "mix-sources": "slides, camera-2",
		"name": "stage", "members": "ben\n ann \n\nben", "proof": "name", "conflict": "replace", "latency": "smooth",
		"program": "camera-2", "max-viewers": "500", "max-publications": "4", "history": "0", "label": "Main stage", "poster": "https://example.org/a.jpg",
	} {
		p.set("#room-"+field, value)
	}
	p.save()
	const created = `{"public":true,"locked":true,"wait":true,"record":"auto","guests":["publish"],"protected":true,"members":["ann","ben"],
		"member_proof":"name","conflict":"replace","program":"camera-2","max_viewers":500,"max_publications":4,"history":-1,"transcode":"auto","hls":true,
		"rtsp":true,"latency":"smooth","listed":true,"title":"Main stage","poster":"https://example.org/a.jpg",
		"program_audio":"desk","backup":"spare","mix":{"name":"both","layout":"pip","sources":["slides","camera-2"],"height":360}}`
	p.checkRoom("stage", created)

	// The page's own requests still reach the node.
	p.Run(`((real) => { window.patches = []; window.fetch = (url, init) => {
		if (init?.method === 'PATCH') patches.push(init.body + ' ' + ('If-Match' in init.headers));
		return real(url, init);
	}; })(window.fetch)`, nil)
	p.edit("stage")
	p.inspect("editor")
	p.save()
	p.edit("stage")
	p.set("#room-history", "20")
	p.save()
	var patches []string
	p.Run(`patches`, &patches)
	if !slices.Equal(patches, []string{`{"history":20} true`}) {
		t.Errorf("got the patches %q, want one with only history, and If-Match", patches)
	}

	p.edit("stage")
	toggle()
	p.Click("#room-private")
	p.Click(`[name=guests][value="publish,subscribe"]`)
	p.set("#room-conflict", "reject")
	for _, field := range []string{"members", "proof", "program", "program-audio", "backup", "mix", "max-viewers", "max-publications", "history"} {
		p.set("#room-"+field, "")
	}
	p.save()
	p.checkRoom("stage", `{"public":false,"locked":false,"wait":false,"record":"off","guests":["publish","subscribe"],"protected":false,
		"members":[],"conflict":"reject","program":null,"max_viewers":0,"max_publications":0,"history":0,
		"transcode":"off","hls":false,"program_audio":null,"backup":null,"mix":null}`)
	p.checkClean()
}

func TestE2EAdminEditorKeepsInput(t *testing.T) {
	n := startAdminNode(t, func(c *gateway.Config) { c.PublicRooms = []string{"open"} })
	p := openAdmin(t, n.URL()+"/admin#token=owner-key")
	p.call("POST", "/v1/rooms", `{"name":"stage","members":["ann","ben"],"password":"open sesame"}`)
	p.call("POST", "/v1/rooms", `{"name":"open"}`)

	p.Click("#new-room")
	p.set("#room-name", "stage")
	p.set("#room-max-viewers", "7")
	p.Click("#room-save")
	p.WaitText("#room-problem", "already exists")
	p.Until(`document.activeElement === q('#room-name[aria-invalid=true]')`)
	p.set("#room-name", "second")
	p.set("#room-members", strings.Repeat("x", 129))
	p.Click("#room-save")
	p.WaitText("#room-problem", "members must be identities of 1 to 128 bytes")
	p.Until(`document.activeElement === q('#room-members[aria-invalid=true]') && !q('#room-name').ariaInvalid`)
	p.inspect("editor-error")
	p.Type(keyEscape)
	p.Until(`!q('#room-dialog').open`)

	// A draft outlives the dialog, and notices what has changed since it began.
	p.edit("stage")
	p.set("#room-members", "ben\ncarl")
	p.set("#room-max-viewers", "9")
	p.Click("#room-later")
	p.call("PATCH", "/v1/rooms/stage", `{"members":["ann","ben","dora"],"max_viewers":5,"wait":true}`)
	p.edit("stage")
	p.Click("#room-save")
	p.WaitText("#room-problem", "Viewer limit: 5 (was default)")
	p.inspect("editor-conflict")
	p.call("PATCH", "/v1/rooms/stage", `{"password":"another one"}`)
	p.Click("#room-save")
	p.WaitText("#room-problem", "possibly its password")
	p.save()
	p.checkRoom("stage", `{"members":["ben","carl","dora"],"member_proof":"token","max_viewers":9,"wait":true}`)

	p.Click("#new-room")
	p.Until(`q('#room-dialog').open && q('#room-name').value === 'second' && q('#room-max-viewers').value === '7'`)
	p.Click("#room-cancel")
	p.Click("#new-room")
	p.Until(`q('#room-dialog').open && q('#room-name').value === ''`)
	p.Click("#room-cancel")

	p.edit("stage")
	p.set("#room-max-viewers", "11")
	p.call("DELETE", "/v1/rooms/stage", "")
	p.Click("#room-save")
	p.WaitText("#room-problem", "this room has ended. You can create it again with these settings. Enter its password again")
	p.save()
	p.checkRoom("stage", `{"members":["ben","carl","dora"],"max_viewers":11}`)

	p.edit("open")
	p.Click("#room-private")
	p.Click("#room-wait")
	p.Click("#room-save")
	p.WaitText("#room-problem", "--public-rooms")
	p.checkRoom("open", `{"public":true,"wait":true}`)

	p.set("#room-max-viewers", "13")
	if err := n.Stop(); err != nil {
		t.Fatal(err)
	}
	p.Click("#room-save")
	p.WaitText("#room-problem", "The gateway does not respond.")
	p.Until(`q('#room-max-viewers').value === '13'`)
	p.Click("#room-cancel")
	p.WaitText("#outdated", "not up to date")
	p.inspect("offline")
}

func TestE2EAdminSearch(t *testing.T) {
	n := gatewaytest.Start(t)
	fixture.CreateNumberedRooms(t, n, 0, 1100)
	p := openAdmin(t, n.URL()+"/admin")
	const names = `[...document.querySelectorAll('.admin-room')].map((room) => room.dataset.room)`
	p.Until(names + `.length === 100 && q('#room-figures dd').innerText === '1100' && q('#sign-out').hidden`)
	p.Click("#more-rooms")
	p.Until(names + `.length === 200`)

	p.Click("#search")
	p.Type("R109")
	p.Until(names + `.join() === 'r1090,r1091,r1092,r1093,r1094,r1095,r1096,r1097,r1098,r1099' && q('#more-rooms').hidden && location.search === '?search=R109'`)
	p.inspect("search")
	p.set("#search", hostileText)
	p.WaitText("#empty", "No room has “"+hostileText+"” in its name or title.")
	p.checkClean()

	p.Visit(n.URL() + "/admin?search=1050")
	p.Until(names + `.join() === 'r1050' && q('#search').value === '1050'`)
	p.Click("#new-room")
	p.set("#room-name", "zebra")
	p.save()
	p.Until(names + `.join() === 'zebra'`)
	p.Click("[data-view=rooms]")
	p.Until(names + `.length === 100 && q('#search').value === ''`)
	p.Run(`history.back()`, nil)
	p.Until(names + `.join() === 'zebra'`)
}

// TestE2EAdminLinks copies every link, publishes to the WHIP URL and opens the player.
func TestE2EAdminLinks(t *testing.T) {
	n := startAdminNode(t)
	// Another name of the node's address stands for a tunnel.
	tunnel := strings.Replace(n.URL(), "127.0.0.1", "localhost", 1)
	p := openAdmin(t, tunnel+"/admin#token=owner-key")
	p.call("POST", "/v1/rooms", `{"name":"show","public":true,"hls":true}`)
	p.call("POST", "/v1/rooms", `{"name":"team-meeting","password":"open sesame"}`)
	p.call("POST", "/v1/rooms/show/invites", `{"name":"`+hostileText+`"}`)
	p.choose("show", ".links")
	p.WaitText("#links-watch-note", "Anyone can watch.")
	p.Until(fmt.Sprintf(`q('#links-dialog [data-path=play]').value === %q`, tunnel+"/play/show"))
	p.set("#links-base", n.URL()+"/")
	p.Until(fmt.Sprintf(`q('#links-hls').checkVisibility() && q('#links-hls input').value === %q`, n.URL()+"/hls/show/index.m3u8"))
	p.inspect("links")

	p.Run(`((write) => { navigator.clipboard.writeText = (text) => write(window.copied = text); })(navigator.clipboard.writeText.bind(navigator.clipboard))`, nil)
	links := map[string]string{}
	for _, name := range []string{"whip", "whep", "play", "publish", "meet", "embed"} {
		row := fmt.Sprintf("#links-dialog .copy-field:has([data-path=%s])", name)
		p.tabTo(row + " button")
		p.Type(keyEnter)
		p.WaitText(row, "Copied")
		var link string
		p.Run(`window.copied`, &link)
		if want := n.URL() + "/" + name + "/show"; link != want && !strings.HasPrefix(link, `<iframe src="`+want+`"`) {
			t.Errorf("%s: copied %q, want %q", name, link, want)
		}
		links[name] = link
	}
	gatewaytest.StartFFmpeg(t, links["whip"], gatewaytest.FFmpegOptions{Size: "320x180", FPS: 10, GOP: 10, Bitrate: "150k", Token: "owner-key"})

	p.Click("#links-invite")
	p.WaitText(".invite-list", hostileText)
	p.Click(".invites .primary")
	p.Until(fmt.Sprintf(`q('.invites [name=meet]')?.value.startsWith(%q)`, links["meet"]+"#invite="))
	p.Type(keyEscape)
	p.openDetails("show")
	p.WaitText(".sessions .name", hostileText)
	p.inspect("rooms")
	p.Visit(links["play"])
	p.Until(harness.IsPlaying)
}

// TestE2EAdminSignOutDropsInvite goes back to a page that was opened with an invite before the sign-in.
func TestE2EAdminSignOutDropsInvite(t *testing.T) {
	n := startAdminNode(t)
	p := openAdmin(t, n.URL()+"/recordings/stage#invite=secret")
	p.Until(`location.hash === '' && (window.hasInvite = true)`)
	p.Visit(n.URL() + "/admin#token=owner-key")
	p.Until(`q('#sign-out').checkVisibility()`)
	p.NavigateBy(`q('#sign-out').click()`)
	p.WaitText("#ask-title", "This page needs a token.")
	p.NavigateBy(`history.back()`)
	p.Until(`location.pathname === '/recordings/stage' && !window.hasInvite`)
}

// TestE2EAdminByKeyboard signs in, creates a room and changes the view with key events.
func TestE2EAdminByKeyboard(t *testing.T) {
	n := startAdminNode(t)
	p := openAdmin(t, n.URL()+"/admin")
	p.tabTo("#token")
	p.inspect("sign-in")
	p.Type("wrong-key" + keyEnter)
	p.Until(`q('#ask-problem').checkVisibility()`)
	p.Type("watch-key" + keyEnter)
	p.WaitText("#ask-title", "This token cannot list rooms.")
	p.Type("owner-key" + keyEnter)
	p.tabTo("#new-room")
	p.Type(keyEnter)
	p.Until(`document.activeElement === q('#room-name')`)
	p.Type("stage" + keyTab + kb.ArrowDown + kb.ArrowDown + keyEnter)
	p.WaitText("[data-room=stage] .public", "Public")
	p.Until(`document.activeElement === q('#new-room')`)

	p.tabTo("[data-view=nodes]")
	p.Type(keyEnter)
	p.Until(`location.search === '?view=nodes' && document.title === 'Nodes · Sluice' && q('[aria-current=page]').innerText === 'Nodes'`)
	p.tabTo(".node .drain")

	// The Back button must not return to a page that still has the token.
	p.Visit(n.URL() + "/admin?view=revocations")
	p.WaitText("#no-revocations", "No tokens are revoked.")
	p.Run(`sessionStorage.setItem('sluice.token:play:stage', 'watch-key')`, nil)
	p.tabTo("#sign-out")
	p.NavigateBy(`document.activeElement.click()`)
	p.WaitText("#ask-title", "This page needs a token.")
	p.NavigateBy(`history.back()`)
	p.Until(`location.search === '?view=nodes' && sessionStorage.length === 0 && !q('#ask').hidden && !q('.node')`)
}

func TestE2EAdminStaysSignedIn(t *testing.T) {
	url := startAdminNode(t).URL() + "/admin"
	s := harness.KeyedShow{Browser: gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})}
	first := s.Open(url)
	first.Click("#stay")
	first.SubmitToken("wrong-key")
	first.WaitText("#ask-problem", "Wrong key. The admin key is in admin.txt")
	first.Until(`localStorage.length === 0`)
	first.SubmitToken("owner-key")
	first.Until(`localStorage.length === 1 && sessionStorage.length === 0`)

	second := s.Open(url)
	second.WaitText("#state", "Connected")
	second.Run(`void (new BroadcastChannel('test').onmessage = () => q('#sign-out').click())`, nil)
	first.NavigateBy(`new BroadcastChannel('test').postMessage('')`)
	first.WaitText("#ask-title", "This page needs a token.")
	first.SubmitToken("owner-key")
	first.WaitText("#state", "Connected")
	first.Until(`localStorage.length === 0`)
}
