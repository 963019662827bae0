//go:build e2e && long && linux

package calls_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

func startRecordingNode(t *testing.T, more ...string) string {
	t.Helper()
	harness.RaiseComposers(t)
	flags := append(signingKeyFlags(t), "--turn", "off", "--adapt", "off", "--record-min-free", "0")
	return gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: append(flags, more...)}).URL
}

// recordShared starts a shared recording, and returns its ID once it has three seconds of the host's video.
func recordShared(t *testing.T, host, other harness.Page) (id string) {
	t.Helper()
	host.Choose("#record")
	host.Click("#record-share")
	host.SaveScreenshot("record-dialog")
	host.Click("#record-start")
	for _, p := range []harness.Page{host, other} {
		p.WaitText("#recorded", "Recording, shared")
	}
	other.CheckPhoneWidth(t)
	other.SaveScreenshot("record-shared")
	return awaitRecordedVideo(host)
}

// recordWithGuests is recordShared for a meeting in which nobody else has signed in.
func recordWithGuests(host harness.Page) (id string) {
	host.Choose("#record")
	host.Until(`q('#record-dialog').open && !q('#record-share').checkVisibility()`)
	host.Click("#record-start")
	host.WaitText("#recorded", "Recording")
	host.Until(`!q('#recorded').hidden`)
	return awaitRecordedVideo(host)
}

func awaitRecordedVideo(host harness.Page) (id string) {
	const framesSent = `[...(await sluice.call.camera.pc.getStats()).values()].reduce((n, s) => n + (s.framesSent ?? 0), 0)`
	host.Until(fmt.Sprintf(`%s > %v + 15`, framesSent, host.Number(framesSent)))
	host.Run(`sluice.call.room.recordings[0].recording`, &id)
	return id
}

// watchComposed presses a button that opens a recording, and waits until its composed video plays.
func watchComposed(p harness.Page, button string) {
	p.Click(button)
	waitComposed(p)
}

func waitComposed(p harness.Page) {
	p.WaitText("#watch-title", "Recording from")
	p.Until(`q('#watch-file').selectedOptions[0].text === 'Everyone' && q('#watch-video').src.includes('/composite')`)
	p.Until(`q('#watch-video').currentTime > 1 && q('#watch-video').getVideoPlaybackQuality().totalVideoFrames > 3`)
}

func TestE2ESharedRecordingOfACall(t *testing.T) {
	url := startRecordingNode(t)
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	ann := openPhone(t, b, url, "ann", harness.TinyCamera, auth.Record)
	bob := openPhone(t, gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}), url, "bob", harness.TinyCamera)
	cy := openPhone(t, b, url, "cy", harness.TinyCamera)
	ann.dial("bob")
	bob.Click("#ring-accept")
	ann.Until(seesOthers(1))
	bob.Until(seesOthers(1))
	id := recordShared(t, ann.Page, bob.Page)

	// Bob is offline before the recording ends.
	bob.Visit("/")
	ann.Click("#leave")
	ann.WaitText("#contacts", "Offline")
	const notice = "#toasts [data-topic=shared]"
	ann.WaitText(notice, "is ready.")
	ann.SaveScreenshot("call-recordings")
	watchComposed(ann.Page, notice+" .primary")
	ann.SaveScreenshot("call-watch")

	bob.Visit("/call")
	bob.WaitText(notice, "is ready.")
	watchComposed(bob.Page, "#recordings button")
	bob.CheckPhoneWidth(t)
	bob.NavigateBy(`location.reload()`)
	bob.WaitText("#recordings", "Call, 0:")
	bob.Until(`!q('` + notice + `')`)

	var listed []string
	bob.Run(fmt.Sprintf(`(async ({Phone}) => (await new Phone({token: %q}).listRecordings()).map((r) => r.recording))(await import('/client/v1/sluice.js'))`,
		fixture.Mint(t, fixture.ClaimsWith("bob", "*", auth.Call))), &listed)
	if len(listed) != 1 || listed[0] != id {
		t.Errorf("listRecordings: got %q, want only %q", listed, id)
	}

	cy.Until(`q('#shared').hidden && !q('` + notice + `')`)
	stranger := fixture.Mint(t, fixture.ClaimsWith("cy", "*", auth.Call))
	harness.RequestWithToken(t, "GET", url+"/v1/me/recordings/"+id, stranger, "", http.StatusNotFound)
	harness.CheckNoPageErrors(t, ann.Page.Page, bob.Page.Page, cy.Page.Page)
}

func TestE2ESharedRecordingOfAMeeting(t *testing.T) {
	c := hostedCall{harness.KeyedShow{URL: startRecordingNode(t), Browser: gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})}}
	host := c.enter("Ann", fixture.Mint(t, fixture.ClaimsWith("ann", "team", auth.Publish, auth.Subscribe, auth.Record)), harness.TinyCamera)
	bob := c.enter("Bob", fixture.Mint(t, fixture.ClaimsWith("bob", "team", auth.Publish, auth.Subscribe)), harness.NoMedia)
	viewer := c.enter("Cy", fixture.Mint(t, fixture.ClaimsWith("cy", "team", auth.Subscribe)), harness.NoMedia)
	host.Until(`sluice.call.camera?.state === 'connected'`)
	recordShared(t, host, bob)
	bob.NavigateBy(`location.reload()`)
	bob.WaitText("#recorded", "Recording, shared")
	host.Choose("#record")
	bob.WaitText("#toasts", "The video of the meeting is ready.")
	watchComposed(bob, "#toasts [data-topic=recording] .primary")
	viewer.Until(`q('#recorded').hidden && !q('#toasts [data-topic=recording]')`) // someone who may only watch did not take part
	harness.CheckNoPageErrors(t, host.Page, bob.Page)
}

// enterAsHost starts a node and a meeting whose host may invite and record.
func enterAsHost(t *testing.T, flags ...string) (hostedCall, harness.Page) {
	t.Helper()
	c := hostedCall{harness.KeyedShow{URL: startRecordingNode(t, flags...), Browser: gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})}}
	host := c.enter("<i>Ann</i>", fixture.Mint(t, fixture.ClaimsWith("ann", "team", auth.All)), harness.TinyCamera)
	host.Until(`sluice.call.camera?.state === 'connected'`)
	return c, host
}

func TestE2EGuestPlaysRecordingUntilRevoked(t *testing.T) {
	c, host := enterAsHost(t)
	host.Click("#invite")
	invite := strings.Replace(host.CreateInvite("meet"), "#", "?name=Guest&auto=1&"+harness.NoMedia+"#", 1)
	host.Click(".invites .end button")
	guest := harness.Page{Page: c.Browser.Open(invite, gatewaytest.PageOptions{Private: true, Light: true})}
	guest.Until(isInCall)
	recordWithGuests(host)
	host.Choose("#record")
	host.WaitText("#toasts", "Post link to chat")
	host.CheckPhoneWidth(t)
	host.SaveScreenshot("recording-post")
	host.Click("#toasts .primary")

	// The message follows the recording's events, of which the guest was not told.
	guest.WaitText("#toasts", "<i>Ann</i> shared a recording.")
	guest.Until(`!q('#toasts [data-topic=recording]') && q('#messages a').href === q('#toasts a').href`)
	guest.Click("#leave")
	guest.SaveScreenshot("recording-posted")
	guest.NavigateBy(`(sessionStorage.clear(), Object.assign(q('#toasts a'), {target: ''}).click())`)
	waitComposed(guest)
	guest.SaveScreenshot("recording-link")
	var file string
	guest.Run(`q('#watch-download').href`, &file)
	harness.RequestWithToken(t, "GET", file, "", "", http.StatusOK)

	host.Click("#toasts button.secondary")
	host.Click(`[aria-label="Revoke: Posted to the chat"]`)
	host.WaitText(".invite-list", "No active links")
	if got := harness.RequestWithToken(t, "GET", file, "", "", http.StatusUnauthorized); !strings.Contains(string(got), "its link was revoked") {
		t.Errorf("got %s, want a problem that names the revocation", got)
	}
	guest.WaitText("#link-ended", "This link does not work.")
	guest.Until(`!q('#watch-video').src`)
	guest.NavigateBy(`location.reload()`)
	guest.WaitText("#link-ended", "This link does not work.")
	guest.SaveScreenshot("recording-link-ended")
	harness.CheckNoPageErrors(t, host.Page, guest.Page)
}

func TestE2ESharedRecordingAfterLeaving(t *testing.T) {
	c, host := enterAsHost(t)
	token := fixture.Mint(t, fixture.ClaimsWith("bob", "team", auth.Publish, auth.Subscribe))
	bob := c.enter("Bob", token, harness.NoMedia)
	recordShared(t, host, bob)
	bob.Click("#leave")
	bob.Until(`!q('#announce').textContent.includes('being recorded')`)
	host.Choose("#record")
	bob.WaitText("#over #room-recordings", "Meeting in team")
	bob.SaveScreenshot("recordings-after-leaving")
	watchComposed(bob, "#room-recordings button")

	bob.Visit("/meet/team?" + harness.NoMedia)
	bob.WaitText("#lobby #room-recordings", "Meeting in team")
	bob.SaveScreenshot("recordings-in-lobby")

	bob.Visit("/recordings/team") // the tab still has the meeting's token
	watchComposed(bob, "#shared-list button")
	bob.SaveScreenshot("recordings-shared")
	harness.CheckNoPageErrors(t, host.Page, bob.Page)
}

func TestE2EGuestWaitsForTheComposedVideo(t *testing.T) {
	hold, ffmpeg := filepath.Join(t.TempDir(), "hold"), filepath.Join(t.TempDir(), "ffmpeg")
	script := fmt.Sprintf("#!/bin/sh\nwhile [ -e %q ]; do sleep 0.1; done\nexec %q \"$@\"\n", hold, gatewaytest.Tool(t, "ffmpeg"))
	if err := os.WriteFile(ffmpeg, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	c, host := enterAsHost(t, "--ffmpeg", ffmpeg)
	id := recordWithGuests(host)
	fixture.WriteFile(t, hold, "")
	host.Choose("#record")
	host.WaitText("#toasts", "Preparing the recording: ")
	var link struct{ URL string }
	created := harness.RequestWithToken(t, "POST", c.URL+"/v1/recordings/"+id+"/links", fixture.Mint(t, fixture.ClaimsWith("ann", "team", auth.All)), "{}", http.StatusCreated)
	if err := json.Unmarshal(created, &link); err != nil {
		t.Fatal(err)
	}
	guest := harness.Page{Page: c.Browser.Open(link.URL, gatewaytest.PageOptions{Private: true, Light: true})}
	guest.WaitText("#watch-composing", "A video of everyone is being prepared")
	guest.Until(`q('#watch-composing').checkVisibility() && q('#watch-video').src.includes('/files/')`)
	guest.SaveScreenshot("recording-composing")
	if err := os.Remove(hold); err != nil {
		t.Fatal(err)
	}
	waitComposed(guest)
	guest.Until(`q('#watch-composing').hidden`)
}
