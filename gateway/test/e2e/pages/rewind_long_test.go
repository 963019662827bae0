//go:build e2e && long && linux

package pages_test

import (
	"testing"

	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/camera"
)

func TestE2EAdminOffersRewind(t *testing.T) {
	p := openAdmin(t, startAdminNode(t, withEncoderPorts, fixture.WithRecording, fixture.WithDialLoopback).URL()+"/admin?new=broadcast#token=owner-key")
	p.set("#task-name", "show")
	p.Until(`q('#task-dvr-viewers').disabled`)
	p.set("#task-dvr", "7200")
	p.WaitText("#task-dvr-fit", "this needs 2.2 GiB, and ")
	p.audit("broadcast-rewind")
	p.Click("#task-create")
	p.Until(`['whip', 'whep'].every((path) => q('[data-copy=' + path + '] input')?.value === location.origin + '/' + path + '/show')`)
	p.Click("#ready-done")
	p.Until(`['whip', 'whep'].every((path) => q('.endpoints .' + path)?.value === location.origin + '/' + path + '/show')`)
	p.checkRoom("show", `{"dvr":{"keep":7200,"viewers":true}}`)

	p.Visit("/admin?new=camera")
	p.set("#camera-name", "yard")
	p.set("#camera-url", camera.Start(t, listenOnLoopback(t), camera.Config{}).URL)
	p.set("#camera-dvr", "604800")
	p.WaitText("#camera-dvr-fit", "this needs 183 GiB, and ")
	p.audit("camera-rewind")
	p.Click("#camera-connect")
	p.Click("#camera-done")
	p.checkRoom("yard", `{"dvr":{"keep":604800,"viewers":false}}`)

	p.call("POST", "/v1/rooms", `{"name":"plain"}`)
	p.call("PATCH", "/v1/rooms/show", `{"dvr":{"keep":5400,"viewers":true}}`)
	p.Visit("/admin")
	p.edit("plain")
	p.Until(`q('#room-cancel').textContent === 'Cancel'`)
	p.set("#room-dvr", "86400")
	p.set("#room-reconnect", "300")
	p.set("#room-captions", "en")
	p.save()
	p.checkRoom("plain", `{"hls":true,"dvr":{"keep":86400,"viewers":false},"reconnect_window":300,"captions":"en"}`)

	p.edit("show")
	p.Until(`q('#room-dvr').selectedOptions[0].text === 'Keep 90 minutes' && q('#room-cancel').textContent === 'Cancel'`)
	p.set("#room-dvr", "")
	p.WaitText("#room-dvr-erases", "erases")
	p.Run(`q('#room-dvr').scrollIntoView({block: 'center'})`, nil)
	p.audit("settings-rewind")
	p.Click("#room-save")
	p.confirm("The room has no DVR video")
	p.WaitText("#notice", "Saved show")
	p.checkRoom("show", `{"dvr":null}`)
}

func TestE2EMeetShowsThatThePastIsStored(t *testing.T) {
	url := startAdminNode(t, fixture.WithRecording).URL()
	p := openAdmin(t, url)
	p.call("POST", "/v1/rooms", `{"name":"team","hls":true,"dvr":{"keep":600}}`)
	harness.KeyedShow{URL: url}.Publish(t, "team", "owner-key", 160) // HLS cannot carry the page's own VP8
	p.Visit("/meet/team?name=Ann&auto=1&video=none&audio=0#token=owner-key")
	p.WaitText("#recorded", "Recording")
	p.Until(`(await (await fetch('/v1/rooms/team/dvr', {headers: {Authorization: 'Bearer owner-key'}})).json()).items.length > 0`)
	p.call("PATCH", "/v1/rooms/team", `{"dvr":null}`)
	p.Until(`q('#recorded').hidden`)
	p.call("PATCH", "/v1/rooms/team", `{"dvr":{"keep":600}}`)
	p.WaitText("#recorded", "Recording")
	p.checkClean()
}

func TestE2EClipPanelClosesWithoutAccess(t *testing.T) {
	p := openListedShow(t)
	p.call("PATCH", "/v1/rooms/show", `{"dvr":{"keep":600,"viewers":true}}`)
	p.Visit("/play/show")
	p.Click("#open-clip")
	p.call("PATCH", "/v1/rooms/show", `{"public":false,"listed":false}`)
	p.Until(`!q('#token-form').hidden && !q('#clip-close').checkVisibility()`)
}

func TestE2EAccessibleRewind(t *testing.T) {
	p := openListedShow(t)
	p.call("PATCH", "/v1/rooms/show", `{"dvr":{"keep":600,"viewers":true}}`)
	p.Visit("/play/show")
	p.Click("#open-clip")
	p.audit("play-clip")
	p.Run(`Object.assign(q('#clip-to'), {value: 'noon'}).dispatchEvent(new Event('change'))`, nil)
	p.audit("play-clip-invalid")
	p.Click("#clip-set-to")
	p.Click("#clip-preview")
	p.Click("#clip-close")
	p.WaitText("#state", "Replay")
	p.Click("#pause")
	p.audit("play-behind")
	p.Click("#open-date")
	p.audit("play-date")
	p.Click("#date-cancel")
	p.call("POST", "/v1/rooms/show/end", "")
	p.Click("#go-live")
	p.WaitText("#replay", "Watch replay")
	p.audit("play-replay")
	p.Run(`void (delete window.MediaSource, q('#video').canPlayType = () => '')`, nil)
	p.Click("#replay")
	p.WaitText("#notice-title", "Rewinding is not available.")
	p.audit("play-no-rewind")
}
