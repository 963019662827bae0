//go:build e2e && long && linux

package calls_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

// holdRequests delays the page's requests about a call. The returned function sends them,
// and waits for the responses.
func (p phonePage) holdRequests() (release func()) {
	p.Run(`void (() => {
		const send = window.fetch, gate = Promise.withResolvers(), held = [];
		window.fetch = (url, options) => {
			if (!String(url).includes('/v1/calls/')) return send(url, options);
			held.push(gate.promise.then(() => send(url, {...options, signal: null}))); // however long it is held
			return held.at(-1);
		};
		window.release = async () => { window.fetch = send; gate.resolve(); await Promise.all(held); };
	})()`, nil)
	return func() { p.Run(`await window.release()`, nil) }
}

// TestE2EDialerDevices checks that a user's devices do not disturb each other's call.
func TestE2EDialerDevices(t *testing.T) {
	url := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: append(signingKeyFlags(t), "--turn", "off")}).URL
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	open := func(identity string) phonePage { return openPhone(t, b, url, identity, harness.TinyCamera) }
	ann, bob, laptop := open("ann"), open("bob"), open("bob")
	const inCall, cameraClosed = `window.sluice.call?.camera?.state === 'connected'`, `!q('#preview').srcObject?.active`
	checkAccepted := func(after string) {
		t.Helper()
		var states string
		ann.Run(fmt.Sprintf(`(await (await fetch('v1/calls', {headers: {Authorization: 'Bearer %s'}})).json()).items.map((c) => c.state).join()`,
			fixture.Mint(t, fixture.ClaimsWith("bob", "*", auth.Call))), &states)
		if states != "accepted" {
			t.Fatalf("after %s: got the calls %q, want an accepted one", after, states)
		}
	}

	ann.Click("#dial-video") // off
	ann.dial("bob")
	release := laptop.holdRequests()
	laptop.Click("#ring-decline")
	bob.Click("#ring-accept-audio")
	bob.Until(inCall)
	release()
	checkAccepted("a late decline")

	release = laptop.holdRequests()
	laptop.Click("#dial-return")
	laptop.Click("#ring-cancel")
	release()
	checkAccepted("a cancelled move")

	bob.Fill("#text", "a draft")
	for _, move := range [][2]phonePage{{bob, laptop}, {laptop, bob}} {
		from, to := move[0], move[1]
		to.Click("#dial-return")
		from.WaitText("#dial-note", "continues on another device")
		from.Until(cameraClosed + ` && q('#text').value === ''`)
		to.Until(inCall + ` && q('#switch-camera').dataset.on === 'false'`)
		checkAccepted("a move")
	}
	bob.Click("#leave")
	ann.WaitText("#dial-note", "The call has ended.")

	// A page that has lost its stream would never learn that the ringing is over.
	ann.Click("#dial-video") // on
	ann.dial("bob")
	ann.Until(`q('#preview').srcObject?.active`)
	bob.Until(`q('#ring-in').open`)
	for identity, p := range map[string]phonePage{"ann": ann, "bob": bob} {
		revokeIdentity(t, url, identity)
		p.Until(`q('#sign-in').checkVisibility() && !q('dialog[open]') && ` + cameraClosed)
	}
}

func revokeIdentity(t *testing.T, url, identity string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url+"/v1/revocations", strings.NewReader(fmt.Sprintf(`{"identity":%q}`, identity)))
	if err != nil {
		t.Fatal(err)
	}
	req.Header = http.Header{"Authorization": {"Bearer " + fixture.Mint(t, fixture.ClaimsWith("root", "*", auth.Admin))}, "Content-Type": {"application/json"}}
	resp, err := http.DefaultClient.Do(req)
	if err != nil || resp.Body.Close() != nil || resp.StatusCode != http.StatusCreated {
		t.Fatalf("revoke %s: %v, %v", identity, resp, err)
	}
}
