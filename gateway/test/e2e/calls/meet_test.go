//go:build e2e && long && linux

package calls_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// TestE2EMeet runs a call in browsers, from the password prompt to the end of the room.
func TestE2EMeet(t *testing.T) {
	// Adaptation would pause the video of a browser that is short of CPU.
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{"--adapt", "off"}})
	harness.CallAPI(t, "POST", node.URL+"/v1/rooms", map[string]any{"name": harness.MeetRoom, "password": harness.MeetPassword, "guests": []string{"publish", "subscribe"}}, http.StatusCreated, nil)
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})

	var guests []*harness.Guest
	for i, name := range []string{"Ann", "Ben Blue", "Cléo"} {
		url := node.URL + "/meet/" + harness.MeetRoom + "?" + harness.TinyCamera
		// There is one microphone: as root, Chromium processes audio at real-time
		// priority, and several such streams starve the node and the pages' scripts.
		if i < 2 {
			url += harness.NoMicrophone
		}
		g := openLobby(t, b, url, name)
		if len(guests) == 0 {
			g.TryWrongPassword()
		}
		g.Join()
		guests = append(guests, g)
		harness.CheckAllVideo(t, guests)
	}
	harness.Screenshot(guests[0], "meet-call")
	checkChat(t, guests)
	checkMutes(t, node.URL, guests)
	checkScreen(t, guests)
	guests = checkClosedTab(t, guests, len(guests)-2)
	guests = checkKick(t, node.URL, guests, len(guests)-1)
	for _, g := range guests {
		harness.CheckNoPageErrors(t, g.Page)
	}

	harness.CallAPI(t, "DELETE", node.URL+"/v1/rooms/"+harness.MeetRoom, nil, http.StatusNoContent, nil)
	for _, g := range guests {
		g.WaitFor(`document.querySelector('#over-title').textContent === 'The room was ended.' && !document.querySelector('#over').hidden`, harness.JoinLimit)
	}
	harness.Screenshot(guests[0], "meet-over")
}

// openLobby opens the lobby and waits for the preview.
func openLobby(t *testing.T, b *gatewaytest.Browser, url, name string) *harness.Guest {
	t.Helper()
	p := b.Open(url, gatewaytest.PageOptions{Private: true, Light: true})
	g := &harness.Guest{Page: p, Name: name}
	g.Resize(480, 320) // pages are drawn in software
	g.WaitFor(`document.querySelector('#preview').videoWidth > 0 && document.querySelector('#placeholder').hidden`, harness.JoinLimit)
	g.Fill("name", name)
	return g
}

// checkChat sends a message and checks that every guest sees it under the sender's
// name.
func checkChat(t *testing.T, guests []*harness.Guest) {
	t.Helper()
	text := "Good morning <b>all</b>"
	writer := guests[1]
	writer.Click("open-chat")
	writer.Fill("text", text)
	writer.Eval(`document.querySelector('#write').requestSubmit()`, nil)
	for _, g := range guests {
		author := writer.Name
		if g == writer {
			author = "You"
		}
		g.WaitFor(fmt.Sprintf(`[...document.querySelectorAll('.message')].some((one) => one.querySelector('strong').textContent === %s && one.querySelector('.message-text').textContent === %s)`,
			harness.Quoted(author), harness.Quoted(text)), harness.JoinLimit)
	}
	guests[0].WaitFor(`document.querySelector('#unread').textContent === '1' && !document.querySelector('#unread').hidden`, harness.JoinLimit)
	harness.Screenshot(writer, "meet-chat")
	writer.Click("panel-close")
	writer.Click("open-people")
	writer.WaitFor(fmt.Sprintf(`document.querySelectorAll('#people-list li').length === %d`, len(guests)), harness.JoinLimit)
	harness.Screenshot(writer, "meet-people")
	writer.Click("panel-close")
}

// checkMutes mutes one microphone on its page and another through the API.
func checkMutes(t *testing.T, url string, guests []*harness.Guest) {
	t.Helper()
	quiet, silenced := guests[2], guests[0]
	quiet.Click("switch-microphone")
	for _, g := range guests {
		if g != quiet {
			g.WaitFor(fmt.Sprintf(`!%s.querySelector('.tile-muted').hasAttribute('hidden')`, harness.Tile(quiet.Name, "camera")), harness.JoinLimit)
		}
	}
	publication := publicationNamed(t, url, silenced.Name)
	harness.CallAPI(t, "PATCH", url+"/v1/rooms/"+harness.MeetRoom+"/publications/"+publication, map[string]any{"muted": map[string]bool{"audio": true}}, http.StatusOK, nil)
	for _, g := range guests {
		name := silenced.Name
		if g == silenced {
			name = "You"
		}
		g.WaitFor(fmt.Sprintf(`%s.querySelector('.tile-note').textContent === 'silenced by a moderator'`, harness.Tile(name, "camera")), harness.JoinLimit)
	}
	silenced.WaitFor(`document.querySelector('#switch-microphone .label').textContent === 'Silenced'`, harness.JoinLimit)
	harness.Screenshot(guests[0], "meet-muted")
}

// publicationNamed returns the name of a participant's publication.
func publicationNamed(t *testing.T, url, name string) string {
	t.Helper()
	var list struct {
		Items []struct{ Name, Session string }
	}
	harness.CallAPI(t, "GET", url+"/v1/rooms/"+harness.MeetRoom+"/publications", nil, http.StatusOK, &list)
	for _, p := range list.Items {
		if strings.HasPrefix(p.Name, strings.ToLower(name)+"-") {
			return p.Name
		}
	}
	t.Fatalf("no publication of %s among %+v", name, list.Items)
	return ""
}

// checkScreen shares a screen and checks that it takes the stage on the other pages.
func checkScreen(t *testing.T, guests []*harness.Guest) {
	t.Helper()
	sharer := guests[2]
	sharer.Click("share")
	for _, g := range guests {
		if g == sharer {
			continue
		}
		screen := harness.Tile(sharer.Name, "screen")
		g.WaitFor(fmt.Sprintf(`(%s)?.dataset.stage === 'true' && (%s).querySelector('video').videoWidth > 0`, screen, screen), harness.JoinLimit)
	}
	sharer.WaitFor(`document.querySelector('#share .label').textContent === 'Stop sharing'`, harness.JoinLimit)
	harness.Screenshot(guests[0], "meet-screen")
	harness.Screenshot(sharer, "meet-sharing")
	sharer.Click("share")
	for _, g := range guests {
		g.WaitFor(`document.querySelectorAll('.tile[data-kind=screen]').length === 0`, harness.JoinLimit)
	}
}

// checkClosedTab closes a tab and returns the remaining guests.
func checkClosedTab(t *testing.T, guests []*harness.Guest, which int) []*harness.Guest {
	t.Helper()
	gone := guests[which]
	left := slices.Delete(slices.Clone(guests), which, which+1)
	// Collect the announcements, because each replaces the one before.
	left[0].Eval(`(window.announced = '', new MutationObserver(([{target}]) => { window.announced += target.textContent; })
		.observe(document.querySelector('#announce'), {childList: true}))`, nil)
	startTime := time.Now()
	gone.Close()
	for _, g := range left {
		g.WaitFor(fmt.Sprintf(`document.querySelectorAll('.tile').length === %d`, len(left)), harness.JoinLimit)
	}
	t.Logf("a closed tab is gone for the others after %v", time.Since(startTime).Round(time.Millisecond))
	left[0].WaitFor(fmt.Sprintf(`window.announced.includes(%s)`, harness.Quoted(gone.Name+" left.")), harness.JoinLimit)
	return left
}

// checkKick kicks a guest through the API, checks that its page says so and does not
// rejoin, and returns the remaining guests.
func checkKick(t *testing.T, url string, guests []*harness.Guest, which int) []*harness.Guest {
	t.Helper()
	gone := guests[which]
	left := slices.Delete(slices.Clone(guests), which, which+1)
	var session string
	gone.Eval("window.sluice.call.session", &session)
	harness.CallAPI(t, "DELETE", url+"/v1/rooms/"+harness.MeetRoom+"/sessions/"+session, nil, http.StatusNoContent, nil)
	// The message depends on which ends first: this session or another with the same
	// token.
	gone.WaitFor(`/removed from the call|access .* withdrawn/.test(document.querySelector('#over-title').textContent) && !document.querySelector('#over').hidden`, harness.JoinLimit)
	for _, g := range left {
		g.WaitFor(fmt.Sprintf(`document.querySelectorAll('.tile').length === %d`, len(left)), harness.JoinLimit)
	}
	return left
}
