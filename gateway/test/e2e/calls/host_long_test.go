//go:build e2e && long && linux

package calls_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

const (
	hostKeys = "owner-key * all\nmoderator-key * moderate,subscribe\nteam-key * publish,subscribe\n"
	isInCall = `q('body').dataset.phase === 'call' && !!sluice.call?.participant && sluice.call.room.known`
	// lightMedia is a microphone without a camera.
	lightMedia = "video=none"
)

// hostedCall is a node with hostKeys and a browser, for a call in the room "team".
type hostedCall struct{ harness.KeyedShow }

func startHostedCall(t *testing.T, flags ...string) hostedCall {
	t.Helper()
	flags = append(flags, "--auth-token-file", harness.WriteFileIn(t, t.TempDir(), "keys.txt", []byte(hostKeys)), "--adapt", "off", "--turn", "off")
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: flags})
	return hostedCall{harness.KeyedShow{URL: node.URL, Browser: gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})}}
}

// knock opens the page, without the device choices of the others, and lets it join.
func (c hostedCall) knock(name, token, media string) harness.Page {
	p := c.Browser.Open(fmt.Sprintf("%s/meet/team?name=%s&auto=1&%s#token=%s", c.URL, name, media, token), gatewaytest.PageOptions{Private: true, Light: true})
	p.Resize(480, 400) // pages are drawn in software
	return harness.Page{Page: p}
}

func (c hostedCall) enter(name, token, media string) harness.Page {
	p := c.knock(name, token, media)
	p.Until(isInCall)
	return p
}

// rowButton returns the selector of a person's button in the People tab.
func rowButton(action, name string) string {
	return fmt.Sprintf(`#people [aria-label^="%s: %s"]`, action, name)
}

func TestE2EHostControls(t *testing.T) {
	c := startHostedCall(t)
	host := c.enter("Host", "owner-key", harness.TinyCamera)
	host.WaitText("#alone", "You are the only participant.")
	host.Resize(960, 640)
	host.Type("p")
	host.Until(`!q('#panel').hidden && q('#alone').getBoundingClientRect().right <= q('#panel').getBoundingClientRect().left`)
	host.SaveScreenshot("host-alone")
	host.Resize(480, 400)
	cy := c.enter("Cy", "team-key", harness.NoMedia)
	host.Until(`q('#alone').hidden`) // although Cy sends nothing
	bob := c.enter("Bob", "team-key", lightMedia)
	host.WaitPeople("Host Cy Bob")

	bob.Click("#open-people")
	bob.Click("#open-more")
	bob.Until(`q('#fullscreen').checkVisibility() && ![...document.querySelectorAll('#record, #lock, #end-call, #mute-all, .remove')].some((e) => e.checkVisibility())`)
	bob.Type("\x1b")
	checkHands(host, bob, cy)
	host.CheckPhoneWidth(t)
	checkHostMutes(host, bob)
	checkShortcuts(bob)

	host.Click(rowButton("Remove", "Cy"))
	host.Click("#sure-yes")
	cy.WaitText("#over-title", "You were removed from the call.")
	host.WaitPeople("Host Bob")

	host.Click("#open-more")
	host.CheckPhoneWidth(t)
	host.Click("#lock")
	host.Until(`q('#lock').ariaChecked === 'true'`)
	host.SaveScreenshot("host-menu")
	cy.Click("#rejoin")
	cy.Click("#join")
	cy.WaitText("#refusal", "The room is locked.")
	host.NavigateBy(`location.reload()`)
	host.Until(isInCall + ` && sluice.call.camera?.state === 'connected'`)
	host.Click("#invite-others")
	host.WaitText(".invites", "Create invite")

	// A moderator without the other grants ends the call, and the room stays.
	moderator := c.enter("Mod", "moderator-key", harness.NoMedia)
	moderator.Click("#open-more")
	moderator.Until(`q('#end-call').checkVisibility() && q('#record').hidden`)
	moderator.Click("#end-call")
	moderator.Click("#sure-yes")
	for _, p := range []harness.Page{host, bob, moderator} {
		p.WaitText("#over-title", "The room was ended.")
	}
	moderator.Click("#rejoin")
	moderator.Click("#join")
	moderator.WaitText("#state", "locked")
	harness.CheckNoPageErrors(t, host.Page, bob.Page, cy.Page, moderator.Page)
}

func checkHands(host, bob, cy harness.Page) {
	bob.Click("#hand")
	host.WaitText("#toasts", "raised a hand")
	cy.WaitText("#toasts", "raised a hand")
	cy.Type("h")
	host.WaitPeople("Bob Cy Host")
	bob.WaitText("#people-list", "hand raised (2)")
	host.SaveScreenshot("host-hands")
	host.Click(rowButton("Lower hand", "Bob"))
	bob.WaitText("#toasts", "A moderator lowered your hand.")
	host.Until(`q('#people').contains(document.activeElement) || document.activeElement.id === 'tab-people'`)
	bob.Click("#hand")
	host.Until(`q('#people-list').innerText.includes('(2)')`)
	host.WaitPeople("Cy Bob Host")
	cy.Click("#hand")
	bob.Click("#hand")
	host.WaitPeople("Host Cy Bob")
}

func checkHostMutes(host, bob harness.Page) {
	const sendsAudio = `sluice.call.camera.pc.getSenders().some(({track}) => track?.kind === 'audio' && track.enabled)`
	for _, buttons := range [][2]string{{rowButton("Mute", "Bob"), rowButton("Allow to speak", "Bob")}, {"#mute-all", "#unmute-all"}} {
		bob.Until(`sluice.call.camera?.state === 'connected' && ` + sendsAudio)
		host.Click(buttons[0])
		bob.WaitText("#toasts", "A moderator muted you.")
		bob.Click("#switch-microphone") // has no effect
		host.Until(`q('#switch-microphone .label').textContent === 'Mute'`)
		bob.SaveScreenshot("host-muted")
		host.Click(buttons[1])
		bob.WaitText("#toasts", "Unmute when you are ready.")
		bob.Until(`q('#switch-microphone .label').textContent === 'Unmute' && !` + sendsAudio)
		bob.Click("#switch-microphone")
	}
}

func checkShortcuts(p harness.Page) {
	p.Type("m")
	p.Until(`q('#switch-microphone').dataset.on === 'false'`)
	p.Type("cham") // after the first key, the letters go to the chat field
	p.Until(`q('#text').value.endsWith('ham') && q('#switch-microphone').dataset.on === 'false' && q('#hand').dataset.on === 'false'`)
	p.Type("\x1bf")
	p.Until(`!!document.fullscreenElement`)
	p.Type("f")
	p.Until(`!document.fullscreenElement`)
	p.Type("i")
	p.WaitText("#link-dialog", "A moderator can invite others.")
	p.Type("\x1b?")
	p.WaitText("#shortcuts", "Raise or lower your hand")
	p.SaveScreenshot("host-shortcuts")
	p.Click("#use-shortcuts")
	p.Type("\x1bm")
	p.Until(`!q('dialog[open]') && q('#switch-microphone').dataset.on === 'false'`)
}

func TestE2EWaitingRoom(t *testing.T) {
	c := startHostedCall(t)
	host := c.enter("Host", "owner-key", harness.TinyCamera+"&audio=0")
	early := c.enter("Early", "team-key", harness.NoMedia)
	host.Until(`sluice.call.camera?.state === 'connected'`)
	const keptToken = `sessionStorage.getItem('sluice.token:admitted:team')`
	early.Until(`!!(window.firstToken = ` + keptToken + `)`)
	host.Choose("#switch-waiting")
	early.Until(keptToken + ` !== window.firstToken`)
	early.NavigateBy(`location.reload()`)
	early.Until(isInCall)

	ann := c.knock("Ann", "team-key", lightMedia)
	ann.WaitText("#waiting", "Waiting for a moderator")
	host.WaitText("#toasts", "Ann is waiting.")
	ann.Until(`sluice.call === null`)
	early.Until(`!document.body.textContent.includes('Ann')`)
	ann.SaveScreenshot("waiting-guest")
	host.SaveScreenshot("waiting-notice")
	host.CheckPhoneWidth(t)
	ann.Click("#stop-waiting")
	host.Until(`!q('#toasts [data-topic=waiting]')`)
	ann.Click("#join")
	host.Click("#toasts [data-topic=waiting] .primary")
	ann.Until(isInCall + ` && ` + harness.Tile("Host", "camera") + `?.dataset.frames === 'true'`)
	ann.NavigateBy(`location.reload()`)
	ann.Until(isInCall)

	host.Click("#open-people")
	host.WaitPeople("Host Early Ann")
	host.Click(rowButton("Remove", "Ann"))
	host.Click("#sure-yes")
	ann.Click("#rejoin")
	ann.Click("#join")
	host.Click(rowButton("Deny", "Ann"))
	ann.WaitText("#refusal", "A moderator did not admit you.")

	ann.Click("#join")
	eve := c.knock("%3Cimg%20src%3Dx%3E", "team-key", harness.NoMedia)
	host.WaitText("#waiting-section", "Waiting (2)")
	host.WaitText("#waiting-list", "<img src=x>")
	host.SaveScreenshot("waiting-list")
	host.Click("#admit-all")
	ann.Until(isInCall)
	eve.Until(isInCall)
	harness.CheckNoPageErrors(t, host.Page, early.Page, ann.Page, eve.Page)
}

// Without authentication the page cannot tell a host from a guest.
func TestE2EHostWithoutAuthentication(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{"--turn", "off"}})
	c := hostedCall{harness.KeyedShow{URL: node.URL, Browser: gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})}}
	host := c.enter("Host", "", lightMedia)
	host.Until(`sluice.call.camera?.state === 'connected'`)
	host.Choose("#switch-waiting")
	host.Click("#invite-others")
	host.WaitText("#link-dialog", "They wait until a moderator admits them.")
	host.Until(fmt.Sprintf(`q('#call-link').value === %q`, node.URL+"/meet/team"))
	host.SaveScreenshot("host-link")
	host.Type("\x1b")
	ann := c.knock("Ann", "", lightMedia)
	host.Click("#toasts [data-topic=waiting] .primary")
	ann.Until(isInCall + ` && sluice.call.camera?.state === 'connected'`)
	host.Click("#open-people")
	host.Click(rowButton("Remove", "Ann"))
	host.Click("#sure-yes")
	ann.Click("#rejoin")
	ann.Click("#join")
	host.WaitText("#waiting-list", "Ann")
	harness.CallAPI(t, "POST", node.URL+"/v1/rooms/team/waiting/admit", map[string]any{"all": true}, http.StatusOK, nil)
	ann.Until(isInCall)
	harness.CheckNoPageErrors(t, host.Page, ann.Page)
}

func TestE2ERecordButton(t *testing.T) {
	for name, flags := range map[string][]string{"composed": nil, "without ffmpeg": {"--ffmpeg", "off"}} {
		t.Run(name, func(t *testing.T) {
			harness.RaiseComposers(t)
			c := startHostedCall(t, append(flags, "--record-min-free", "0")...)
			host, bob := c.enter("Host", "owner-key", harness.TinyCamera), c.enter("Bob", "team-key", harness.NoMedia)
			host.Until(`sluice.call.camera?.state === 'connected'`)
			host.Choose("#record")
			host.Click("#record-start")
			bob.Until(`q('#recorded').checkVisibility() && q('#recorded').innerText === 'Recording'`)
			bob.CheckPhoneWidth(t)
			const framesSent = `[...(await sluice.call.camera.pc.getStats()).values()].reduce((n, s) => n + (s.framesSent ?? 0), 0)`
			var sent int
			host.Run(framesSent, &sent)
			host.Until(fmt.Sprintf(`%s > %d`, framesSent, sent+15))
			host.Choose("#record")
			host.WaitText("#toasts", "The recording is ready.")
			host.SaveScreenshot("host-recording-" + strings.Fields(name)[0])
			if flags == nil {
				host.Until(`(await fetch(q('#toasts a').href, {method: 'HEAD'})).headers.get('Content-Type') === 'video/mp4'`)
			}
			bob.Until(`!q('#toasts [data-topic=recording]') && q('#recorded').hidden`)
			host.NavigateBy(`Object.assign(q('#toasts a:last-child'), {target: ''}).click()`)
			host.Until(`!!q('video, a[download]')`)
		})
	}
}
