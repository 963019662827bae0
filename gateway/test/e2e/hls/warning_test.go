//go:build e2e && linux

package hls_test

import (
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// The publish page sends what HLS can carry. If its user selects VP8, the publisher and the operator are told.
func TestE2EPublishPageSuitsHLS(t *testing.T) {
	s := harness.StartHLSShow(t, `"hls":true`, gatewaytest.BinaryOptions{}, gatewaytest.BrowserOptions{})
	p := s.Watch("/publish/show?auto=1&"+harness.TinyCamera+"#token=publish-key", gatewaytest.PageOptions{})
	p.Resize(1100, 700)
	p.Until(`(await sluice.stats())?.video?.codec`)
	var codec string
	p.Run(`(await sluice.stats()).video.codec`, &codec)
	if codec != "H264" {
		t.Errorf("got %s with the automatic codec, want H264", codec)
	}

	p.Click("#stop")
	p.Run(`q('#codec').value = 'VP8'`, nil)
	p.Click("#start")
	p.WaitText("#trouble", "HLS cannot carry VP8")
	p.SaveScreenshot("publish-vp8-hls")
	admin := s.Watch("/admin#token=owner-key", gatewaytest.PageOptions{})
	admin.Resize(1280, 600)
	admin.WaitText(".warnings", "HLS cannot carry VP8")
	admin.SaveScreenshot("admin-vp8-hls")
	viewer := s.Watch("/play/show?mode=hls#token=watch-key", gatewaytest.PageOptions{})
	viewer.WaitText("#notice", "publisher")
	viewer.SaveScreenshot("play-vp8-hls")

	s.Call("PATCH", "/v1/rooms/show", `{"hls":false}`)
	p.Until(`q('#trouble').hidden && sluice.session.state === 'connected'`)
	harness.CheckNoPageErrors(t, p.Page, admin.Page, viewer.Page)
}

// The page offers both kinds of media, but HLS lists only what it sends.
func TestE2EPublishPageWithOneTrack(t *testing.T) {
	s := harness.StartHLSShow(t, `"hls":true`, gatewaytest.BinaryOptions{}, gatewaytest.BrowserOptions{})
	for _, c := range []struct{ room, query, has, lacks string }{
		{"silent", "audio=0", "avc1", "mp4a"},
		{"radio", "video=none", "mp4a", "avc1"},
	} {
		s.Call("POST", "/v1/rooms", `{"name":"`+c.room+`","hls":true}`)
		p := s.Watch("/publish/"+c.room+"?auto=1&"+c.query+"&"+harness.TinyCamera+"#token=owner-key", gatewaytest.PageOptions{})
		gatewaytest.Eventually(t, "the room is live", func() bool { return strings.Contains(s.Call("GET", "/v1/rooms/"+c.room, ""), `"live":true`) })
		index := func() string { return s.Call("GET", "/hls/"+c.room+"/index.m3u8", "") }
		if got := index(); !strings.Contains(got, c.has) || strings.Contains(got, c.lacks) {
			t.Errorf("%s: got %s, want %s alone", c.query, got, c.has)
		}
		if c.lacks == "avc1" {
			p.Click(`#source input[value=camera] + span`)
			gatewaytest.Eventually(t, "HLS has the camera", func() bool { return strings.Contains(index(), "avc1") })
		}
		p.Click("#stop")
	}
}

func TestE2EMeetWarnsTheProgramOfVP8(t *testing.T) {
	s := harness.StartHLSShow(t, `"hls":true`, gatewaytest.BinaryOptions{}, gatewaytest.BrowserOptions{})
	p := s.Watch("/meet/show?name=Ann&auto=1&"+harness.TinyCamera+"#token=owner-key", gatewaytest.PageOptions{})
	p.WaitText("#toasts", "HLS cannot carry VP8")
	if room := s.Call("PATCH", "/v1/rooms/show", `{"transcode":"auto"}`); strings.Contains(room, "HLS cannot carry") {
		t.Errorf("got %s, want no warning with ffmpeg", room)
	}
	p.Until(`!q('[data-topic=program]')`)
	harness.CheckNoPageErrors(t, p.Page)
}
