//go:build e2e && long && linux

package pages_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/camera"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

const allTiles = `[...document.querySelectorAll('.tile')]`

// wallPage operates /wall.
type wallPage struct {
	adminPage
	device camera.Device
}

// openWall returns /wall without rooms, on a new node. The tab has not signed in.
func openWall(t *testing.T) wallPage {
	t.Helper()
	const pattern = "-v error -f lavfi -i testsrc2=s=160x90 -frames:v 1 -c:v libx264 -profile:v baseline -f h264 -"
	picture := []byte(recordingtest.FFmpeg(t, strings.Fields(pattern)...))
	tone := bytes.Repeat([]byte{0x20, 0x20, 0x20, 0x20, 0xa0, 0xa0, 0xa0, 0xa0}, 40)
	device := camera.Device{
		Video: camera.Track{RTPMap: "H264/90000", Interval: time.Second / 5, Frame: func(int) []byte { return picture }},
		Audio: camera.Track{RTPMap: "PCMU/8000", Interval: time.Second / 25, Frame: func(int) []byte { return tone }},
	}
	return wallPage{openAdmin(t, startAdminNode(t, fixture.WithDialLoopback).URL()+"/wall"), device}
}

// addRoom creates a private room with on-demand cameras.
func (p wallPage) addRoom(room, title string, cameras ...string) {
	p.call("POST", "/v1/rooms", fmt.Sprintf(`{"name":%q,"title":%q}`, room, title))
	for _, name := range cameras {
		p.call("PUT", "/v1/rooms/"+room+"/sources/"+name, fmt.Sprintf(`{"url":%q,"on_demand":true}`, p.device.Start(p.t)))
	}
}

func wallTile(name string) string { return fmt.Sprintf(`[data-camera=%q]`, name) }

// waitPlaying waits until each tile is labelled live and shows new frames.
func (p wallPage) waitPlaying(tiles ...string) {
	frames := func(name string) string {
		return fmt.Sprintf(`q(%q).getVideoPlaybackQuality().totalVideoFrames`, wallTile(name)+" video")
	}
	for _, name := range tiles {
		p.WaitText(wallTile(name)+" .pill", "Live")
		p.Until(fmt.Sprintf(`![0, %v].includes(%s)`, p.Number(frames(name)), frames(name)))
	}
}

// waitOnly waits until these rooms play, and neither the node nor the page has any other viewer's session.
func (p wallPage) waitOnly(rooms ...string) {
	p.waitPlaying(rooms...)
	p.Until(fmt.Sprintf(`(await (await fetch('/v1/rooms', {headers: {Authorization: 'Bearer owner-key'}})).json())
		.items.flatMap((room) => Array(room.viewers).fill(room.name)).join() === %q`, strings.Join(rooms, ",")))
	p.Until(fmt.Sprintf(`__probe.connections.filter((pc) => pc.signalingState !== 'closed').length === %d`, len(rooms)))
	p.t.Logf("%d sessions: %v", len(rooms), rooms)
}

// waitInView requires that exactly these rooms are on the screen, and waits until only they play.
func (p wallPage) waitInView(rooms ...string) {
	p.Until(fmt.Sprintf(`%s.filter((tile) => tile.getBoundingClientRect().bottom > 0 && tile.getBoundingClientRect().top < innerHeight)
		.map((tile) => tile.dataset.camera).join() === %q`, allTiles, strings.Join(rooms, ",")))
	p.waitOnly(rooms...)
}

func TestE2EWallPlaysOnlyTilesInView(t *testing.T) {
	p := openWall(t)
	rooms := make([]string, 16)
	for i := range rooms {
		rooms[i] = fmt.Sprintf("cam%02d", i+1)
		p.addRoom(rooms[i], fmt.Sprint("Camera ", i+1), "main")
	}
	p.Resize(390, 844)
	p.Visit("/wall?rooms=" + strings.Join(rooms, ",") + "#token=watch-key")
	p.waitInView(rooms[:4]...)
	for _, room := range rooms[4:] {
		if got := p.call("GET", "/v1/rooms/"+room+"/sources/main", "")["state"]; got != "idle" {
			t.Errorf("%s: got the state %v out of view, want idle", room, got)
		}
	}
	p.Screenshot("wall-16-phone")
	p.Run(`scrollTo(0, document.body.scrollHeight)`, nil)
	p.waitInView(rooms[11:]...)

	p.Run(`q('[data-camera=cam15] button').focus()`, nil)
	p.Type(kb.Enter)
	p.waitInView("cam15")
	p.Type(kb.Tab + kb.Tab + kb.Enter)
	p.WaitText("#sound", "Turn sound off")
	p.Until(`!q('[data-camera=cam15] video').muted && ` + harness.Inbound("audio", "totalAudioEnergy") + ` > 0.001`)
	p.Type(kb.Escape)
	p.waitInView(rooms[11:]...)
	p.Until(allTiles + `.every((tile) => tile.querySelector('video').muted) && q('[data-camera=cam15] :focus') !== null`)

	p.Run(`Object.defineProperty(document, 'hidden', {value: true, configurable: true}), document.dispatchEvent(new Event('visibilitychange'))`, nil)
	p.waitOnly()
	p.Resize(1280, 800)
	p.Run(`delete document.hidden, document.dispatchEvent(new Event('visibilitychange'))`, nil)
	p.waitInView(rooms...)
	p.Until(`performance.getEntriesByType('navigation')[0].nextHopProtocol === 'http/1.1'`)
	p.Screenshot("wall-16")
	p.checkClean()
}

func TestE2EWallFollowsAccess(t *testing.T) {
	p := openWall(t)
	p.addRoom("street", hostileText, "main")
	p.call("PATCH", "/v1/rooms/street", `{"public":true}`)
	p.addRoom("shop", "Shop", "door", "till")
	p.addRoom("vault", "Vault", "main")
	p.call("PATCH", "/v1/rooms/vault", `{"password":"open sesame"}`)
	p.addRoom("stage", "Stage")
	invite := p.call("POST", "/v1/rooms/shop/invites", `{"name":"Wall","grants":["subscribe"]}`)
	p.Resize(1280, 800)
	p.Visit(fmt.Sprint("/wall?rooms=street,vault,stage,shop/door,shop/till,shop/gone,", hostileText,
		"#token=wrong-key&token.stage=watch-key&invite.shop=", invite["secret"]))
	p.waitPlaying("street", "shop/door", "shop/till")
	for name, text := range map[string]string{
		"street": hostileText, "shop/till": "Shop · till", "shop/gone": "Offline", "stage": "Offline", "vault": "no access", hostileText: "not valid",
	} {
		p.WaitText(wallTile(name), text)
	}
	p.Until(`location.hash === ''`)
	p.Run(`window.stream = q('[data-camera=street] video').srcObject`, nil)
	p.call("DELETE", fmt.Sprint("/v1/rooms/shop/invites/", invite["id"]), "")
	p.WaitText(wallTile("shop/door"), "no access")
	p.waitPlaying("street")
	p.Until(`stream === q('[data-camera=street] video').srcObject`)
	p.audit("wall-access")
	if got := p.Number(`performance.getEntriesByType('resource').filter(({name}) => name.includes('/vault')).length`); got != 2 {
		t.Errorf("got %v requests for the refused room, want one with the token and one without", got)
	}

	p.Click(wallTile("vault") + " button")
	p.SubmitToken("open sesame")
	p.waitPlaying("vault")
	p.audit("wall-enlarged")
	p.Click("#back")
	p.Fill("#token", "watch-key")
	p.NavigateBy(`q('#token-form button').click()`)
	p.waitPlaying("street", "vault", "shop/door")
	p.checkClean()
}

func TestE2EWallFindsCameras(t *testing.T) {
	p := openWall(t)
	p.WaitText("#sign-in", "Sign in")
	p.addRoom("shop", "Shop", "door", "till")
	p.addRoom("other", hostileText)
	p.Visit("/recordings/#token=owner-key")
	p.Until(`location.pathname === '/admin' && q('#sign-out').checkVisibility()`)
	p.Visit("/wall/")
	p.set("#names", "later")
	p.Click("#choices [value=shop]")
	p.audit("wall-chooser")
	p.NavigateBy(`q('#chooser button').click()`)
	p.waitPlaying("shop/door", "shop/till")
	p.WaitText(wallTile("later"), "no such room")
	p.addRoom("later", "Later", "main")
	p.waitPlaying("later")

	// Other viewers find only the cameras that are live.
	for _, name := range []string{"door", "till"} {
		p.call("PATCH", "/v1/rooms/shop/sources/"+name, `{"on_demand":false}`)
	}
	p.call("PATCH", "/v1/rooms/shop", `{"public":true}`)
	p.Run(`sessionStorage.clear()`, nil)
	p.Visit("/wall?rooms=shop,shop,shop/door#token=watch-key")
	p.waitPlaying("shop/door", "shop/till")
	p.Until(allTiles + `.length === 2`)

	// An anonymous viewer gets the program feed, and needs the names of other cameras.
	p.Run(`sessionStorage.clear()`, nil)
	p.Visit("/wall?rooms=shop,shop/till")
	p.waitPlaying("shop", "shop/till")
	p.checkClean()

	p.NavigateBy(`location.search = 'rooms=' + Array.from({length: 65}, (_, i) => 'room' + i)`)
	p.WaitText("#too-many", "at most 64")
	p.Until(allTiles + `.length === 64`)
}
