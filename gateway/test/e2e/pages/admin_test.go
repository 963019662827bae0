//go:build e2e && long && linux

package pages_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// TestE2EAdmin opens the admin page on two ffmpeg rooms and a viewer on a bad link. It
// checks the viewer's cause, kicks the viewer and mutes a publication.
func TestE2EAdmin(t *testing.T) {
	l := harness.NewLossyLab(t)
	for _, room := range []string{"demo", "studio"} {
		gatewaytest.StartFFmpeg(t, l.Node.URL+"/whip/"+room, gatewaytest.FFmpegOptions{Namespace: l.Srv})
	}
	viewer := l.Browser.Open(l.Node.URL+"/play/demo", gatewaytest.PageOptions{})
	viewer.WaitFrames(60, harness.JoinLimit)
	near := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{Namespace: l.Srv})
	admin := near.Open(l.Node.URL+"/admin", gatewaytest.PageOptions{})
	waitTrue(t, admin, "both rooms are live", `document.querySelectorAll('.admin-room .room-head .pill.live[data-tone=live]').length === 2`)
	admin.Navigate(`location.search = '?room=demo&tab=details'`)
	waitTrue(t, admin, "the viewer is healthy", `line('demo', 'watches')?.querySelector('.pill.state').innerText === 'Live'`)
	admin.Screenshot("admin-well")

	l.Link.BA.Set(gatewaytest.Impairment{Delay: 10 * time.Millisecond, Loss: 0.15})
	waitTrue(t, admin, "the cause is shown", `line('demo', 'watches')?.querySelector('.pill.state').innerText === 'Poor link'`)
	waitTrue(t, admin, "the room shows the problem", `room('demo').querySelector('.trouble').innerText.includes('1 with problems')`)
	waitTrue(t, admin, "the advice is shown", `line('demo', 'watches').querySelector('.why').innerText.includes('Packet loss is high') && line('demo', 'watches').querySelector('.more').href.endsWith('/problems/poor-link')`)
	admin.Screenshot("admin-poor-link")

	admin.Navigate(`location.search = '?room=studio&tab=details'`)
	clickElement(t, admin, `room('studio').querySelector('.publications .audio')`)
	waitTrue(t, admin, "the audio is muted", `room('studio').querySelector('.publications .audio').matches('[data-on=true]:not([aria-pressed])')`)
	if p := publicationsOf(t, l.Srv.Client(), l.Node.URL, "studio"); len(p) != 1 || !p[0].Muted.Audio || p[0].Muted.Video {
		t.Errorf("the publications of studio are %+v, want one with muted audio", p)
	}

	admin.Navigate(`location.search = '?room=demo&tab=details'`)
	waitTrue(t, admin, "the viewer is listed", `line('demo', 'watches')`)
	before := viewerSessionID(t, admin)
	clickElement(t, admin, `line('demo', 'watches').querySelector('.kick')`)
	waitTrue(t, admin, "the page asks for confirmation", `document.getElementById('sure').open`)
	admin.Screenshot("admin-kick")
	clickElement(t, admin, `document.getElementById('sure-yes')`)
	waitTrue(t, admin, "the viewer has gone", fmt.Sprintf(`!document.querySelector('[data-session="%s"]')`, before))
	clickElement(t, admin, `room('demo').querySelector('.lock')`)
	waitTrue(t, admin, "the room is locked", `room('demo').querySelector('.locked').checkVisibility()`)
	admin.Resize(390, 844)
	admin.Screenshot("admin-phone")
	waitTrue(t, admin, "nothing is wider than a phone", `document.documentElement.scrollWidth <= 390`)
}

// adminHelpers defines JavaScript functions that find parts of the page.
const adminHelpers = `
	const room = (name) => document.querySelector('.admin-room[data-room="' + name + '"]');
	const line = (name, text) => [...room(name).querySelectorAll('.sessions .line')].find((l) => l.innerText.includes(text));
`

// waitTrue waits until a JavaScript expression is true in the page.
func waitTrue(t *testing.T, p *gatewaytest.Page, what, expression string) {
	t.Helper()
	testwait.Eventually(t, what, func() (ok bool) {
		p.Eval(fmt.Sprintf(`(() => { %s try { return Boolean(%s); } catch { return false; } })()`, adminHelpers, expression), &ok)
		return ok
	})
}

// clickElement clicks the element that a JavaScript expression yields.
func clickElement(t *testing.T, p *gatewaytest.Page, element string) {
	t.Helper()
	waitTrue(t, p, "click "+element, fmt.Sprintf(`(%s.click(), true)`, element))
}

// viewerSessionID returns the ID of the viewer's session as the page lists it.
func viewerSessionID(t *testing.T, p *gatewaytest.Page) (id string) {
	t.Helper()
	p.Eval(fmt.Sprintf(`(() => { %s return line('demo', 'watches').dataset.session; })()`, adminHelpers), &id)
	return id
}

func publicationsOf(t *testing.T, client *http.Client, base, room string) []publicationMutes {
	t.Helper()
	resp, err := client.Get(base + "/v1/rooms/" + room + "/publications")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }() // it was read
	var list struct{ Items []publicationMutes }
	if err := json.NewDecoder(resp.Body).Decode(&list); err != nil {
		t.Fatal(err)
	}
	return list.Items
}

// publicationMutes holds the name and mute state of a publication.
type publicationMutes struct {
	Name  string
	Muted struct{ Audio, Video bool }
}
