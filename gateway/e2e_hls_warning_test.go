//go:build e2e && linux

package gateway_test

import (
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

// The publish page sends what HLS can carry. If its user selects VP8, the publisher and the operator are told.
func TestE2EPublishPageSuitsHLS(t *testing.T) {
	s := startHLSShow(t, `"hls":true`, gatewaytest.BinaryOptions{}, gatewaytest.BrowserOptions{})
	p := s.watch("/publish/show?auto=1&"+tinyCamera+"#token=publish-key", gatewaytest.PageOptions{})
	p.Resize(1100, 700)
	p.until(`(await sluice.stats())?.video?.codec`)
	var codec string
	if p.eval(`(await sluice.stats()).video.codec`, &codec); codec != "H264" {
		t.Errorf("got %s with the automatic codec, want H264", codec)
	}

	p.click("#stop")
	p.eval(`q('#codec').value = 'VP8'`, nil)
	p.click("#start")
	p.waitText("#trouble", "HLS cannot carry VP8")
	p.screenshot("publish-vp8-hls")
	admin := s.watch("/admin#token=owner-key", gatewaytest.PageOptions{})
	admin.Resize(1280, 600)
	admin.waitText(".warnings", "HLS cannot carry VP8")
	admin.screenshot("admin-vp8-hls")
	viewer := s.watch("/play/show?mode=hls#token=watch-key", gatewaytest.PageOptions{})
	viewer.waitText("#notice", "publisher")
	viewer.screenshot("play-vp8-hls")

	s.call("PATCH", "/v1/rooms/show", `{"hls":false}`)
	p.until(`q('#trouble').hidden && sluice.session.state === 'connected'`)
	checkNoPageErrors(t, p.Page, admin.Page, viewer.Page)
}

// The page offers both kinds of media, but HLS lists only what it sends.
func TestE2EPublishPageWithOneTrack(t *testing.T) {
	s := startHLSShow(t, `"hls":true`, gatewaytest.BinaryOptions{}, gatewaytest.BrowserOptions{})
	for _, c := range []struct{ room, query, has, lacks string }{
		{"silent", "audio=0", "avc1", "mp4a"},
		{"radio", "video=none", "mp4a", "avc1"},
	} {
		s.call("POST", "/v1/rooms", `{"name":"`+c.room+`","hls":true}`)
		p := s.watch("/publish/"+c.room+"?auto=1&"+c.query+"&"+tinyCamera+"#token=owner-key", gatewaytest.PageOptions{})
		gatewaytest.Eventually(t, "the room is live", func() bool { return strings.Contains(s.call("GET", "/v1/rooms/"+c.room, ""), `"live":true`) })
		index := func() string { return s.call("GET", "/hls/"+c.room+"/index.m3u8", "") }
		if got := index(); !strings.Contains(got, c.has) || strings.Contains(got, c.lacks) {
			t.Errorf("%s: got %s, want %s alone", c.query, got, c.has)
		}
		if c.lacks == "avc1" {
			p.click(`#source input[value=camera] + span`)
			gatewaytest.Eventually(t, "HLS has the camera", func() bool { return strings.Contains(index(), "avc1") })
		}
		p.click("#stop")
	}
}

func TestE2EMeetWarnsTheProgramOfVP8(t *testing.T) {
	s := startHLSShow(t, `"hls":true`, gatewaytest.BinaryOptions{}, gatewaytest.BrowserOptions{})
	p := s.watch("/meet/show?name=Ann&auto=1&"+tinyCamera+"#token=owner-key", gatewaytest.PageOptions{})
	p.waitText("#toasts", "HLS cannot carry VP8")
	if room := s.call("PATCH", "/v1/rooms/show", `{"transcode":"auto"}`); strings.Contains(room, "HLS cannot carry") {
		t.Errorf("got %s, want no warning with ffmpeg", room)
	}
	p.until(`!q('[data-topic=program]')`)
	checkNoPageErrors(t, p.Page)
}

func TestE2EAdminEndsOrDeletesARoom(t *testing.T) {
	s := startHLSShow(t, `"max_viewers":7`, gatewaytest.BinaryOptions{}, gatewaytest.BrowserOptions{})
	guest := uiPage{s.browser.Open(s.url+"/meet/show?name=Ann&auto=1&"+tinyCamera+"#token=owner-key", gatewaytest.PageOptions{})}
	guest.waitText("#state", "In the call")
	p := s.watch("/admin#token=owner-key", gatewaytest.PageOptions{})
	p.Resize(360, 640)
	p.click(".end-room")
	p.screenshot("admin-end")
	p.click("#sure-yes")
	guest.waitText("#over-title", "The room was ended.")
	if room := s.call("GET", "/v1/rooms/show", ""); !strings.Contains(room, `"max_viewers":7`) {
		t.Errorf("after End: got %s, want the room with its settings", room)
	}

	p.screenshot("admin-ended")
	p.click(".delete-room")
	p.screenshot("admin-delete")
	p.click("#sure-yes")
	p.until(`!q('[data-room=show]')`)
	if rooms := s.call("GET", "/v1/rooms", ""); strings.Contains(rooms, "show") {
		t.Errorf("after Delete: got %s, want no room", rooms)
	}
	checkNoPageErrors(t, p.Page)
}
