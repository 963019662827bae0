//go:build e2e && long && linux

package gateway_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

// call sends a JSON request as the owner, requires success, and returns the response's fields.
func (s keyedShow) call(t *testing.T, method, path, body string) (fields struct{ ID, Token, Secret string }) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, s.url+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer owner-key")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode >= http.StatusMultipleChoices || len(text) > 0 && json.Unmarshal(text, &fields) != nil {
		t.Fatalf("%s %s: got %s %s, %v", method, path, resp.Status, text, err)
	}
	return fields
}

// publish starts a publication whose width identifies it.
func (s keyedShow) publish(t *testing.T, path, token string, width int) *gatewaytest.FFmpeg {
	t.Helper()
	size := fmt.Sprintf("%dx%d", width, width*9/16)
	return gatewaytest.StartFFmpeg(t, s.url+"/whip/"+path, gatewaytest.FFmpegOptions{Size: size, FPS: 10, GOP: 10, Bitrate: "100k", Token: token})
}

func (p uiPage) waitWidth(width int) {
	p.until(fmt.Sprintf(`%s && q('#video').videoWidth === %d`, isPlaying, width))
}

func (p uiPage) selectPublication(name string) {
	p.until(fmt.Sprintf(`q('#publications').checkVisibility() && q('#publications [value=%q]')`, name))
	p.fill("#publications", name)
	p.eval(`q('#publications').dispatchEvent(new Event('change'))`, nil)
}

// press sends a key to the focused element.
func (p uiPage) press(key string) {
	p.eval(fmt.Sprintf(`document.activeElement.dispatchEvent(new KeyboardEvent('keydown', {key: %q, bubbles: true, cancelable: true}))`, key), nil)
}

func TestE2EPlayerPublications(t *testing.T) {
	s := startKeyedShow(t)
	s.call(t, "POST", "/v1/rooms", `{"name":"studio","public":true}`)
	s.publish(t, "studio/wide", "publish-key", 256)
	p := s.open(s.url + "/play/studio#token=watch-key")
	p.waitWidth(256)
	p.until(`q('#publications').hidden`)

	// A second publication leaves the room without a program.
	named := s.call(t, "POST", "/v1/rooms/studio/join", fmt.Sprintf(`{"identity":"close","name":%q}`, markup)).Token
	second := s.publish(t, "studio/close", named, 160)
	p.waitText("#notice", "no program is selected")
	p.visit(s.url + "/play/studio")
	p.waitText("#notice", "no program is selected")
	p.waitText("#choices", "close · "+markup)
	p.until(`!q('#stage img, #stage b')`)
	p.screenshot("play-no-program")
	p.click("#choices [value=close]")
	p.waitWidth(160)
	p.until(`location.search === '?publication=close' && q('#publications').value === 'close'`)
	p.screenshot("play-publications")
	p.click("#open-share")
	p.until(`q('#share-link').value === location.href && q('#share-code').value.includes('/embed/studio?publication=close"')`)
	p.click("#share-close")

	other := s.open(s.url + "/play/studio")
	other.waitText("#notice", "has not started yet")
	other.until(`window.sluice.session.attempts > 1 && ` + noAPIRequest)
	other.until(`!/wide|close\b/.test(document.body.textContent) && q('#open-chat').hidden`)
	other.screenshot("play-waiting-anonymous")
	other.visit(s.url + "/embed/studio#token=watch-key")
	other.waitText("#choices", "wide")
	other.screenshot("embed-no-program")
	other.click("#choices [value=wide]")
	other.waitWidth(256)
	other.until(`location.hash === '#token=watch-key'`)
	other.Close()

	p.click("#pause")
	p.selectPublication("wide") // also resumes
	p.waitWidth(256)
	p.selectPublication("")
	p.waitText("#notice", "no program is selected")
	s.call(t, "PATCH", "/v1/rooms/studio", `{"program":"close"}`)
	p.waitWidth(160)

	p.selectPublication("close")
	p.waitWidth(160)
	_ = second.Stop() // ffmpeg exits with an error on a signal
	p.waitText("#notice", "This publication is not live.")
	p.screenshot("play-publication-ended")
	p.click("#choices [value=wide]")
	p.waitWidth(256)

	// With wait, the gateway accepts the offer and sends nothing.
	s.call(t, "PATCH", "/v1/rooms/studio", `{"program":null,"wait":true}`)
	s.publish(t, "studio/close", named, 160)
	p.until(`q('#publications').length === 3`)
	p.visit(s.url + "/play/studio")
	p.waitText("#notice", "no program is selected")
	p.until(`window.sluice.session.state === 'connected'`)
	checkNoPageErrors(t, p.Page)
}

// A call has no program. Its participants are offered by name, and share the chat.
func TestE2EPlayerOfACall(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{"--adapt", "off"}})
	s := keyedShow{node.URL, gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})}
	host := s.open(s.url + "/meet/call?name=Host&auto=1&audio=0&" + tinyCamera)
	s.open(s.url + "/meet/call?name=Guest&auto=1&audio=0&" + tinyCamera)
	p := s.open(s.url + "/play/call")
	p.until(`[...q('#choices').children].map((button) => button.innerText).join() === 'Guest,Host'`)
	p.click("#choices button")
	p.until(isPlaying)
	p.click("#open-chat")
	p.chat("hello from the audience")
	host.click("#open-chat")
	host.waitText("#messages", "hello from the audience")
	checkNoPageErrors(t, p.Page, host.Page)
}

func TestE2EPlayerChatAndInvite(t *testing.T) {
	s := startKeyedShow(t)
	host := s.open(s.url + "/play/show#token=owner-key")
	host.until(isPlaying)
	host.eval(`void (navigator.share = async (data) => { window.shared = data; })`, nil) // Chromium has none on Linux
	host.click("#open-share")
	host.click("#share-with")
	host.until(fmt.Sprintf(`window.shared?.url === %q`, s.url+"/play/show"))
	host.waitText("#invite", "Invite viewers")
	host.screenshot("play-share")
	host.click("#invite")
	link := host.createInvite("play")
	host.screenshot("play-invite")
	host.eval(`q('.invites').close()`, nil)

	guest := s.open(link)
	guest.until(isPlaying)
	host.waitText("#viewers", "2 watching")
	guest.click("#open-share")
	guest.until(fmt.Sprintf(`q('#share-link').value === %q && !q('#share-code').value.includes('#') && q('#invite').hidden && q('#share-with').hidden`, s.url+"/play/show"))
	guest.click("#share-close")
	guest.until(`!q('#open-chat').hidden`)
	guest.press("c")
	guest.until(`document.activeElement === q('#text')`)
	guest.screenshot("play-chat-empty")
	guest.press("k") // a letter of the message, not a shortcut
	guest.fill("#chat-name", markup)
	guest.chat("Is the sound <i>on</i>?")
	guest.until(isPlaying)

	host.until(`q('#open-chat').ariaLabel === 'Chat, 1 new'`)
	host.screenshot("play-unread")
	host.click("#open-chat")
	host.waitText(".message-head", markup+" (guest)")
	host.waitText(".message-text", "Is the sound <i>on</i>?")
	host.until(`!q('#messages :is(img, b, i), .message.own') && q('#unread').hidden`)
	host.chat("Yes, it is.")
	guest.waitText("#messages", "Yes, it is.")
	host.screenshot("play-chat")
	guest.fill("#text", strings.Repeat("語", 2000))
	guest.click("#write button")
	guest.waitText("#write-problem", "Not sent")
	guest.press("Escape")
	guest.until(`q('#chat').hidden && document.activeElement === q('#open-chat')`)

	guest.press("k")
	guest.waitText("#state", "Paused")
	host.waitText("#viewers", "1 watching")
	guest.screenshot("play-paused")
	guest.press("k")
	guest.until(isPlaying)
	guest.eval(`q('#video').pause()`, nil) // as the browser's own controls do
	guest.waitText("#state", "Paused")
	guest.click("#pause")
	guest.until(isPlaying)

	host.click("#open-share")
	host.click("#invite")
	host.click(".invite-list button")
	guest.waitText("#notice-title", "revoked")
	guest.until(`q('#open-chat').hidden && q('#messages').children.length === 0`)
	guest.screenshot("play-revoked")
	checkNoPageErrors(t, host.Page, guest.Page)
}

// Over HTTP/1.1 a browser opens six connections to a host, which the event streams of
// several players must not use up. Chat also works before the stream starts.
func TestE2EPlayerChatInSeveralTabs(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{"--adapt", "off"}})
	s := keyedShow{node.URL, gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})}
	var tabs []uiPage
	for i := range 4 {
		p := s.open(s.url + "/play/show")
		p.click("#open-chat")
		p.chat(fmt.Sprint("early ", i))
		tabs = append(tabs, p)
	}
	s.publish(t, "show", "", 160)
	for _, p := range tabs {
		p.waitText("#viewers", "4 watching")
	}
	tabs[0].chat("everyone is here")
	tabs[3].waitText("#messages", "early 0")
	tabs[3].waitText("#messages", "everyone is here")

	// Without WebSockets, the page reads the event stream.
	p := tabs[0]
	p.visit(s.url + "/play/other")
	p.eval(`void (window.WebSocket = class extends WebSocket { constructor(url) { super(url + '/refused'); } })`, nil)
	p.click("#open-chat")
	p.chat("through a proxy")
}

// Each reader of the room's events gets an event for every other viewer, so a large
// audience reads them only for the chat. The publication menu shows whether a page does.
func TestE2EPlayerInLargeAudience(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{"--adapt", "off"}})
	s := keyedShow{node.URL, gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})}
	s.publish(t, "show", "", 160)
	s.publish(t, "show/side", "", 160)
	early := s.open(s.url + "/play/show")
	early.until(isPlaying + ` && !q('#publications').hidden`)
	for range 50 {
		gatewaytest.View(t, s.url, "show", gatewaytest.Codecs()...)
	}
	early.waitText("#viewers", "51 watching")
	early.until(`q('#publications').hidden`)

	late := s.open(s.url + "/play/show")
	late.waitText("#viewers", "52 watching")
	late.until(`!q('#open-chat').hidden && q('#publications').hidden`)
	late.click("#open-chat")
	late.chat("hello from the back")
	late.until(`!q('#publications').hidden`)
	early.until(`q('#unread').hidden`)
	early.click("#open-chat")
	early.waitText("#messages", "hello from the back")
	checkNoPageErrors(t, early.Page, late.Page)
}

func TestE2EEmbedControls(t *testing.T) {
	s := startKeyedShow(t)
	p := s.open(s.url + "/embed/show?autoplay=0#token=owner-key")
	p.waitText("#state", "Paused")
	p.screenshot("embed-autoplay-off")
	if got := p.Report().Posts; got != 0 {
		t.Errorf("got %d offers before play was pressed, want 0", got)
	}
	p.click("#resume")
	p.until(isPlaying)
	p.waitText("#viewers", "1 watching")
	p.screenshot("embed-playing")
	p.until(`q('#open-chat').hidden && q('#open-share').hidden && ` + noAPIRequest)
	p.visit(s.url + "/embed/show?viewers=0#token=owner-key")
	p.until(isPlaying + ` && q('#viewer-count').textContent && !q('#viewers').checkVisibility()`)
	checkNoPageErrors(t, p.Page)
}

func TestE2EErrorPage(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{})
	s := keyedShow{node.URL, gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})}
	p := s.open(s.url + "/metrics")
	p.waitText("main", "--admin")
	p.screenshot("error-metrics")
	p.visit(s.url + "/play/my%20room")
	p.waitText("main", "The room name is not valid.")
	p.until(`getComputedStyle(document.body).display === 'grid'`) // the policy allows the style
	p.screenshot("error-room-name")
	p.navigate(`q('a:last-child').click()`)
	p.waitText("footer", "Problem not-found")
	p.visit(s.url + "/problems/no-ice")
	p.screenshot("problem-cause")
	p.navigate(`q('a').click()`)
	p.until(`location.pathname === '/'`)
}

// The examples of the guide play on another origin, with only the address and the credentials filled in.
func TestE2EEmbeddingGuide(t *testing.T) {
	guide, err := os.ReadFile("../docs/embedding.md")
	if err != nil {
		t.Fatal(err)
	}
	examples := regexp.MustCompile("(?s)```html\n(.*?)```").FindAllStringSubmatch(string(guide), -1)
	if len(examples) != 3 {
		t.Fatalf("got %d HTML examples, want the public iframe, the private iframe and the player", len(examples))
	}
	s := startKeyedShow(t)
	serve := func(example int, replacements ...string) string {
		page := strings.NewReplacer(append(replacements, "https://sluice.example.org", s.url)...).Replace(examples[example][1])
		site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "text/html; charset=utf-8")
			_, _ = io.WriteString(w, page)
		}))
		t.Cleanup(site.Close)
		return site.URL
	}
	p := s.open(s.url + "/healthz")
	// Only the node's origin can look into the player, so a document of the node frames the site.
	playFrame := func(site string) {
		p.visit(s.url + "/healthz")
		p.eval(fmt.Sprintf(`new Promise((onload) => document.body.prepend(Object.assign(document.createElement('iframe'),
			{src: %q, width: 700, height: 400, allow: 'autoplay *', onload})))`, site), nil)
		p.until(`((window) => ` + isPlaying + `)(frames[0][0])`)
	}
	const shows = `q('video').videoWidth > 0 && q('video').getVideoPlaybackQuality().totalVideoFrames > 5 && q('p').innerText === 'connected'`

	p.visit(serve(2))
	p.waitText("p", "A token is required.")
	p.visit(serve(2, "token = ''", "token = 'watch-key'"))
	p.until(shows)
	session := p.Report().Session
	playFrame(serve(1, "SECRET", s.call(t, "POST", "/v1/rooms/show/invites", `{"grants":["subscribe"]}`).Secret))
	p.until(fmt.Sprintf(`(await (await fetch(%q)).json()).cause === 'deleted'`, session+"/status"))

	s.call(t, "PATCH", "/v1/rooms/show", `{"public":true}`)
	playFrame(serve(0))
	p.visit(serve(2))
	p.until(shows)

	p.visit(serve(2, "token = ''", "token = 'watch-key'", "https://sluice.example.org/whep/show", s.url+"/whep/later"))
	p.waitText("p", "Nothing is being published")
	s.publish(t, "later", "publish-key", 160)
	p.until(shows)
}
