//go:build e2e && long && linux

package pages_test

import (
	"fmt"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// follow clicks a link with the mouse, and waits for its new tab, which becomes window.tab.
// The link gets a query, and a target by which the page can find the tab.
func (p adminPage) follow(selector, label, query string) {
	p.WaitText(selector, label)
	p.Until(fmt.Sprintf(`((a) => a.target === '_blank' && a.search + a.hash === '')(q(%q))`, selector))
	p.Run(fmt.Sprintf(`void Object.assign(q(%[1]q), {target: %[1]q, search: %q})`, selector, query), nil)
	p.Drag(selector, 0.5, 0.5)
	p.Run(fmt.Sprintf(`void (window.tab = open('', %q))`, selector), nil)
	p.untilInTab(`'sluice' in window`)
}

// untilInTab is like Until, in window.tab.
func (p adminPage) untilInTab(expression string) {
	p.Until(`((window, document, q) => ` + expression + `)(tab, tab.document, (selector) => tab.document.querySelector(selector))`)
}

func openTask(t *testing.T, task, token string) adminPage {
	t.Helper()
	p := openAdmin(t, startAdminNode(t, withEncoderPorts).URL()+"/admin?new="+task+"#token="+token)
	p.set("#task-title", "Team day")
	return p
}

func TestE2EReadyPublishesAndWatches(t *testing.T) {
	p := openTask(t, "broadcast", "owner-key")
	p.Click("#task-private")
	p.Click("#task-create")
	p.WaitText("#ready-state", "Waiting for video") // it moves the links
	p.follow("#ready-publish", "Use this browser", "auto=1&"+harness.TinyCamera)
	p.untilInTab(`q('#room').textContent === 'Team day' && q('#token').value === ''`)
	p.untilInTab(`['#viewers', '#record', '#invite', '#open-chat'].every((id) => q(id).checkVisibility())`)
	p.Run(`tab.document.querySelector('#stop').click()`, nil)
	p.Until(`!(await (await fetch('/v1/rooms/team-day', {headers: {Authorization: 'Bearer owner-key'}})).json()).live`)
	p.Run(`tab.close()`, nil) // it hides the dialog
	pasteIntoShell(t, gatewaytest.FFmpegs(t)[0], p.shown("ffmpeg"))
	p.WaitText("#ready-state", "Live")
	p.follow("#ready-open", "Watch", "muted=1")
	p.untilInTab(`q('video').videoWidth > 0`)
	p.untilInTab(`q('#mute').ariaPressed === 'true' && q('#mute').ariaLabel === 'Mute'`)
	p.checkClean()
}

func TestE2EReadyPublishesWithoutTheGrant(t *testing.T) {
	p := openTask(t, "broadcast", "team-key")
	p.Click("#task-create")
	p.WaitText("#ready-state", "Waiting for video") // it moves the links
	p.follow("#ready-publish", "Use this browser", "auto=1&"+harness.TinyCamera)
	p.untilInTab(`q('#state').textContent === 'On air'`)
	p.Run(`tab.close()`, nil)
	p.Click("#ready-done")
	p.Until(`!Object.values(sessionStorage).join().includes('sluicekey_')`)
}

func TestE2EReadyJoinsAsHost(t *testing.T) {
	p := openTask(t, "meeting", "owner-key")
	p.Click("#task-create")
	invite := p.shown("meet")
	p.follow("#ready-open", "Join as host", "name=Host&"+harness.TinyCamera)
	p.untilInTab(`q('#room').textContent === 'Team day'`)
	p.call("PATCH", "/v1/rooms/team-day", `{"title":"`+hostileText+`"}`)
	p.Run(`tab.document.querySelector('#join').click()`, nil)
	p.untilInTab(`document.title.startsWith('(1) ` + hostileText + `') && q('#invite').checkVisibility()`)
	p.Run(`tab.close()`, nil)
	p.Visit(invite)
	p.WaitText("#room", hostileText)
	p.checkClean()
}

// afterPost runs statements between the node's response to a POST and its delivery to the page.
func (p adminPage) afterPost(suffix, statements string) {
	p.Run(fmt.Sprintf(`((send) => { window.fetch = async (url, init) => {
		const response = await send(url, init);
		if (init?.method === 'POST' && String(url).endsWith(%q)) { %s }
		return response;
	}; })(fetch)`, suffix, statements), nil)
}

func TestE2ETaskIsCanceled(t *testing.T) {
	p := openTask(t, "broadcast", "owner-key")
	p.afterPost("/keys", `await new Promise((resolve) => { window.deliver = resolve; });`)
	for _, cancel := range []func(){func() { p.Click("#task-cancel") }, func() { p.Type("\x1b") }} {
		p.set("#task-name", "show")
		p.Click("#task-create")
		p.Until(`'deliver' in window`)
		cancel()
		p.Until(`!q('#task-dialog').open`)
		p.Click("#new-broadcast")
		p.Run(`deliver(), delete window.deliver`, nil)
		p.Until(`!q('#task-create').ariaDisabled && q('#task-dialog').open && q('#task-problem').hidden && !q('#ready-dialog').open`)
		if rooms := fmt.Sprint(p.call("GET", "/v1/rooms", "")["items"]); rooms != "[]" {
			t.Errorf("got the rooms %s, want none", rooms)
		}
	}
}

func TestE2ETaskSurvivesLostResponses(t *testing.T) {
	p := openTask(t, "broadcast", "owner-key")
	p.afterPost("/v1/rooms", `window.posts ??= 0; if (++posts <= 3) throw new TypeError('lost');`)
	p.Click("#task-create")
	p.WaitText("#task-problem", "does not respond")
	p.Click("#task-create")
	p.WaitText("#ready-title", "Team day is ready")
}

func TestE2EEmbedTokenReplacesInvite(t *testing.T) {
	p := openTask(t, "broadcast", "owner-key")
	p.call("POST", "/v1/rooms", `{"name":"show"}`)
	invite := p.call("POST", "/v1/rooms/show/invites", `{}`)["secret"]
	p.Visit("/healthz")
	p.Run(fmt.Sprintf(`new Promise((onload) => document.body.append(Object.assign(document.createElement('iframe'),
		{src: '/embed/show?autoplay=0#invite=%s', onload})))`, invite), nil)
	// Only the invite's renewal is more than two minutes ahead, apart from the player's own check of that token.
	p.Run(`((frame, {setTimeout, clearTimeout}) => {
		window.renewals = new Set();
		frame.setTimeout = (f, ms, ...rest) => { const id = setTimeout.call(frame, f, ms, ...rest); if (ms > 120000) renewals.add(id); return id; };
		frame.clearTimeout = (id) => { renewals.delete(id); clearTimeout.call(frame, id); };
		frame.postMessage({sluice: 'play'}, '*');
	})(frames[0], frames[0])`, nil)
	p.Until(`renewals.size > 0`)
	p.Run(`frames[0].postMessage({sluice: 'token', value: 'watch-key'}, '*')`, nil)
	p.Until(`renewals.size === 0`)
}
