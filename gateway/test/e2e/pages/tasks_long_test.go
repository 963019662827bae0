//go:build e2e && long && linux

package pages_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

// shown returns a value of the dialog that ends a task.
func (p adminPage) shown(name string) (value string) {
	field := fmt.Sprintf(`q('#ready-dialog[open] [data-copy=%s] :is(input, pre)')`, name)
	p.Until(field + " !== null")
	p.Run(field+".value ?? "+field+".textContent", &value)
	return value
}

// pasteIntoShell runs a command with the given ffmpeg. Only its picture is made smaller.
func pasteIntoShell(t *testing.T, ffmpeg, command string) {
	t.Helper()
	arguments := strings.Replace(strings.TrimPrefix(command, "ffmpeg"), "640x360", "160x90", 1)
	gatewaytest.StartProcess(t, "ffmpeg", exec.Command("sh", "-c", `exec "$0"`+arguments, ffmpeg), func(string) bool { return true })
}

func withEncoderPorts(c *gateway.Config) {
	c.RTMP, c.SRT, c.Adapt = "127.0.0.1:0", "127.0.0.1:0", "off"
}

// TestE2EFirstBroadcast takes a new user from the start page of a secured node to a stream on another site.
func TestE2EFirstBroadcast(t *testing.T) {
	keys := harness.WriteFileIn(t, t.TempDir(), "keys.txt", []byte("owner-key * all\n"))
	n := gatewaytest.Start(t, withEncoderPorts, func(c *gateway.Config) { c.AuthTokenFile, c.Open = keys, false })
	browser := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	p := adminPage{harness.KeyedShow{Browser: browser}.Open(n.URL()), t}

	clicks := 1
	p.WaitText("#new-broadcast", "New broadcast")
	p.NavigateBy(`q('#new-broadcast').click()`)
	click := func(selector string) {
		clicks++
		p.Drag(selector, 0.5, 0.5)
	}
	p.Until(`document.activeElement.id === 'token'`)
	p.Type("owner-key")
	click("#token-form button")
	p.Until(`document.activeElement.id === 'task-title'`)
	p.Type("Town hall")
	click("#task-create")
	snippet := p.shown("element")
	p.Run(`((write) => { navigator.clipboard.writeText = (text) => write(window.copied = text); })(navigator.clipboard.writeText.bind(navigator.clipboard))`, nil)
	click("#ready-more summary")
	p.Run(`q('[data-copy=ffmpeg]').scrollIntoView()`, nil)
	click("[data-copy=ffmpeg] button")
	p.Until(`'copied' in window`)
	t.Logf("%d clicks", clicks)
	if clicks > 5 {
		t.Error("want at most 5")
	}
	var command string
	p.Run(`copied`, &command)
	pasteIntoShell(t, gatewaytest.FFmpegs(t)[0], command)
	p.WaitText("#ready-state", "Live")
	p.checkRoom("town-hall", `{"title":"Town hall","public":true,"listed":false,"hls":true,"guests":["subscribe"],"member_proof":"token","warnings":[]}`)

	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<!doctype html>", snippet) }))
	t.Cleanup(site.Close)
	viewer := harness.Page{Page: browser.Open(site.URL, gatewaytest.PageOptions{Private: true})}
	viewer.Until(`q('sluice-player').shadowRoot?.querySelector('video').getVideoPlaybackQuality().totalVideoFrames > 10`)
	p.WaitText(".admin-room .facts", "1 viewer")
	p.Click("#ready-done")
	p.Until(`!q('[data-copy]') && !q('#ready-publish').href`)
	p.checkClean()
}

// TestE2EAdminStreamKeys publishes with a new key by each remaining protocol, and deletes the key.
func TestE2EAdminStreamKeys(t *testing.T) {
	p := openAdmin(t, startAdminNode(t, withEncoderPorts).URL()+"/admin#token=owner-key")
	p.call("POST", "/v1/rooms", `{"name":"show"}`)
	for _, protocol := range []string{"WHIP, for OBS 30 and ffmpeg 8 or later", "SRT, for lossy links"} {
		p.Click(".more-actions")
		p.Click(".new-key")
		p.Click("#key-create")
		p.set("#ready-protocol", protocol)
		ffmpeg := gatewaytest.FFmpegs(t)[0]
		if strings.HasPrefix(protocol, "WHIP") {
			ffmpeg = gatewaytest.Tool(t, "ffmpeg")
		}
		pasteIntoShell(t, ffmpeg, p.shown("ffmpeg"))
		p.WaitText("#ready-state", "Live")
		p.Click("#ready-done")
		p.Click("[data-items=keys] .delete-item")
		p.confirm("ends at once")
		p.WaitText(".room-summary .live", "Off air")
		p.Until(`!q('[data-items=keys] .delete-item')`)
	}
	p.checkClean()
}

func TestE2EAdminCreatesAWebinar(t *testing.T) {
	n := fixture.AsNode(startAdminNode(t))
	p := openAdmin(t, n.URL()+"/admin?new=meeting#token=owner-key")
	p.set("#task-title", "Café & Q/A")
	p.Click("[name=webinar]")
	p.Click("#task-create")
	for link, want := range map[string]string{"meet": `"grants":["publish","subscribe"]`, "audience": `"grants":["subscribe"]`} {
		_, invite, _ := strings.Cut(p.shown(link), "#invite=")
		if got := n.DoJSON(t, "POST", "/v1/rooms/cafe-q-a/join", "", fmt.Sprintf(`{"identity":"ann","invite":%q}`, invite)).Body; !strings.Contains(got, want) {
			t.Errorf("the link %s: got %s, want %s", link, got, want)
		}
	}
	p.checkRoom("cafe-q-a", `{"public":false,"member_proof":"token"}`)
	p.inspect("meeting-ready")
	p.Click("#ready-done")
	p.WaitText(".attendance", "Nobody")
	p.Until(`q('.join').checkVisibility() && !q('.room-page .picture').checkVisibility()`)
	p.audit("meeting")
}

func TestE2EMeetingWarnsOfPlainHTTP(t *testing.T) {
	url := startAdminNode(t).URL()
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	for host, isWarned := range map[string]bool{"127.0.0.1": false, "[::ffff:7f00:1]": true} { // browsers do not take the second for loopback
		p := adminPage{harness.KeyedShow{Browser: b}.Open(strings.Replace(url, "127.0.0.1", host, 1) + "/admin?new=meeting#token=owner-key"), t}
		p.Click("#task-create")
		p.Until(fmt.Sprintf(`q('#ready-dialog').open && q('#ready-insecure').checkVisibility() === %t`, isWarned))
		p.audit(fmt.Sprint("meeting-warned-", isWarned))
	}
}
