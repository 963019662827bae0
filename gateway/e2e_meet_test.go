//go:build e2e && linux

package gateway_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

const (
	meetRoom     = "salon"
	meetPassword = "open sesame"
)

// guest is a participant of a call, in a browser context of their own.
type guest struct {
	*gatewaytest.Page
	name string
}

// callPlan describes a call of at least three participants.
type callPlan struct {
	names  []string
	camera string                                               // query parameters
	silent int                                                  // how many of the first participants have no microphone; at most 2
	adapt  string                                               // value of --adapt
	joined func(t *testing.T, guests []*guest, pressed float64) // optional check after each join
	leave  func(*gatewaytest.Page)
}

// runCall runs a call in browsers, from the password prompt to the end of the room.
func runCall(t *testing.T, plan callPlan) {
	t.Helper()
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{"--adapt", plan.adapt}})
	callAPI(t, "POST", node.URL+"/v1/rooms", map[string]any{"name": meetRoom, "password": meetPassword}, http.StatusCreated, nil)
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})

	var guests []*guest
	for i, name := range plan.names {
		url := node.URL + "/meet/" + meetRoom + "?" + plan.camera
		if i < plan.silent {
			url += "&audio=0"
		}
		g := openLobby(t, b, url, name)
		if len(guests) == 0 {
			g.tryWrongPassword()
		}
		pressed := g.join()
		guests = append(guests, g)
		checkAllVideo(t, guests)
		if plan.joined != nil {
			plan.joined(t, guests, pressed)
		}
	}
	screenshot(guests[0], "meet-call")
	checkChat(t, guests)
	checkMutes(t, node.URL, guests)
	checkScreen(t, guests)
	guests = checkClosedTab(t, guests, len(guests)-2, plan.leave)
	guests = checkKick(t, node.URL, guests, len(guests)-1)
	for _, g := range guests {
		checkNoPageErrors(t, g.Page)
	}

	callAPI(t, "DELETE", node.URL+"/v1/rooms/"+meetRoom, nil, http.StatusNoContent, nil)
	for _, g := range guests {
		g.WaitFor(`document.querySelector('#over-title').textContent === 'The room was ended.' && !document.querySelector('#over').hidden`, joinLimit)
	}
	screenshot(guests[0], "meet-over")
}

// openLobby opens the lobby and waits for the preview.
func openLobby(t *testing.T, b *gatewaytest.Browser, url, name string) *guest {
	t.Helper()
	p := b.Open(url, gatewaytest.PageOptions{Private: true, Light: true})
	g := &guest{p, name}
	g.Resize(480, 320) // pages are drawn in software
	g.WaitFor(`document.querySelector('#preview').videoWidth > 0 && document.querySelector('#placeholder').hidden`, joinLimit)
	g.fill("name", name)
	return g
}

func (g *guest) fill(id, text string) {
	g.Eval(fmt.Sprintf(`document.querySelector('#%s').value = %s`, id, quoted(text)), nil)
}

func (g *guest) click(id string) {
	g.Eval(fmt.Sprintf(`document.querySelector('#%s').click()`, id), nil)
}

// tryWrongPassword joins without a password and with a wrong one.
func (g *guest) tryWrongPassword() {
	screenshot(g, "meet-lobby")
	refused := func(title string) {
		g.WaitFor(fmt.Sprintf(`!document.querySelector('#password-field').hidden && document.activeElement.id === 'password' &&
			document.querySelector('#refusal-title').textContent === %s && !document.querySelector('#join').disabled`, quoted(title)), joinLimit)
	}
	g.click("join")
	refused("A password is needed here.")
	g.fill("password", "not it")
	g.click("join")
	refused("You cannot enter with this.")
	screenshot(g, "meet-password")
}

// join enters the call with the right password and returns when the button was
// pressed, in Unix milliseconds.
func (g *guest) join() float64 {
	g.fill("password", meetPassword)
	var pressed float64
	g.Eval(`(() => { const now = performance.timeOrigin + performance.now(); document.querySelector('#join').click(); return now; })()`, &pressed)
	g.WaitFor(`window.sluice.call?.camera?.state === 'connected'`, joinLimit)
	return pressed
}

// checkAllVideo waits until every guest sees moving video of every other guest.
func checkAllVideo(t *testing.T, guests []*guest) {
	t.Helper()
	for _, g := range guests {
		g.WaitFor(fmt.Sprintf(`(all => all.length === %d && all.every((one) => one.moving > 0))(window.__probe.pictures())`, len(guests)-1), joinLimit)
	}
	// Check that the frame counts keep growing.
	before := make([]string, len(guests))
	for i, g := range guests {
		before[i] = frameCounts(g.Pictures())
	}
	for i, g := range guests {
		g.WaitFor(fmt.Sprintf(`((before) => window.__probe.pictures().every((one, i) => one.frames > before[i] + 5))(%s)`, before[i]), joinLimit)
	}
}

func frameCounts(pictures []gatewaytest.Picture) string {
	counts := make([]string, len(pictures))
	for i, p := range pictures {
		counts[i] = fmt.Sprint(p.Frames)
	}
	return "[" + strings.Join(counts, ",") + "]"
}

// tile returns a JavaScript expression for a participant's tile.
func tile(name, kind string) string {
	return fmt.Sprintf(`[...document.querySelectorAll('.tile[data-kind=%s]')].find((tile) => tile.querySelector('.tile-name').textContent.startsWith(%s))`, kind, quoted(name))
}

// checkChat sends a message and checks that every guest sees it under the sender's
// name.
func checkChat(t *testing.T, guests []*guest) {
	t.Helper()
	text := "Good morning <b>all</b>"
	writer := guests[1]
	writer.click("open-chat")
	writer.fill("text", text)
	writer.Eval(`document.querySelector('#write').requestSubmit()`, nil)
	for _, g := range guests {
		author := writer.name
		if g == writer {
			author = "You"
		}
		g.WaitFor(fmt.Sprintf(`[...document.querySelectorAll('.message')].some((one) => one.querySelector('strong').textContent === %s && one.querySelector('.message-text').textContent === %s)`,
			quoted(author), quoted(text)), joinLimit)
	}
	guests[0].WaitFor(`document.querySelector('#unread').textContent === '1' && !document.querySelector('#unread').hidden`, joinLimit)
	screenshot(writer, "meet-chat")
	writer.click("panel-close")
	writer.click("open-people")
	writer.WaitFor(fmt.Sprintf(`document.querySelectorAll('#people-list li').length === %d`, len(guests)), joinLimit)
	screenshot(writer, "meet-people")
	writer.click("panel-close")
}

// checkMutes mutes one microphone on its page and another through the API.
func checkMutes(t *testing.T, url string, guests []*guest) {
	t.Helper()
	quiet, silenced := guests[2], guests[0]
	quiet.click("switch-microphone")
	for _, g := range guests {
		if g != quiet {
			g.WaitFor(fmt.Sprintf(`!%s.querySelector('.tile-muted').hasAttribute('hidden')`, tile(quiet.name, "camera")), joinLimit)
		}
	}
	publication := publicationNamed(t, url, silenced.name)
	callAPI(t, "PATCH", url+"/v1/rooms/"+meetRoom+"/publications/"+publication, map[string]any{"muted": map[string]bool{"audio": true}}, http.StatusOK, nil)
	for _, g := range guests {
		name := silenced.name
		if g == silenced {
			name = "You"
		}
		g.WaitFor(fmt.Sprintf(`%s.querySelector('.tile-note').textContent === 'silenced by a moderator'`, tile(name, "camera")), joinLimit)
	}
	silenced.WaitFor(`document.querySelector('#switch-microphone .label').textContent === 'Silenced'`, joinLimit)
	screenshot(guests[0], "meet-muted")
}

// publicationNamed returns the name of a participant's publication.
func publicationNamed(t *testing.T, url, name string) string {
	t.Helper()
	var list struct {
		Items []struct{ Name, Session string }
	}
	callAPI(t, "GET", url+"/v1/rooms/"+meetRoom+"/publications", nil, http.StatusOK, &list)
	for _, p := range list.Items {
		if strings.HasPrefix(p.Name, strings.ToLower(name)+"-") {
			return p.Name
		}
	}
	t.Fatalf("no publication of %s among %+v", name, list.Items)
	return ""
}

// checkScreen shares a screen and checks that it takes the stage on the other pages.
func checkScreen(t *testing.T, guests []*guest) {
	t.Helper()
	sharer := guests[2]
	sharer.click("share")
	for _, g := range guests {
		if g == sharer {
			continue
		}
		screen := tile(sharer.name, "screen")
		g.WaitFor(fmt.Sprintf(`(%s)?.dataset.stage === 'true' && (%s).querySelector('video').videoWidth > 0`, screen, screen), joinLimit)
	}
	sharer.WaitFor(`document.querySelector('#share .label').textContent === 'Stop sharing'`, joinLimit)
	screenshot(guests[0], "meet-screen")
	screenshot(sharer, "meet-sharing")
	sharer.click("share")
	for _, g := range guests {
		g.WaitFor(`document.querySelectorAll('.tile[data-kind=screen]').length === 0`, joinLimit)
	}
}

// checkClosedTab closes a tab and returns the remaining guests.
func checkClosedTab(t *testing.T, guests []*guest, which int, leave func(*gatewaytest.Page)) []*guest {
	t.Helper()
	gone := guests[which]
	left := slices.Delete(slices.Clone(guests), which, which+1)
	// Collect the announcements, because each replaces the one before.
	left[0].Eval(`(window.announced = '', new MutationObserver(([{target}]) => { window.announced += target.textContent; })
		.observe(document.querySelector('#announce'), {childList: true}))`, nil)
	startTime := time.Now()
	leave(gone.Page)
	for _, g := range left {
		g.WaitFor(fmt.Sprintf(`document.querySelectorAll('.tile').length === %d`, len(left)), joinLimit)
	}
	t.Logf("a closed tab is gone for the others after %v", time.Since(startTime).Round(time.Millisecond))
	left[0].WaitFor(fmt.Sprintf(`window.announced.includes(%s)`, quoted(gone.name+" left.")), joinLimit)
	return left
}

// checkKick kicks a guest through the API, checks that its page says so and does not
// rejoin, and returns the remaining guests.
func checkKick(t *testing.T, url string, guests []*guest, which int) []*guest {
	t.Helper()
	gone := guests[which]
	left := slices.Delete(slices.Clone(guests), which, which+1)
	var session string
	gone.Eval("window.sluice.call.session", &session)
	callAPI(t, "DELETE", url+"/v1/rooms/"+meetRoom+"/sessions/"+session, nil, http.StatusNoContent, nil)
	// The message depends on which ends first: this session or another with the same
	// token.
	gone.WaitFor(`/removed from the call|access .* withdrawn/.test(document.querySelector('#over-title').textContent) && !document.querySelector('#over').hidden`, joinLimit)
	for _, g := range left {
		g.WaitFor(fmt.Sprintf(`document.querySelectorAll('.tile').length === %d`, len(left)), joinLimit)
	}
	return left
}

func screenshot(g *guest, name string) { uiPage{g.Page}.screenshot(name) }

// callAPI sends body as JSON, requires the status and decodes the response into out.
func callAPI(t *testing.T, method, url string, body any, status int, out any) {
	t.Helper()
	text, err := json.Marshal(body)
	if err != nil {
		t.Fatal(err)
	}
	if body == nil {
		text = nil
	}
	req, err := http.NewRequestWithContext(t.Context(), method, url, bytes.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	var reply bytes.Buffer
	if _, err := reply.ReadFrom(resp.Body); err != nil {
		t.Fatal(err)
	}
	if resp.StatusCode != status {
		t.Fatalf("%s %s: got %d %s, want %d", method, url, resp.StatusCode, reply.String(), status)
	}
	if out != nil {
		if err := json.Unmarshal(reply.Bytes(), out); err != nil {
			t.Fatalf("%s %s: %v: %s", method, url, err, reply.String())
		}
	}
}

func quoted(text string) string {
	b, err := json.Marshal(text)
	if err != nil {
		return `""` // cannot happen with a string
	}
	return string(b)
}
