//go:build e2e && linux

package pages_test

import (
	"encoding/json"
	"fmt"
	"reflect"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

const (
	// hostileText is a user's text that looks like HTML. If a page parsed it, the page would have an element #injected.
	hostileText = `<img id=injected src=x>`
	adminKeys   = "owner-key * all name=" + hostileText + "\nteam-key team* admin name=Team lead\nwatch-key * subscribe\n"
)

// adminPage operates /admin, and calls the API as another administrator would.
type adminPage struct {
	harness.Page
	t *testing.T
}

// startAdminNode starts a node with adminKeys.
func startAdminNode(t *testing.T, options ...func(*gateway.Config)) *gatewaytest.Node {
	t.Helper()
	keys := harness.WriteFileIn(t, t.TempDir(), "keys.txt", []byte(adminKeys))
	return gatewaytest.Start(t, append(options, func(c *gateway.Config) { c.AuthTokenFile, c.Open = keys, false })...)
}

func openAdmin(t *testing.T, url string) adminPage {
	t.Helper()
	p := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}).Open(url, gatewaytest.PageOptions{})
	p.Resize(480, 640) // pages are drawn in software
	return adminPage{harness.Page{Page: p}, t}
}

// set changes a field as the user's input does.
func (p adminPage) set(selector, value string) {
	p.Until(fmt.Sprintf(`q(%q)?.checkVisibility()`, selector))
	p.Change(selector, value)
}

// call sends a request with owner-key, requires success and returns the response's fields.
func (p adminPage) call(method, path, body string) map[string]any {
	p.t.Helper()
	var response struct {
		OK   bool
		Text string
	}
	p.Run(fmt.Sprintf(`fetch(%q, {method: %q, body: %q || null, headers: {Authorization: 'Bearer owner-key'}})
		.then(async (r) => ({ok: r.ok, text: await r.text() || '{}'}))`, path, method, body), &response)
	var fields map[string]any
	if err := json.Unmarshal([]byte(response.Text), &fields); err != nil || !response.OK {
		p.t.Fatalf("%s %s: got %s, %v", method, path, response.Text, err)
	}
	return fields
}

// checkRoom compares a room's settings with the fields of the JSON object want.
func (p adminPage) checkRoom(name, want string) {
	p.t.Helper()
	var fields map[string]any
	if err := json.Unmarshal([]byte(want), &fields); err != nil {
		p.t.Fatal(err)
	}
	room := p.call("GET", "/v1/rooms/"+name, "")
	for field, value := range fields {
		if !reflect.DeepEqual(room[field], value) {
			p.t.Errorf("%s of room %s: got %v, want %v", field, name, room[field], value)
		}
	}
}

// choose clicks an item of a room's More menu.
func (p adminPage) choose(room, selector string) {
	p.Click(fmt.Sprintf(`[data-room=%q] .more-actions`, room))
	p.Click(fmt.Sprintf(`[data-room=%q] %s`, room, selector))
}

// openDetails goes from the list to the details of a room.
func (p adminPage) openDetails(room string) {
	p.Click(fmt.Sprintf(`[data-room=%q] .open-room`, room))
	p.Click(".show-details")
}

// edit opens a room's settings.
func (p adminPage) edit(room string) {
	p.choose(room, ".access")
	p.Until(`q('#room-dialog').open && q('#room-name').value === '` + room + `'`)
}

// save submits the room editor and waits until it has closed.
func (p adminPage) save() {
	p.Click("#room-save")
	p.Until(`!q('#room-dialog').open`)
}

// checkClean fails if the page has parsed markup or thrown an error.
func (p adminPage) checkClean() {
	p.t.Helper()
	var injected bool
	p.Run(`q('#injected') !== null`, &injected)
	if injected {
		p.t.Error("the page has parsed a user's text as HTML")
	}
	harness.CheckNoPageErrors(p.t, p.Page.Page)
}

// TestE2EAdminTour signs in, creates and edits a room, visits every view and signs out.
func TestE2EAdminTour(t *testing.T) {
	n := startAdminNode(t)
	p := openAdmin(t, n.URL()+"/admin#token=owner-key")
	p.WaitText("#empty", "There are no rooms.")
	p.Click("#new-room")
	p.set("#room-name", "stage")
	p.set("#room-members", hostileText)
	p.set("#room-max-viewers", "50")
	p.save()
	p.checkRoom("stage", `{"members":["`+hostileText+`"],"member_proof":"token","max_viewers":50}`)

	p.edit("stage")
	p.set("#room-max-viewers", "80")
	p.call("PATCH", "/v1/rooms/stage", `{"members":["ann"]}`)
	p.Click("#room-save")
	p.WaitText("#room-problem", "Members: ann (was "+hostileText+")")
	p.checkClean()
	p.checkRoom("stage", `{"max_viewers":50}`)
	p.save()
	p.checkRoom("stage", `{"members":["ann"],"max_viewers":80}`)

	p.choose("stage", ".links")
	p.Until(fmt.Sprintf(`q('#links-dialog [data-path=whip]').value === %q`, n.URL()+"/whip/stage"))
	p.Click("#links-dialog .primary")
	p.set("#search", "other")
	p.WaitText("#empty", "No room has “other” in its name or title.")

	p.Click("[data-view=nodes]")
	p.WaitText(".node .state", "Up")
	p.Click("[data-view=webhooks]")
	p.WaitText("#no-webhooks", "--webhook-url")
	p.call("POST", "/v1/revocations", `{"identity":"`+hostileText+`"}`)
	p.Click("[data-view=revocations]")
	p.WaitText(".revocation", "Tokens of "+hostileText+" in all rooms")
	p.checkClean()

	p.NavigateBy(`q('#sign-out').click()`)
	p.WaitText("#ask-title", "This page needs a token.")
	p.Until(`sessionStorage.length === 0 && !q('.revocation') && q('#sign-out').hidden`)
}
