//go:build e2e && long && linux

package calls_test

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

const (
	callKey         = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8"
	otherCallKey    = "HxAREhMUFRYXGBkaGxwdHgABAgMEBQYHCAkKCwwNDg8"
	encryptedCamera = "width=320&height=180&fps=10"
)

// encryptedRoom is a node with PageKeys and the room "secret", and a browser.
type encryptedRoom struct {
	node    *gatewaytest.Binary
	browser *gatewaytest.Browser
}

func startEncryptedRoom(t *testing.T, settings string) encryptedRoom {
	t.Helper()
	keys := harness.WriteFileIn(t, t.TempDir(), "keys.txt", []byte(harness.PageKeys+"member-key * publish,subscribe\n"))
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{"--auth-token-file", keys, "--adapt", "off", "--turn", "off", "--log-level", "debug"}})
	createSecretRoom(t, http.DefaultClient, node.URL, settings)
	return encryptedRoom{node, gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})}
}

func createSecretRoom(t *testing.T, client *http.Client, base, settings string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, base+"/v1/rooms", strings.NewReader(`{"name":"secret",`+settings+`}`))
	if err != nil {
		t.Fatal(err)
	}
	req.Header = http.Header{"Authorization": {"Bearer owner-key"}, "Content-Type": {"application/json"}}
	resp, err := client.Do(req)
	if err != nil || resp.Body.Close() != nil || resp.StatusCode != http.StatusCreated {
		t.Fatalf("create the room: %v, %v", resp, err)
	}
}

func (r encryptedRoom) open(link string) harness.Page {
	p := r.browser.Open(link, gatewaytest.PageOptions{Private: true, Light: true})
	p.Resize(480, 400) // pages are drawn in software
	return harness.Page{Page: p}
}

// meet opens the call as a member. An empty key is left out of the link.
func (r encryptedRoom) meet(name, query, key string) harness.Page {
	if key != "" {
		key = "&key=" + key
	}
	return r.open(fmt.Sprintf("%s/meet/secret?auto=1&name=%s&%s#token=member-key%s", r.node.URL, name, query, key))
}

func TestE2EEncryptedCallWithFirefox(t *testing.T) {
	for _, direct := range []string{"off", "auto"} {
		t.Run("direct "+direct, func(t *testing.T) {
			d := harness.StartDesktop(t, append([]string{"--adapt", "off"}, harness.FirefoxFlags...)...)
			createSecretRoom(t, d.NS.Client(), d.Node.URL, `"e2ee":true,"direct":"`+direct+`"`)
			link := d.Node.URL + "/meet/secret?auto=1&" + encryptedCamera + "&name=%s#key=" + callKey
			chromium := harness.Page{Page: gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{Namespace: d.NS}).Open(fmt.Sprintf(link, "Ann"), gatewaytest.PageOptions{Light: true})}
			chromium.Resize(480, 400)
			firefox := harness.Page{Page: d.Firefox.Open(fmt.Sprintf(link, "Bob"), gatewaytest.PageOptions{Light: true})}
			for _, p := range []harness.Page{chromium, firefox} {
				if direct == "auto" {
					p.Until(`window.sluice.call?.room.publications.some((p) => window.sluice.call.receiver.sourceOf(p.publication)) && window.sluice.call.players.size === 0`)
				}
				p.WaitDecoding()
				p.Until(`q('#key-mismatch').hidden && window.__probe.pictures().some((one) => one.moving > 0)`)
			}
			if a, b := chromium.KeyCode(), firefox.KeyCode(); a != b || a == "" {
				t.Errorf("got the codes %q and %q, want equal ones", a, b)
			}
			chromium.Say("from Chromium")
			firefox.WaitMessage("from Chromium")
			firefox.Say("from Firefox")
			chromium.WaitMessage("from Firefox")
			harness.CheckNoPageErrors(t, chromium.Page, firefox.Page)
		})
	}
}

// The host creates the key and invites a guest, who joins late and switches layers.
func TestE2EEncryptedCall(t *testing.T) {
	r := startEncryptedRoom(t, `"e2ee":true,"guests":["publish","subscribe"]`)
	host := r.open(r.node.URL + "/meet/secret?auto=1&name=Ann&fps=10#token=owner-key")
	host.WaitText("#no-key", "your link has no key")
	host.SaveScreenshot("encryption-no-key")
	if n := host.Number("window.__probe.connections.length"); n != 0 {
		t.Errorf("got %v connections without a key, want none", n)
	}
	host.Click("#create-key")
	host.Until(`window.sluice.call?.camera?.state === 'connected'`)
	host.Click("#invite")
	invite, err := url.Parse(host.CreateInvite("meet"))
	if err != nil {
		t.Fatal(err)
	}
	fragment, _ := url.ParseQuery(invite.Fragment)
	key := fragment.Get("key")
	if len(key) != len(callKey) {
		t.Fatalf("got the invite %s, want a key in it", invite)
	}
	host.Run(`q('.invites').close()`, nil)
	host.Say("before the guest")

	invite.RawQuery = "auto=1&name=Bob&" + encryptedCamera
	guest := r.open(invite.String())
	guest.WaitDecoding()
	host.WaitDecoding()
	guest.WaitMessage("before the guest")
	guest.Until(`window.sluice.call.room.speakers.length > 0`)
	if a, b := host.KeyCode(), guest.KeyCode(); a != b {
		t.Errorf("got the codes %q and %q, want equal ones", a, b)
	}
	const player = `[...window.sluice.call.players.values()][0]`
	guest.Until(player + `.layers.announced.filter((layer) => layer.active).length === 2`)
	offers := guest.Report().Posts
	for _, rid := range []string{"l", "h", "l"} {
		guest.Run(fmt.Sprintf(`%s.layers.choose(%q)`, player, rid), nil)
		// The sizes that the gateway announces come from the clear prefix of keyframes.
		guest.Until(fmt.Sprintf(`%s.layers.current.rid === %q && %s === %[1]s.layers.announced.find((layer) => layer.rid === %[2]q).width`, player, rid, harness.Inbound("video", "frameWidth")))
		guest.WaitDecoding()
		t.Logf("layer %s is %v pixels wide", rid, guest.Number(harness.Inbound("video", "frameWidth")))
	}
	if got := guest.Report().Posts; got != offers {
		t.Errorf("got %d offers after the switches, want %d", got, offers)
	}
	guest.SaveScreenshot("encryption-call")
	guest.Click("#encrypted")
	guest.WaitText("#encryption-dialog", host.KeyCode())
	guest.SaveScreenshot("encryption-code")

	guest.NavigateBy(`location.reload()`)
	guest.WaitDecoding()
	harness.CheckNoPageErrors(t, host.Page, guest.Page)
	var snapshot any
	guest.Run(`window.sluice.call.room`, &snapshot) // as the node sent it
	if seen := fmt.Sprint(snapshot, r.node.Output()); strings.Contains(seen, key) || strings.Contains(seen, "before the guest") || !strings.Contains(seen, "sframe:") {
		t.Errorf("want the encrypted message, and neither its text nor the key, in the room's state and the log: %s", seen)
	}
}

func TestE2EEncryptionFailsClosed(t *testing.T) {
	r := startEncryptedRoom(t, `"e2ee":true`)
	refused := func(p harness.Page, selector, text string) {
		t.Helper()
		p.WaitText(selector, text)
		p.Until(`window.__probe.connections.every((pc) => pc.remoteDescription === null)`)
		p.Close()
	}
	const explanation = "end-to-end encrypted"
	refused(r.open(r.node.URL+"/play/secret#token=watch-key"), "#notice-title", explanation) // not live yet
	ann := r.meet("Ann", encryptedCamera, callKey)
	ann.Until(`window.sluice.call?.camera?.state === 'connected'`)
	refused(r.open(r.node.URL+"/play/secret#token=watch-key"), "#notice-title", explanation)
	refused(r.open(r.node.URL+"/embed/secret#token=watch-key"), "#notice-title", explanation)
	refused(r.open(r.node.URL+"/publish/secret?auto=1&"+harness.TinyCamera+"#token=publish-key"), "#trouble", explanation)
	refused(r.open(r.node.URL+"/publish/plain?auto=1&"+harness.TinyCamera+"#token=publish-key&key="+callKey), "#trouble", explanation)
	refused(r.meet("Bob", harness.TinyCamera, callKey[:30]), "#no-key", "damaged")

	old := r.open(r.node.URL + "/meet/secret?name=Bob&" + harness.TinyCamera + "#token=member-key")
	old.Run(`delete window.RTCRtpScriptTransform`, nil)
	old.Click("#join")
	refused(old, "#no-key", "This browser cannot")

	eve := r.meet("Eve", encryptedCamera, otherCallKey)
	for _, p := range []harness.Page{ann, eve} {
		p.WaitText("#key-mismatch", "another key")
		p.CheckDecodesNothing(t)
	}
	ann.Say("not for Eve")
	eve.WaitMessage("[Encrypted with another key]")
	eve.SaveScreenshot("encryption-wrong-key")
	if ann.KeyCode() == eve.KeyCode() {
		t.Error("two keys have the same code")
	}
	eve.Click("#leave")
	ann.Until(`q('#key-mismatch').hidden`)
}

// The node says that the room is not encrypted, and a participant sends plain media.
func TestE2EKeyOverridesTheRoom(t *testing.T) {
	r := startEncryptedRoom(t, `"e2ee":false`)
	ann, bob := r.meet("Ann", encryptedCamera, callKey), r.meet("Bob", encryptedCamera, "")
	ann.WaitText("#key-mismatch", "another key")
	ann.CheckDecodesNothing(t)
	bob.CheckDecodesNothing(t)
	bob.Say("hello")
	ann.WaitMessage("[Not encrypted] hello")
}
