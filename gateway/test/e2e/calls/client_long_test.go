//go:build e2e && long && linux

package calls_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testenv"
)

// readExample returns a file of the repository, with the node's URL in place of the default one.
func readExample(t *testing.T, name, node string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(testenv.ModuleDir(t), name))
	if err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(string(content), "http://127.0.0.1:8080", node)
}

// documented returns the code block of the manual that contains a text.
func documented(t *testing.T, text, node string) string {
	t.Helper()
	for i, block := range strings.Split(readExample(t, "docs/browser-client.md", node), "```") {
		if _, code, _ := strings.Cut(block, "\n"); i%2 == 1 && strings.Contains(code, text) {
			return code
		}
	}
	t.Fatalf("no code block has %q", text)
	return ""
}

// serveSite serves a page on an origin of its own, in ns unless that is nil.
func serveSite(t *testing.T, ns *gatewaytest.Namespace, page string) string {
	t.Helper()
	site := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, page) }))
	if ns != nil {
		_ = site.Listener.Close()
		if err := ns.Do(func() (err error) { site.Listener, err = net.Listen("tcp", "127.0.0.1:0"); return err }); err != nil {
			t.Fatal(err)
		}
	}
	site.Start()
	t.Cleanup(site.Close)
	return site.URL
}

func openSite(b *gatewaytest.Browser, url string) harness.Page {
	p := harness.Page{Page: b.Open(url, gatewaytest.PageOptions{Private: true, Light: true})}
	p.Resize(480, 400) // pages are drawn in software
	return p
}

// clientPage has the client's exports as globals. enter(options) joins as window.room, and
// collects the chat in window.chat.
func clientPage(node, workerSources string) string {
	return `<!doctype html><meta http-equiv="Content-Security-Policy" content="worker-src ` + workerSources + `">
<div id="videos"></div><button id="dial">Dial</button><button id="answer" hidden>Answer</button><script type="module">
import * as client from '` + node + `/client/v1/sluice.js';
Object.assign(window, client, { chat: [] });
window.camera = () => navigator.mediaDevices.getUserMedia({ audio: true, video: { width: 160, height: 90, frameRate: 10 } });
window.enter = (options) => {
  window.room = new Room(options);
  room.addEventListener('videoadded', ({ detail }) => videos.append(Object.assign(detail.video, { id: detail.id, width: 96 })));
  room.addEventListener('message', ({ detail }) => chat.push(detail));
  room.addEventListener('keymismatch', () => { window.mismatch = true; });
  return room.join();
};
</script>`
}

// waitVideos waits until the page has n video elements, all of which play.
func waitVideos(p harness.Page, n int) {
	p.Until(fmt.Sprintf(`((all) => all.length === %d && all.every((v) => v.videoWidth > 0 && !v.paused && v.currentTime > 0))([...document.querySelectorAll('video')])`, n))
}

// checkCall checks that all pages see, hear and read each other.
func checkCall(t *testing.T, pages map[string]harness.Page) {
	t.Helper()
	for _, p := range pages {
		waitVideos(p, len(pages))
		p.WaitDecoding()
		p.Fill("#text", "<b>hello</b>")
		p.Run(`q('#form').requestSubmit()`, nil)
	}
	for _, p := range pages {
		for name := range pages {
			p.Until(fmt.Sprintf(`q('#chat').textContent.includes('%s: <b>hello</b>')`, name))
		}
		harness.CheckNoPageErrors(t, p.Page)
	}
}

func checkDocumentedCall(t *testing.T, ns *gatewaytest.Namespace, node string, open func(url string) harness.Page) {
	t.Helper()
	page := documented(t, "<!doctype", node)
	if n := strings.Count(page, "\n"); n > 25 {
		t.Errorf("got %d lines, want at most 25", n)
	}
	site := serveSite(t, ns, page)
	pages := make(map[string]harness.Page)
	for _, name := range []string{"Ann", "key=Bob"} { // an application's #key is not the call's
		pages[name] = open(site + "/#" + name)
	}
	checkCall(t, pages)
	pages["key=Bob"].Close()
	waitVideos(pages["Ann"], 1)
}

func TestE2EClientCall(t *testing.T) {
	node, b := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{}), gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	checkDocumentedCall(t, nil, node.URL, func(url string) harness.Page { return openSite(b, url) })
}

func TestE2EClientCallInFirefox(t *testing.T) {
	d := harness.StartDesktop(t, harness.FirefoxFlags...)
	open := func(url string) harness.Page {
		return harness.Page{Page: d.Firefox.Open(url, gatewaytest.PageOptions{Light: true})}
	}
	p := open(serveSite(t, d.NS, clientPage(d.Node.URL, "blob: "+d.Node.URL)))
	p.Until(`window.enter`)
	p.Run(`await enter({room: 'secret', key: Room.generateKey()})`, nil) // starts the worker
	p.Close()
	checkDocumentedCall(t, d.NS, d.Node.URL, open)
}

func TestE2EClientEncryption(t *testing.T) {
	for _, direct := range []string{"off", "auto"} {
		t.Run("direct "+direct, func(t *testing.T) {
			r := startEncryptedRoom(t, `"e2ee":true,"direct":"`+direct+`"`)
			site := serveSite(t, nil, clientPage(r.node.URL, "blob: "+r.node.URL))
			const enter = `await enter({room: 'secret', token: 'member-key', key: %q})`
			ann, bob := r.open(site), r.meet("Bob", harness.TinyCamera, callKey)
			ann.Run(fmt.Sprintf(enter+`, await room.publish(await camera()), await room.send('for Bob')`, callKey), nil)
			ann.Until(fmt.Sprintf(`room.participants[1]?.camera?.direct === %v && Boolean(room.direct) === %[1]v`, direct == "auto"))
			ann.WaitDecoding()
			bob.WaitDecoding()
			bob.WaitMessage("for Bob")
			ann.Until(`window.__probe.connections.every((pc) => pc.getTransceivers().every((t) => t.sender.transform && t.receiver.transform))`)
			harness.CheckNoPageErrors(t, ann.Page, bob.Page)
			bob.Close()

			eve := r.open(site)
			eve.Run(fmt.Sprintf(enter, otherCallKey), nil)
			eve.Until(`window.mismatch && chat[0]?.text === '[Encrypted with another key]' && chat[0].history`)
			eve.CheckDecodesNothing(t)

			// The key does not reach another room of the same page.
			eve.Run(`await enter({room: 'plain', token: 'member-key'}), await room.publish(await camera())`, nil)
			eve.Until(`window.__probe.connections.some((pc) => pc.getSenders().some((s) => s.track && !s.transform))`)
		})
	}
}

func TestE2EClientErrors(t *testing.T) {
	r := startEncryptedRoom(t, `"e2ee":true`)
	p := r.open(serveSite(t, nil, clientPage(r.node.URL, "'none'")))
	for _, step := range [][2]string{
		{`enter({room: 'a/b'})`, "TypeError"},
		{`enter({room: 'secret'})`, "join-refused"},
		{`enter({room: 'secret', token: 'member-key'})`, "room-encrypted"},
		{`enter({room: 'plain', token: 'member-key', key: ''})`, "key-invalid"},
		{`enter({room: 'plain', token: 'member-key', key: Room.generateKey()})`, "encryption-failed"},
		{`enter({room: 'plain', token: () => { throw new URIError(); }})`, "token-unavailable"},
		{`Promise.all([enter({room: 'plain', token: 'member-key'}), room.close()])`, "AbortError"},
		{`room.send('hello')`, "InvalidStateError"},
		{`enter({room: 'plain', token: 'watch-key'})`, ""},
		{`room.join()`, "InvalidStateError"},
		{`room.publish(new MediaStream())`, "insufficient-scope"},
		{`room.unpublish('microphone')`, "TypeError"},
		{`room.setAttributes({camera: false})`, "TypeError"},
		{`room.setAttributes({note: 'x'.repeat(1600)})`, "RangeError"},
		{`room.show([{id: 'ann', priority: 10}])`, "TypeError"},
		{`room.setAttributes({hand: 1})`, ""},
	} {
		var got string
		p.Run(`await (async () => `+step[0]+`)().then(() => '', (error) => error.problem ?? error.name)`, &got)
		if got != step[1] {
			t.Errorf("%s: got the error %q, want %q", step[0], got, step[1])
		}
	}
	p.Until(`room.participants[0].attributes.hand === 1 && window.__probe.connections.length === 0`)
	p.Run(`room.addEventListener('event', ({detail}) => { window.x ??= detail.data.body?.x; }), await room.sendData('cursor', {x: 7})`, nil)
	p.Until(`window.x === 7`)
	harness.RequestWithToken(t, http.MethodPost, r.node.URL+"/v1/rooms/plain/end", "owner-key", "", http.StatusNoContent)
	p.Until(`room.state === 'closed' && room.error.problem === 'room-ended'`)
}

func TestE2EClientLargeCall(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{"--adapt", "off"}})
	c := newLargeCall(t, node.URL, encodeTalks(t, slowTalk), 14)
	p := openSite(gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}), serveSite(t, nil, clientPage(node.URL, "'none'")))
	p.Run(fmt.Sprintf(`await enter({room: %q})`, c.room), nil)
	waitVideos(p, 12)
	hidden := int(p.Number(`Number(room.publications.find(({id}) => !q('#' + id)).id.split('-')[1])`))
	c.talkers[hidden].SetSpeaking(true)
	p.Until(fmt.Sprintf(`q('#talker-%d')?.checkVisibility({visibilityProperty: true})`, hidden))
	waitVideos(p, 12)
	p.WaitDecoding()
	p.Run(`room.show([{id: 'talker-3'}])`, nil)
	waitVideos(p, 1)
	p.Run(`room.close()`, nil)
	p.Until(`!q('video, audio') && window.__probe.connections.every((pc) => pc.signalingState === 'closed')`)
}

func TestE2EClientRinging(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: signingKeyFlags(t)})
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	site := serveSite(t, nil, clientPage(node.URL, "'none'"))
	mint := func(identity, id string) string {
		claims := fixture.ClaimsWith(identity, "*", auth.Call, auth.Admin)
		claims.ID = id
		return fixture.Mint(t, claims)
	}
	open := func(identity, id string) harness.Page {
		p := openSite(b, site)
		p.Run(fmt.Sprintf("window.jwt = %q, ((token) => { %s; window.phone = phone; })(async () => jwt)", mint(identity, id), documented(t, "new Phone", node.URL)), nil)
		p.Until(`phone.state === 'connected'`)
		return p
	}
	ann, bob := open("ann", "a"), open("bob", "old")

	// The phone asks for another token when its own ends.
	renewed := mint("bob", "new")
	bob.Run(fmt.Sprintf(`jwt = %q, phone.addEventListener('statechange', () => { window.back = phone.state === 'connected'; })`, renewed), nil)
	harness.RequestWithToken(t, http.MethodPost, node.URL+"/v1/revocations", renewed, `{"token_id":"old"}`, http.StatusCreated)
	bob.Until(`window.back`)
	ann.Until(`phone.online.get('bob')`)

	const call = `[...phone.calls.values()].at(-1)`
	ann.Click("#dial")
	bob.Until(`!answer.hidden`)
	bob.Run(`void (window.intercept = (path, respond) => {
		const real = fetch;
		window.fetch = async (url, init) => {
			if (!path.test(url)) return real(url, init);
			window.fetch = real;
			return await respond() ?? real(url, init);
		};
	})`, nil)
	bob.Run(`intercept(/decline$/, () => new Response('', { status: 401 }))`, nil)
	bob.Run(`await phone.decline(`+call+`.id)`, nil)
	ann.Until(call + `?.state === 'declined'`)

	ann.Click("#dial")
	bob.Click("#answer")
	for _, p := range []harness.Page{ann, bob} {
		waitVideos(p, 2)
		p.WaitDecoding()
	}
	tablet := open("bob", "tablet")
	tablet.Run(`void (window.room = await phone.join(`+call+`.id))`, nil)
	waitVideos(bob, 0)
	tablet.Run(`room.setEnabled({ audio: false })`, nil)
	for range 2 { // the first stream and its replacement
		tablet.Run(`await room.publish(window.sent = await camera())`, nil)
		tablet.Until(`!sent.getAudioTracks()[0].enabled && sent.getVideoTracks()[0].enabled`)
	}
	ann.Run(`await phone.hangUp(`+call+`.id)`, nil)
	waitVideos(ann, 0)
	tablet.Until(call + `.state === 'ended' && room.state === 'closed'`)

	// The call ends if joining its room is interrupted or fails.
	ann.Run(`phone.close(), void (window.phone = new Phone({ token: jwt }))`, nil) // enters no room
	ann.Until(`phone.state === 'connected'`)
	for respond, want := range map[string]string{
		`phone.hangUp(` + call + `.id)`:     `failure.name === 'AbortError'`,
		`new Response('', { status: 403 })`: `failure.status === 403`,
	} {
		ann.Run(`await phone.dial(['bob'])`, nil)
		bob.Until(call + `.state === 'ringing'`)
		bob.Run(`intercept(/rooms.*join/, () => `+respond+`), void (window.failure = await phone.accept(`+call+`.id).catch((error) => error))`, nil)
		bob.Until(want + ` && ` + call + `.state === 'ended'`)
	}
}

// A moderator could join under any identity, and a member's room token can renew itself.
func TestE2EClientRenewsItsToken(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: signingKeyFlags(t)})
	b, site := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}), serveSite(t, nil, clientPage(node.URL, "'none'"))
	pages := map[string]harness.Page{"plain": openSite(b, site), "board": openSite(b, site)}
	claims := fixture.ClaimsWith("ann", "*", auth.Publish, auth.Subscribe, auth.Moderate, auth.Admin)
	lasting := fixture.Mint(t, claims)
	harness.RequestWithToken(t, http.MethodPost, node.URL+"/v1/rooms", lasting, `{"name":"board","members":["ann"],"member_proof":"token"}`, http.StatusCreated)
	for room, p := range pages {
		claims.Issued, claims.Expires = time.Now(), time.Now().Add(12*time.Second)
		p.Run(fmt.Sprintf(`window.first = [%q], await enter({room: %q, token: () => first.pop() ?? %q}), window.states = [],
			room.addEventListener('publishing', ({detail}) => states.push(detail.state)), await room.publish(await camera())`, fixture.Mint(t, claims), room, lasting), nil)
	}
	for room, p := range pages {
		p.Until(fmt.Sprintf(`Date.now() > %d`, claims.Expires.Add(3*time.Second).UnixMilli()))
		var got string
		p.Run(`[room.participants[0]?.identity, ...states].join(' ')`, &got)
		if want := "ann connecting connected"; got != want {
			t.Errorf("%s: got %q after the first token's expiry, want %q", room, got, want)
		}
	}
}
