//go:build e2e && long && linux

package pages_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/camera"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// newUser has run "sluice init", and now works with the mouse and the keyboard.
type newUser struct {
	adminPage
	browser  *gatewaytest.Browser
	node     *gatewaytest.Binary
	dir, key string
	clicks   int
}

// startNewUser chooses a task on the start page of a new node, and signs in.
func startNewUser(t *testing.T, task string) *newUser {
	t.Helper()
	u := &newUser{dir: t.TempDir()}
	setup := exec.CommandContext(t.Context(), gatewaytest.Build(t), "init")
	setup.Dir = u.dir
	if out, err := setup.CombinedOutput(); err != nil {
		t.Fatalf("sluice init: %v: %s", err, out)
	}
	flags := []string{"--config", "sluice.yaml", "--rtmp", "127.0.0.1:0", "--record-min-free", "1MiB"}
	u.node = gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Dir: u.dir, Flags: flags})
	u.browser = gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	u.adminPage = adminPage{harness.KeyedShow{Browser: u.browser}.Open(u.node.URL), t}
	u.Resize(480, 844)
	u.key = strings.TrimSpace(u.read("admin.txt"))
	u.clickLink("#new-" + task)
	u.enter("#token", u.key)
	u.click("#stay")
	u.click("#token-form button")
	return u
}

func (u *newUser) read(file string) string {
	content, err := os.ReadFile(filepath.Join(u.dir, file))
	if err != nil {
		u.t.Fatal(err)
	}
	return string(content)
}

func (u *newUser) click(selector string) {
	u.clicks++
	u.Click(selector)
}

// clickLink clicks a link to another page.
func (u *newUser) clickLink(selector string) {
	u.clicks++
	u.WaitText(selector, "")
	u.NavigateBy(fmt.Sprintf(`q(%q).click()`, selector))
}

// enter types over the text of a field. It takes a click, unless the field has the focus.
func (u *newUser) enter(selector, text string) {
	u.WaitText(selector, "")
	var focused bool
	u.Run(fmt.Sprintf(`document.activeElement === q(%q)`, selector), &focused)
	if !focused {
		u.click(selector)
	}
	u.Run(`document.activeElement.select()`, nil)
	u.Type(text)
}

// allowDialing copies the line of a refusal into sluice.yaml, and waits until the node has read it.
func (u *newUser) allowDialing() {
	u.WaitText("dialog[open] .form-problem code", "dial-allow: 127.0.0.1")
	line := u.text(`q('dialog[open] .form-problem code').textContent`)
	harness.WriteFileIn(u.t, u.dir, "sluice.yaml", []byte(u.read("sluice.yaml")+line+"\n"))
	testwait.Eventually(u.t, "the node reloads its configuration", func() bool {
		return strings.Contains(strings.Join(u.node.Output(), "\n"), "configuration reloaded")
	})
}

func (u *newUser) checkClicks(limit int) {
	u.t.Logf("%d clicks", u.clicks)
	if u.clicks > limit {
		u.t.Errorf("got %d clicks, want at most %d", u.clicks, limit)
	}
}

// text evaluates an expression whose value is a string.
func (p adminPage) text(expression string) (value string) {
	p.Run(expression, &value)
	return value
}

// waitPicture waits until the preview in an element plays.
func (p adminPage) waitPicture(selector string) {
	p.Until(fmt.Sprintf(`q(%[1]q)?.checkVisibility() && q(%[1]q).video?.getVideoPlaybackQuality().totalVideoFrames > 2`, selector+" sluice-player"))
}

func TestE2ERestreamAndRecordByMouse(t *testing.T) {
	const destination = "[data-items=destinations] "
	second := fixture.AsNode(startAdminNode(t, withEncoderPorts))
	var mirror struct {
		Live bool
		URLs struct{ RTMP string }
	}
	second.CreateRoom(t, "owner-key", `{"name":"mirror"}`)
	waitMirror := func(live bool) {
		testwait.Eventually(t, fmt.Sprint("the second node has live=", live), func() bool {
			err := json.Unmarshal(harness.RequestWithToken(t, "GET", second.URL()+"/v1/rooms/mirror", "owner-key", "", 200), &mirror)
			return err == nil && mirror.Live == live
		})
	}
	waitMirror(false)

	u := startNewUser(t, "broadcast")
	u.enter("#task-title", "Friday Night Show")
	u.click("#task-create")
	u.WaitText("#ready-publish", "Use this browser")
	studio := harness.KeyedShow{Browser: u.browser}.Open(u.text(`q('#ready-publish').href`) + "?" + harness.TinyCamera)
	studio.Click("#start")
	u.clicks += 2
	u.WaitText("#ready-state", "Live")
	u.click("#ready-done")
	u.waitPicture(".overview")

	u.click(destination + ".add")
	u.click("[name=platform][value=other]")
	u.enter("#restream-url", mirror.URLs.RTMP)
	u.enter("#restream-key", "owner-key")
	u.click("#restream-save")
	u.allowDialing() // a public server would not need this
	u.click("#restream-save")
	u.WaitText(destination+".state", "Sending")
	waitMirror(true)
	u.click(destination + ".toggle")
	u.WaitText(destination+".state", "Off")
	waitMirror(false)
	u.click(destination + ".toggle")
	u.WaitText(destination+".state", "Sending")
	waitMirror(true)

	u.click(".record")
	u.Until(`q('.recording-list .item')?.item.recording.duration_ms > 2000`)
	u.audit("broadcast")
	u.click(".record")
	u.WaitText(".recording-list a", "Play")
	u.clickLink(".recording-list a")
	u.Until(`q('#video').currentTime > 0 && q('#video').videoWidth > 0`)
	u.checkClicks(18)

	studio.Click("#stop")
	u.WaitText("#room", "Friday Night Show")
	u.Until(`!q('#start-layout').checkVisibility() && !q('#layout').checkVisibility()`)
	u.audit("recording")
	u.Visit("/admin?view=recordings")
	u.WaitText("#all-recordings", "Friday Night Show")
	u.audit("all-recordings")
}

func TestE2ECamerasByMouse(t *testing.T) {
	const password = "p@ss:w/rd"
	const pipeline = "videotestsrc is-live=true ! video/x-raw,format=I420,width=160,height=90,framerate=10/1 ! " +
		"x264enc tune=zerolatency speed-preset=ultrafast key-int-max=10 ! rtph264pay name=pay0"
	address := fmt.Sprint("127.0.0.1:", camera.StartGStreamer(t, 0, pipeline, pipeline, pipeline, pipeline).Port)
	u := startNewUser(t, "camera")
	checkBroadcast := watchBroadcast(t, u.node.URL, u.key)
	connect := func(title string, channel int, password string) {
		u.enter("#camera-title", title)
		u.enter("#camera-url", fmt.Sprintf("rtsp://%s/%d", address, channel))
		u.Type(keyTab + "admin" + keyTab + password)
		u.click("#camera-connect")
	}
	connect("Front door", 0, "p#ssword")
	u.allowDialing()
	u.SaveScreenshot("camera-not-allowed")
	u.click("#camera-connect")
	u.WaitText("#camera-problem", "The camera refused the user or password.")
	u.enter("#camera-password", password)
	u.click("#camera-connect")
	u.waitPicture("#camera-dialog")
	checkBroadcast()
	u.audit("camera-connected")
	for i, title := range []string{"Garage", "Garden", "Shop"} {
		u.click("#camera-another")
		connect(title, i+1, password)
		u.WaitText("#camera-heading", title+" is connected")
		u.waitPicture("#camera-dialog")
	}
	u.click("#camera-done")
	u.waitPicture(".overview")
	u.audit("camera")
	u.click(".open-wall")
	u.click("#wall-share")
	u.click("#wall-copy")
	u.checkClicks(20)
	u.audit("wall-dialog")

	link := u.text(`q('#wall-link').value`)
	if !strings.HasPrefix(link, u.node.URL+"/wall?rooms=front-door,garage,garden,shop#") || strings.Count(link, "invite.") != 4 || strings.Contains(link, u.key) {
		t.Fatalf("got the link %s, want four rooms with their invites, and no admin key", link)
	}
	u.Visit("/admin")
	u.WaitText("[data-room=shop] .facts", "Camera")
	u.SaveScreenshot("cameras")
	guest := harness.Page{Page: u.browser.Open(link, gatewaytest.PageOptions{Private: true})}
	guest.Until(`[...document.querySelectorAll('.tile video')].filter((video) => video.getVideoPlaybackQuality().totalVideoFrames > 2).length === 4`)
	guest.Until(fmt.Sprintf(`location.href === %q`, link)) // a bookmark works
}

// watchBroadcast starts a broadcast with a viewer. The function that it returns requires every
// frame up to that moment, and ends the broadcast.
func watchBroadcast(t *testing.T, base, key string) (check func()) {
	t.Helper()
	codec, way := gatewaytest.Codecs()[0], gatewaytest.Way{Token: key}
	harness.RequestWithToken(t, "POST", base+"/v1/rooms", key, `{"name":"show","wait":true,"public":true}`, 201)
	publisher := gatewaytest.PublishBy(t, base, "show", 30, way, codec)
	viewer := gatewaytest.ViewBy(t, base, "show", way, codec)
	next := func() (frame gatewaytest.Sample) {
		select {
		case frame = <-viewer.Frames:
		case <-time.After(testwait.HangGuard):
			t.Fatal("the broadcast has stopped")
		}
		return frame
	}
	last := next()
	for first := last.Number; last.Number < first+60; { // a joining viewer may skip to a keyframe
		last = next()
	}
	return func() {
		for now := time.Now(); last.At.Before(now); {
			frame := next()
			if frame.Number != last.Number+1 {
				t.Fatalf("got frame %d after %d, want none lost", frame.Number, last.Number)
			}
			last = frame
		}
		viewer.Close(t)
		publisher.Close(t)
	}
}
