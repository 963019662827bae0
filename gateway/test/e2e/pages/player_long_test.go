//go:build e2e && long && linux

package pages_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/testenv"
)

func TestE2EPlayerPublications(t *testing.T) {
	s := startKeyedShow(t)
	s.Call(t, "POST", "/v1/rooms", `{"name":"studio","public":true}`)
	s.Publish(t, "studio/wide", "publish-key", 256)
	p := s.Open(s.URL + "/play/studio#token=watch-key")
	p.WaitWidth(256)
	p.Until(`q('#publications').hidden`)

	// The room has no program while the selected publication is not live.
	named := s.Call(t, "POST", "/v1/rooms/studio/join", fmt.Sprintf(`{"identity":"close","name":%q}`, markup)).Token
	second := s.Publish(t, "studio/close", named, 160)
	s.Call(t, "PATCH", "/v1/rooms/studio", `{"program":"stage"}`)
	p.WaitText("#notice", "The program feed is off air")
	p.Visit(s.URL + "/play/studio")
	p.WaitText("#notice", "The program feed is off air")
	p.WaitText("#choices", "close · "+markup)
	p.Until(`!q('#stage img:not(#poster), #stage b')`)
	p.SaveScreenshot("play-no-program")
	p.Click("#choices [value=close]")
	p.WaitWidth(160)
	p.Until(`location.search === '?publication=close' && q('#publications').value === 'close'`)
	p.SaveScreenshot("play-publications")
	p.Click("#open-share")
	p.Until(`q('#share-link').value === location.href && q('#share-code').value.includes('/embed/studio?publication=close"')`)
	p.Click("#share-close")

	other := s.Open(s.URL + "/play/studio")
	other.WaitText("#notice", "is offline")
	other.Until(`window.sluice.session.attempts > 1 && ` + harness.NoAPIRequest)
	other.Until(`!/wide|close\b/.test(document.body.textContent) && q('#open-chat').hidden`)
	other.SaveScreenshot("play-waiting-anonymous")
	other.Visit(s.URL + "/embed/studio#token=watch-key")
	other.WaitText("#choices", "wide")
	other.SaveScreenshot("embed-no-program")
	other.Click("#choices [value=wide]")
	other.WaitWidth(256)
	other.Until(`location.hash === '#token=watch-key'`)
	other.Close()

	p.Click("#pause")
	p.SelectPublication("wide") // also resumes
	p.WaitWidth(256)
	p.SelectPublication("")
	p.WaitText("#notice", "The program feed is off air")
	s.Call(t, "PATCH", "/v1/rooms/studio", `{"program":"close"}`)
	p.WaitWidth(160)

	p.SelectPublication("close")
	p.WaitWidth(160)
	_ = second.Stop() // ffmpeg exits with an error on a signal
	p.WaitText("#notice", "This publication is not live.")
	p.SaveScreenshot("play-publication-ended")
	p.Click("#choices [value=wide]")
	p.WaitWidth(256)

	// With wait, the gateway accepts the offer and sends nothing.
	s.Call(t, "PATCH", "/v1/rooms/studio", `{"program":"stage","wait":true}`)
	s.Publish(t, "studio/close", named, 160)
	p.Until(`q('#publications').length === 3`)
	p.Visit(s.URL + "/play/studio")
	p.WaitText("#notice", "The program feed is off air")
	p.Until(`window.sluice.session.state === 'connected'`)
	harness.CheckNoPageErrors(t, p.Page)
}

// The participants of a call are offered by name, and share the chat.
func TestE2EPlayerOfACall(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{"--adapt", "off"}})
	s := harness.KeyedShow{URL: node.URL, Browser: gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})}
	host := s.Open(s.URL + "/meet/call?name=Host&auto=1&audio=0&" + harness.TinyCamera)
	s.Open(s.URL + "/meet/call?name=Guest&auto=1&audio=0&" + harness.TinyCamera)
	p := s.Open(s.URL + "/play/call")
	p.Until(`[...q('#publications').options].map((option) => option.text).join() === 'Program,Guest,Host'`)
	p.Until(harness.IsPlaying)
	p.Click("#open-chat")
	p.Chat("hello from the audience")
	host.Click("#open-chat")
	host.WaitText("#messages", "hello from the audience")
	harness.CheckNoPageErrors(t, p.Page, host.Page)
}

func TestE2EPlayerChatAndInvite(t *testing.T) {
	s := startKeyedShow(t)
	host := s.Open(s.URL + "/play/show#token=owner-key")
	host.Until(harness.IsPlaying)
	host.Run(`void (navigator.share = async (data) => { window.shared = data; })`, nil) // Chromium has none on Linux
	host.Click("#open-share")
	host.Click("#share-with")
	host.Until(fmt.Sprintf(`window.shared?.url === %q`, s.URL+"/play/show"))
	host.WaitText("#invite", "Invite viewers")
	host.SaveScreenshot("play-share")
	host.Click("#invite")
	link := host.CreateInvite("play")
	host.SaveScreenshot("play-invite")
	host.Run(`q('.invites').close()`, nil)

	guest := s.Open(link)
	guest.Until(harness.IsPlaying)
	host.WaitText("#viewers", "2 watching")
	guest.Click("#open-share")
	guest.Until(fmt.Sprintf(`q('#share-link').value === %q && !q('#share-code').value.includes('#') && q('#invite').hidden && q('#share-with').hidden`, s.URL+"/play/show"))
	guest.Click("#share-close")
	guest.Until(`!q('#open-chat').hidden`)
	guest.Press("c")
	guest.Until(`document.activeElement === q('#text')`)
	guest.SaveScreenshot("play-chat-empty")
	guest.Press("k") // a letter of the message, not a shortcut
	guest.Fill("#chat-name", markup)
	guest.Chat("Is the sound <i>on</i>?")
	guest.Until(harness.IsPlaying)

	host.Until(`q('#open-chat').ariaLabel === 'Chat, 1 new'`)
	host.SaveScreenshot("play-unread")
	host.Click("#open-chat")
	host.WaitText(".message-head", markup+" (guest)")
	host.WaitText(".message-text", "Is the sound <i>on</i>?")
	host.Until(`!q('#messages :is(img, b, i), .message.own') && q('#unread').hidden`)
	host.Chat("Yes, it is.")
	guest.WaitText("#messages", "Yes, it is.")
	host.SaveScreenshot("play-chat")
	guest.Fill("#text", strings.Repeat("語", 2000))
	guest.Click("#write button")
	guest.WaitText("#write-problem", "Not sent")
	guest.Press("Escape")
	guest.Until(`q('#chat').hidden && document.activeElement === q('#open-chat')`)

	guest.Press("k")
	guest.WaitText("#state", "Paused")
	host.WaitText("#viewers", "1 watching")
	guest.SaveScreenshot("play-paused")
	guest.Press("k")
	guest.Until(harness.IsPlaying)
	guest.Run(`q('#video').pause()`, nil) // as the browser's own controls do
	guest.WaitText("#state", "Paused")
	guest.Click("#pause")
	guest.Until(harness.IsPlaying)

	host.Click("#open-share")
	host.Click("#invite")
	host.Click(".invite-list button")
	guest.WaitText("#notice-title", "revoked")
	guest.Until(`q('#open-chat').hidden && q('#messages').children.length === 0`)
	guest.SaveScreenshot("play-revoked")
	harness.CheckNoPageErrors(t, host.Page, guest.Page)
}

// Over HTTP/1.1 a browser opens six connections to a host, which the event streams of
// several players must not use up. Chat also works before the stream starts.
func TestE2EPlayerChatInSeveralTabs(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{"--adapt", "off"}})
	s := harness.KeyedShow{URL: node.URL, Browser: gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})}
	var tabs []harness.Page
	for i := range 4 {
		p := s.Open(s.URL + "/play/show")
		p.Click("#open-chat")
		p.Chat(fmt.Sprint("early ", i))
		tabs = append(tabs, p)
	}
	s.Publish(t, "show", "", 160)
	for _, p := range tabs {
		p.WaitText("#viewers", "4 watching")
	}
	tabs[0].Chat("everyone is here")
	tabs[3].WaitText("#messages", "early 0")
	tabs[3].WaitText("#messages", "everyone is here")

	// Without WebSockets, the page reads the event stream.
	p := tabs[0]
	p.Visit(s.URL + "/play/other")
	p.Run(`void (window.WebSocket = class extends WebSocket { constructor(url) { super(url + '/refused'); } })`, nil)
	p.Click("#open-chat")
	p.Chat("through a proxy")
}

// Each reader of the room's events gets an event for every other viewer, so a large
// audience reads them only for the chat. The publication menu shows whether a page does.
func TestE2EPlayerInLargeAudience(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{"--adapt", "off"}})
	s := harness.KeyedShow{URL: node.URL, Browser: gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})}
	s.Publish(t, "show", "", 160)
	s.Publish(t, "show/side", "", 160)
	early := s.Open(s.URL + "/play/show")
	early.Until(harness.IsPlaying + ` && !q('#publications').hidden`)
	for range 50 {
		gatewaytest.View(t, s.URL, "show", gatewaytest.Codecs()...)
	}
	early.WaitText("#viewers", "51 watching")
	early.Until(`q('#publications').hidden`)

	late := s.Open(s.URL + "/play/show")
	late.WaitText("#viewers", "52 watching")
	late.Until(`!q('#open-chat').hidden && q('#publications').hidden`)
	late.Click("#open-chat")
	late.Chat("hello from the back")
	late.Until(`!q('#publications').hidden`)
	early.Until(`q('#unread').hidden`)
	early.Click("#open-chat")
	early.WaitText("#messages", "hello from the back")
	harness.CheckNoPageErrors(t, early.Page, late.Page)
}

func TestE2EEmbedControls(t *testing.T) {
	s := startKeyedShow(t)
	p := s.Open(s.URL + "/embed/show?autoplay=0#token=owner-key")
	p.WaitText("#state", "Paused")
	p.SaveScreenshot("embed-autoplay-off")
	if got := p.Report().Posts; got != 0 {
		t.Errorf("got %d offers before play was pressed, want 0", got)
	}
	p.Click("#resume")
	p.Until(harness.IsPlaying)
	p.WaitText("#viewers", "1 watching")
	p.SaveScreenshot("embed-playing")
	p.Until(`q('#open-chat').hidden && q('#open-share').hidden && ` + harness.NoAPIRequest)
	p.Visit(s.URL + "/embed/show?viewers=0#token=owner-key")
	p.Until(harness.IsPlaying + ` && q('#viewer-count').textContent && !q('#viewers').checkVisibility()`)
	harness.CheckNoPageErrors(t, p.Page)
}

func TestE2EErrorPage(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{})
	s := harness.KeyedShow{URL: node.URL, Browser: gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})}
	p := s.Open(s.URL + "/metrics")
	p.WaitText("main", "--admin")
	p.SaveScreenshot("error-metrics")
	p.Visit(s.URL + "/play/my%20room")
	p.WaitText("main", "The room name is not valid.")
	p.Until(`getComputedStyle(document.body).display === 'grid'`) // the policy allows the style
	p.SaveScreenshot("error-room-name")
	p.NavigateBy(`q('a:last-child').click()`)
	p.WaitText("footer", "Problem not-found")
	p.Visit(s.URL + "/problems/no-ice")
	p.SaveScreenshot("problem-cause")
	p.NavigateBy(`q('a').click()`)
	p.Until(`location.pathname === '/'`)
}

// The examples of the guide play on another origin, with only the address and the credentials filled in.
func TestE2EEmbeddingGuide(t *testing.T) {
	var guide []byte
	for _, name := range []string{"docs/playing.md", "docs/whep.md"} {
		text, err := os.ReadFile(filepath.Join(testenv.ModuleDir(t), name))
		if err != nil {
			t.Fatal(err)
		}
		guide = append(guide, text...)
	}
	examples := regexp.MustCompile("(?s)```html\n(.*?)```").FindAllStringSubmatch(string(guide), -1)
	if len(examples) != 3 {
		t.Fatalf("got %d HTML examples, want the public iframe, the private iframe and the player", len(examples))
	}
	s := startKeyedShow(t)
	serve := func(example int, replacements ...string) string {
		page := strings.NewReplacer(append(replacements, "https://sluice.example.org", s.URL)...).Replace(examples[example][1])
		site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "text/html; charset=utf-8")
			_, _ = io.WriteString(w, page)
		}))
		t.Cleanup(site.Close)
		return site.URL
	}
	p := s.Open(s.URL + "/healthz")
	// Only the node's origin can look into the player, so a document of the node frames the site.
	playFrame := func(site string) {
		p.Visit(s.URL + "/healthz")
		p.Run(fmt.Sprintf(`new Promise((onload) => document.body.prepend(Object.assign(document.createElement('iframe'),
			{src: %q, width: 700, height: 400, allow: 'autoplay *', onload})))`, site), nil)
		p.Until(`((window) => ` + harness.IsPlaying + `)(frames[0][0])`)
	}
	const shows = `q('video').videoWidth > 0 && q('video').getVideoPlaybackQuality().totalVideoFrames > 5 && q('p').innerText === 'connected'`

	p.Visit(serve(2))
	p.WaitText("p", "A token is required.")
	p.Visit(serve(2, "token = ''", "token = 'watch-key'"))
	p.Until(shows)
	session := p.Report().Session
	playFrame(serve(1, "SECRET", s.Call(t, "POST", "/v1/rooms/show/invites", `{"grants":["subscribe"]}`).Secret))
	p.Until(fmt.Sprintf(`(await (await fetch(%q)).json()).cause === 'deleted'`, session+"/status"))

	s.Call(t, "PATCH", "/v1/rooms/show", `{"public":true}`)
	playFrame(serve(0))
	p.Visit(serve(2))
	p.Until(shows)

	p.Visit(serve(2, "token = ''", "token = 'watch-key'", "https://sluice.example.org/whep/show", s.URL+"/whep/later"))
	p.WaitText("p", "Nothing is being published")
	s.Publish(t, "later", "publish-key", 160)
	p.Until(shows)
}
