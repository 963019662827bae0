//go:build e2e && long && linux

package calls_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

// phonePage is a device with /call open.
type phonePage struct{ harness.Page }

func signingKeyFlags(t *testing.T) []string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(path, []byte(fixture.SigningSecret), 0o600); err != nil {
		t.Fatal(err)
	}
	return []string{"--auth-key-file", path}
}

// openPhone opens /call with a token that has the grant call, and any others.
func openPhone(t *testing.T, b *gatewaytest.Browser, url, identity, media string, grants ...auth.Grant) phonePage {
	t.Helper()
	claims := fixture.ClaimsWith(identity, "*", append(grants, auth.Call)...)
	claims.Name = "<b>" + identity + "</b>"
	p := phonePage{harness.Page{Page: b.Open(url+"/call?"+media+"#token="+fixture.Mint(t, claims), gatewaytest.PageOptions{Private: true, Light: true})}}
	p.Resize(480, 480) // pages are drawn in software
	p.WaitText("#state", "Online")
	return p
}

// press clicks a button and returns the time, in Unix milliseconds.
func (p phonePage) press(selector string) (at float64) {
	p.Until(fmt.Sprintf(`q(%q).checkVisibility()`, selector))
	p.Run(fmt.Sprintf(`((now) => (q(%q).click(), now))(Date.now())`, selector), &at)
	return at
}

func (p phonePage) dial(to string) float64 {
	p.Fill("#dial-to", to)
	return p.press("#dial-call")
}

// stopwatch returns a function that waits until the expression is true, and returns when
// it became so, in Unix milliseconds.
func (p phonePage) stopwatch(expression string) func() float64 {
	p.Run(fmt.Sprintf(`void (window.stoppedAt = 0, (function poll() { if (%s) window.stoppedAt = Date.now(); else setTimeout(poll, 10); })())`, expression), nil)
	return func() (at float64) {
		p.Until(`window.stoppedAt > 0`)
		p.Run(`window.stoppedAt`, &at)
		return at
	}
}

// seesOthers is true once n videos of other participants have a decoded frame.
func seesOthers(n int) string {
	return fmt.Sprintf(`[...document.querySelectorAll('#tiles video')].filter((v) => v.videoWidth > 0 && v.readyState >= 2 && !v.srcObject?.getVideoTracks()[0]?.label.includes('fake')).length === %d`, n)
}

// ringTimes holds how long the steps of calls took.
type ringTimes struct {
	rings   []time.Duration // from dialing until the callee's page rings
	videos  []time.Duration // from accepting until both see video
	offline time.Duration   // from closing a page until the other one shows that
}

// ringAcrossNodes holds calls between two browsers on different nodes.
func ringAcrossNodes(t *testing.T, calls int, media string) (took ringTimes) {
	t.Helper()
	c := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{Flags: signingKeyFlags(t)})
	ann := openPhone(t, gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}), c.Nodes[1].URL, "ann", media)
	bob := openPhone(t, gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}), c.Nodes[2].URL, "bob", media)
	for range calls {
		rang := bob.stopwatch(`q('#ring-in').open`)
		dialed := ann.dial("bob")
		took.rings = append(took.rings, harness.Milliseconds(rang()-dialed))
		ann.Until(`q('#preview').videoWidth > 0`) // no person answers faster than the caller's camera starts
		annSees, bobSees := ann.stopwatch(seesOthers(1)), bob.stopwatch(seesOthers(1))
		accepted := bob.press("#ring-accept")
		took.videos = append(took.videos, harness.Milliseconds(max(annSees(), bobSees())-accepted))
		ann.Click("#leave")
		bob.WaitText("#dial-note", "The call has ended.")
	}

	ann.WaitText("#contacts", "Online")
	closed := time.Now()
	bob.Close()
	ann.WaitText("#contacts", "Offline")
	took.offline = time.Since(closed)
	return took
}

// The second call finds the pages as the first has left them.
func TestE2ERingAcrossNodes(t *testing.T) { ringAcrossNodes(t, 2, harness.TinyCamera) }

// TestE2EDialer goes through the outcomes of a call on the page.
func TestE2EDialer(t *testing.T) {
	url := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: append(signingKeyFlags(t), "--turn", "off", "--adapt", "off")}).URL
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	stranger := harness.Page{Page: b.Open(url+"/call/", gatewaytest.PageOptions{Private: true})}
	stranger.WaitText("#sign-in", "Sign in")
	stranger.Fill("#dial-token", fixture.Mint(t, fixture.ClaimsWith("eve", "*", auth.Subscribe)))
	stranger.Click("#sign-in button")
	stranger.WaitText("#dial-note", "call")
	stranger.SaveScreenshot("call-sign-in")
	stranger.Close()

	open := func(identity string) phonePage {
		return openPhone(t, b, url, identity, harness.SilentCamera)
	}
	ann := open("ann")
	ann.dial("bob")
	ann.WaitText("#dial-note", "Nobody that you called is online.")
	bob, laptop := open("bob"), open("bob")

	ann.dial("bob")
	bob.WaitText("#ring-in", "<b>ann</b> (ann) is calling")
	bob.SaveScreenshot("call-incoming")
	ann.SaveScreenshot("call-outgoing")
	laptop.Click("#ring-decline")
	ann.WaitText("#dial-note", "The call was declined.")
	bob.Until(`!q('#ring-in').open`)
	ann.Until(`!q('#preview').srcObject?.active`)

	ann.WaitText("#contacts", "Online")
	ann.Click("#contacts button")
	bob.Until(`q('#ring-in').open`)
	ann.Click("#ring-cancel")
	bob.WaitText("#contacts", "Missed call")
	bob.SaveScreenshot("call-idle")

	cy := open("cy")
	ann.dial("bob, cy")
	laptop.WaitText("#ring-in", "Also called: cy.")
	bob.Click("#ring-accept")
	laptop.WaitText("#dial-elsewhere", "You are in a call with ann, cy.")
	laptop.Close()
	ann.Until(seesOthers(1))
	cy.Click("#ring-accept")
	for _, p := range []phonePage{ann, bob, cy} {
		p.Until(seesOthers(2))
	}
	ann.SaveScreenshot("call-group")

	bob.NavigateBy(`location.reload()`)
	bob.Click("#dial-return")
	bob.Until(seesOthers(2))

	// Answering a second call leaves the first, which goes on for the others.
	// One browser cannot serve a fourth camera.
	dan := openPhone(t, gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}), url, "dan", harness.SilentCamera)
	dan.dial("ann")
	ann.WaitText("#ring-in", "Answering ends your current call.")
	ann.Click("#ring-accept")
	for _, p := range []phonePage{dan, ann, bob, cy} {
		p.Until(seesOthers(1))
	}
	cy.Click("#leave")
	bob.WaitText("#dial-note", "The call has ended.")
	for _, p := range []phonePage{dan, ann, bob, cy} {
		harness.CheckNoPageErrors(t, p.Page.Page)
	}
}
