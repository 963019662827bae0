//go:build e2e && long && linux

package pages_test

import (
	"fmt"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

// ownerItems returns the expression for the items of a list, as owner-key sees them.
func ownerItems(path string) string {
	return fmt.Sprintf(`(await (await fetch(%q, {headers: {Authorization: 'Bearer owner-key'}})).json()).items`, path)
}

// storeVideo creates private, live rooms, and waits until each has DVR video.
func (p adminPage) storeVideo(url string, rooms ...string) {
	for _, room := range rooms {
		p.call("POST", "/v1/rooms", fmt.Sprintf(`{"name":%q,"title":%q,"hls":true,"dvr":{"keep":604800,"viewers":true}}`, room, hostileText))
		harness.KeyedShow{URL: url}.Publish(p.t, room, "owner-key", 160)
	}
	for _, room := range rooms {
		p.Until(ownerItems("/v1/rooms/"+room+"/dvr") + `.length > 0`)
	}
}

// respond replaces the response to the page's requests for a path.
func (p adminPage) respond(path string, status int, body string) {
	p.Run(fmt.Sprintf(`((next) => {
		window.fetch = async (url, options) => new URL(url, location).pathname === %q ? new Response(%q, {status: %d}) : next(url, options);
	})(fetch)`, path, body, status), nil)
}

// decline waits for texts in the confirmation, and cancels it.
func (p adminPage) decline(texts ...string) {
	for _, text := range texts {
		p.WaitText("#sure[open]", text)
	}
	p.Click("#sure [value=no]")
	p.Until(`!q('button[aria-disabled=true]')`)
}

func TestE2EAdminShowsAndErasesDVR(t *testing.T) {
	url := startAdminNode(t, fixture.WithDVR).URL()
	p := openAdmin(t, url)
	p.storeVideo(url, "team")
	p.call("POST", "/v1/rooms/team/end", "")

	p.Visit("/admin?room=team#token=team-key") // it may not read the timeline
	p.WaitText(".room-dvr", "KiB")
	p.Until(`q('.erase-dvr').disabled && q('.open-timeline').ariaDisabled`)
	p.choose("team", ".delete-room")
	p.decline("KiB of DVR video")

	p.Visit("/admin?tab=overview&room=team#token=owner-key")
	p.WaitText(".room-dvr", "Viewers with a token")
	p.Until(`q('.open-timeline').pathname === '/play/team'`)
	p.Run(`q('.room-dvr').scrollIntoView({block: 'center'})`, nil)
	p.audit("room-dvr")
	p.choose("team", ".delete-room")
	p.WaitText("#sure[open]", "seconds of DVR video")
	p.audit("delete-room")
	p.decline("Recordings stay")
	p.Click(".erase-dvr")
	p.WaitText("#erase-detail", "DVR stays on")
	p.Click("#erase-confirm")
	p.WaitText(".room-dvr", "Nothing is stored")
	p.checkClean()
}

// The timeline and the disk are made up, because a test cannot store days of video.
func TestE2EAdminSaysHowMuchItErases(t *testing.T) {
	const timeline = "/v1/rooms/yard/dvr"
	p := openAdmin(t, startAdminNode(t, fixture.WithDVR).URL()+"/admin#token=owner-key")
	p.call("POST", "/v1/rooms", `{"name":"yard","hls":true,"dvr":{"keep":2592000}}`)
	p.respond(timeline, 200, fmt.Sprintf(`{"now":"2030-01-04T00:00:00Z","items":[
		{"from":"2030-01-01T00:00:00Z","to":"2030-01-02T00:00:00Z","bytes":%d},
		{"from":"2030-01-03T00:00:00Z","to":"2030-01-04T00:00:00Z","bytes":%[1]d}]}`, int64(24<<30)))
	p.respond("/v1/storage", 200, fmt.Sprintf(`{"nodes":[{"dvr_bytes":%d,"dvr_limit_bytes":%d}]}`, int64(72<<30), int64(144<<30)))
	p.edit("yard")
	p.WaitText("#room-dvr-fit.why", "this needs 720 GiB, and about 5 days fit")
	p.audit("settings-fit")
	p.set("#room-dvr", "7200")
	p.Click("#room-save")
	p.WaitText("#sure[open]", "46 hours of DVR video (46 GiB)")
	p.audit("shorten-dvr")
	p.decline("the last 2 hours stays")

	p.Click("#room-hls")
	p.Click("#room-save")
	p.decline("Turn DVR off", "2 days of DVR video (48 GiB)")
	p.respond(timeline, 200, `{"now":"2030-01-04T00:00:00Z","items":[],"unreachable":["n2"]}`)
	p.Click("#room-save")
	p.decline("The amount could not be loaded", "No response from n2")
	p.checkRoom("yard", `{"hls":true,"dvr":{"keep":2592000,"viewers":false}}`)

	p.respond(timeline, 503, `{}`)
	p.Click("#room-save")
	p.confirm("The amount could not be loaded")
	p.WaitText("#notice", "Saved yard")
	p.checkRoom("yard", `{"hls":false,"dvr":null}`)
}

func TestE2EAdminShowsStorage(t *testing.T) {
	video, recordings := t.TempDir(), t.TempDir()
	withDisk := func(c *gateway.Config) { c.DVRDir, c.RecordDir = video, recordings }
	lost := startAdminNode(t, fixture.WithDVR, withDisk)
	p := openAdmin(t, lost.URL())
	p.storeVideo(lost.URL(), "team", "yard")
	if err := lost.Stop(); err != nil {
		t.Fatal(err)
	}
	fixture.SeedRecording(t, recordings, "n1", 1)
	p.Visit(startAdminNode(t, fixture.WithDVR, withDisk).URL() + "/admin?view=storage#token=team-key")
	p.WaitText("[data-stored=team]", "of orphaned video")
	p.Until(`q('#stored-rooms').children.length === 1 && q('#disk-section').hidden && q('.erase-orphans').disabled`)

	p.call("POST", "/v1/rooms", `{"name":"team"}`)
	p.Visit("/admin?view=recordings#token=owner-key")
	p.WaitText("#all-recordings", "demo (deleted or ended)")
	p.audit("recordings-of-deleted-room")
	p.Click("[data-view=storage]")
	p.WaitText("[data-stored=demo]", "1 recording")
	p.WaitText("#disks", "KiB")
	p.audit("storage")
	p.Click("[data-stored=yard] .erase-orphans")
	p.confirm("KiB of orphaned video")
	p.Until(`!q('[data-stored=yard]')`)
	p.Click("[data-stored=team] .adopt")
	p.confirm("Adopt the orphans of team?")
	p.WaitText("[data-stored=team]", "of DVR video")
	p.Click("[data-stored=team] .to-room")
	p.WaitText(".room-dvr", "Only tokens with the “record” grant")
	p.checkClean()
}

func TestE2EWallOpensTheTimeline(t *testing.T) {
	url := startAdminNode(t, fixture.WithDVR).URL()
	p := openAdmin(t, url)
	p.storeVideo(url, "yard")
	invite := p.call("POST", "/v1/rooms/yard/invites", `{"grants":["subscribe"]}`)["secret"]
	for i, fragment := range []string{"token=watch-key", fmt.Sprint("invite.yard=", invite)} {
		p.Visit("/wall?rooms=yard#" + fragment)
		p.Click(".tile button")
		p.WaitText("#timeline", "Open timeline")
		p.Until(`!q('#timeline').href.includes('token')`)
		if i == 0 {
			p.audit("wall-timeline")
		}
		p.NavigateBy(`q('#timeline').click()`)
		p.Until(`q('#open-clip')?.checkVisibility()`)
	}
}

func TestE2EAdminPreviewWithoutWebRTC(t *testing.T) {
	url := startAdminNode(t, fixture.WithDVR).URL()
	harness.KeyedShow{URL: url}.Publish(t, "show", "owner-key", 160)
	p := openAdmin(t, url+"/admin#token=owner-key")
	p.Run(`delete window.RTCPeerConnection`, nil)
	p.Click(".open-room")
	p.WaitText(".overview .picture", "This browser has no WebRTC.")
	p.call("PATCH", "/v1/rooms/show", `{"hls":true}`)
	p.Until(`q('.overview sluice-player')?.shadowRoot?.querySelector('video').videoWidth > 0`)
	p.checkClean()
}
