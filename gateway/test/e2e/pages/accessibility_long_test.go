//go:build e2e && long && linux

package pages_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

// audit runs all default rules of axe-core on what the page shows, at two sizes and in both themes.
func (p adminPage) audit(name string) {
	p.t.Helper()
	var loaded bool
	p.Run(`'axe' in window`, &loaded)
	if !loaded {
		source, err := os.ReadFile(filepath.Join(gatewaytest.Root(p.t), "web", "node_modules", "axe-core", "axe.min.js"))
		if err != nil {
			p.t.Fatalf("%v: run scripts/deps js", err)
		}
		p.Eval("(() => {"+string(source)+"\n})()", nil)
	}
	for _, size := range [][2]int64{{1280, 800}, {390, 844}} {
		p.Resize(size[0], size[1])
		for _, theme := range []string{"dark", "light"} {
			p.PreferColorScheme(theme)
			p.Until(`!document.getAnimations().some((a) => a instanceof CSSTransition)`)
			view := fmt.Sprintf("%s-%d-%s", name, size[0], theme)
			var faults []string
			p.Run(`(await axe.run({resultTypes: ['violations']})).violations.flatMap((v) => v.nodes.map((n) => [v.id, n.target, n.failureSummary].join(': ')))`, &faults)
			if len(faults) > 0 {
				p.t.Errorf("%s:\n%s", view, strings.Join(faults, "\n"))
			}
			var overflow int
			p.Run(`document.documentElement.scrollWidth - document.documentElement.clientWidth`, &overflow)
			if overflow > 0 {
				p.t.Errorf("%s: the page is %d pixels wider than the window", view, overflow)
			}
			if os.Getenv("SLUICE_SHOTS") != "" {
				p.Screenshot(view)
			}
		}
	}
	p.checkClean()
}

// openListedShow returns the start page of a node with a live, listed room "show". The tab has not signed in.
func openListedShow(t *testing.T, options ...func(*gateway.Config)) adminPage {
	t.Helper()
	posters := httptest.NewServer(http.FileServer(http.Dir(filepath.Join(gatewaytest.Root(t), "docs", "images"))))
	t.Cleanup(posters.Close)
	n := startAdminNode(t, append(options, withEncoderPorts, fixture.WithRecording)...)
	p := openAdmin(t, n.URL())
	p.call("POST", "/v1/rooms", `{"name":"show","title":"Town hall","poster":"`+posters.URL+`/admin.png","public":true,"listed":true,"hls":true,"record":"auto"}`)
	p.call("POST", "/v1/rooms", `{"name":"later","title":"`+hostileText+`","public":true,"listed":true}`)
	harness.KeyedShow{URL: n.URL()}.Publish(t, "show", "owner-key", 160)
	p.WaitText(".stream", "Live")
	p.Until(`q('.stream img').naturalWidth > 0 && q('#tools').hidden`)
	return p
}

func TestE2EAccessibleAdmin(t *testing.T) {
	p := openListedShow(t)
	p.WaitText("#whip-url", "/whip/my-room")
	p.WaitText("#whep-url", "/whep/my-room")
	p.audit("start")
	p.Visit("/admin")
	p.WaitText("#ask-title", "token")
	p.audit("sign-in")
	p.SubmitToken("owner-key")
	p.openDetails("show")
	p.WaitText("[data-room=show] .sessions", "publishes")
	p.audit("details")
	p.Click(".back")
	p.WaitText("#rooms", "Town hall")
	p.Click("[data-room=show] .more-actions")
	p.audit("rooms")
	for _, button := range []string{".links", ".invite", ".access", "#new-meeting", "#new-camera", "#new-broadcast"} {
		p.Run(`q('dialog[open]')?.close()`, nil)
		if strings.HasPrefix(button, ".") {
			p.Click(".more-actions")
		}
		p.Click(button)
		p.Until(`q('dialog[open]') !== null`)
		p.audit(button[1:])
	}
	p.Click("#task-create")
	p.WaitText("#ready-state", "Waiting")
	p.audit("ready")
	p.Click("#ready-done")
	p.WaitText(".overview", "Off air")
	p.audit("off-air")
	for view, content := range map[string]string{"analytics": "#report", "nodes": ".node", "webhooks": "#no-webhooks", "revocations": "#no-revocations"} {
		p.Click("[data-view=" + view + "]")
		p.WaitText(content, "")
		p.audit(view)
	}
	p.Visit("/")
	p.WaitText(".room-row", "Town hall")
	p.audit("start-signed-in")
}

func TestE2EAccessibleRoomPages(t *testing.T) {
	p := openListedShow(t)
	const owner = harness.TinyCamera + "#token=owner-key"
	const hasVideo = `[...document.querySelectorAll('video')].some((video) => video.videoWidth > 0)`
	for _, page := range []struct{ name, path, ready string }{
		{"play", "/play/show", hasVideo},
		{"play-private", "/play/private", `q('#token').checkVisibility()`},
		{"embed", "/embed/show", hasVideo},
		{"publish", "/publish/later?" + owner, `q('#state').checkVisibility()`},
		{"publish-live", "/publish/later?auto=1&" + owner, `q('#pill').dataset.tone === 'live'`},
		{"lobby", "/meet/team?" + owner, hasVideo},
		{"meet", "/meet/show?name=Ann&auto=1&" + owner, `q('#state').textContent === 'In the meeting'`},
		{"call", "/call?" + owner, `document.title.startsWith('Call')`},
		{"recordings", "/recordings/show?" + owner, `q('.recording') !== null`},
		{"problem", "/problems/not-live", `q('h1') !== null`},
	} {
		p.Visit(page.path)
		p.Until(page.ready)
		p.audit(page.name)
	}
}

// TestE2EAccessibleBrand uses a color that is not legible as it is.
func TestE2EAccessibleBrand(t *testing.T) {
	p := openListedShow(t, func(c *gateway.Config) {
		c.BrandName, c.BrandColor, c.BrandLogo = hostileText, "#ff6a00", filepath.Join(gatewaytest.Root(t), "docs", "images", "admin.png")
	})
	p.WaitText(".brand", hostileText)
	p.audit("brand-start")
	p.Visit("/admin?view=nodes#token=owner-key")
	p.WaitText(".node .state", "Up")
	p.Until(fmt.Sprintf(`document.title === %q`, "Nodes · "+hostileText))
	p.audit("brand-nodes")
}

func TestE2EAccessibleSharedRecording(t *testing.T) {
	n := gatewaytest.Start(t, fixture.WithKeys(t), fixture.WithRecording, func(c *gateway.Config) { c.FFmpeg = "off" })
	token := "#token=" + fixture.Mint(t, fixture.ClaimsWith("ann", "*", auth.Publish, auth.Subscribe, auth.Record, auth.Call))
	p := openAdmin(t, n.URL()+"/meet/team?name=Ann&auto=1&"+harness.TinyCamera+token)
	p.Until(`sluice.call?.camera?.state === 'connected'`)
	bob := "#token=" + fixture.Mint(t, fixture.ClaimsWith("bob", "team", auth.Publish, auth.Subscribe))
	openAdmin(t, n.URL()+"/meet/team?name=Bob&auto=1&"+harness.NoMedia+bob)
	p.Until(`document.title.startsWith('(2)')`)
	p.Choose("#record")
	p.Click("#record-share")
	p.audit("record")
	p.Click("#record-start")
	p.WaitText("#recorded", "shared")
	p.audit("recording-shared")
	p.Choose("#record")
	p.WaitText("#toasts", "The recording is ready.")
	p.audit("recording-ready")
	p.Click("#leave")
	p.WaitText("#room-recordings", "Meeting in team")
	p.audit("recordings-over")
	p.Click("#rejoin")
	p.audit("recordings-lobby")
	p.Visit("/call" + token)
	p.WaitText("#recordings", "Meeting in team")
	p.audit("shared-recordings")
	p.Click("#recordings button")
	p.Until(`q('#watch-video').videoWidth > 0`)
	p.audit("watch")

	p.Visit("/recordings/team#token=" + fixture.Mint(t, fixture.ClaimsWith("ann", "team", auth.Publish)))
	p.WaitText("#shared-list", "Meeting in team")
	p.audit("recordings-participant")
	p.Click("#change-token")
	p.SubmitToken(strings.TrimPrefix(token, "#token="))
	p.Click("#share")
	p.Fill(".invites [name=label]", hostileText)
	link := p.CreateInvite("recording")
	p.WaitText(".invite-list", hostileText)
	p.audit("recording-share")
	p.Visit(link)
	p.Until(`q('#watch-video').videoWidth > 0`)
	p.audit("recording-link")
	p.Visit(link + "X")
	p.WaitText("#link-ended", "does not work")
	p.audit("recording-link-ended")
}
