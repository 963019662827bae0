//go:build e2e && long && linux

package pages_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// inputTile selects a publication's tile in /admin.
func inputTile(name string) string { return fmt.Sprintf(`[data-publication=%q] `, name) }

// TestE2EAdminSwitchesInputs operates the input manager while a WebRTC and an HLS viewer
// watch. Each publication has another width.
func TestE2EAdminSwitchesInputs(t *testing.T) {
	s := harness.StartHLSShow(t, `"hls":true,"public":true`, gatewaytest.BinaryOptions{Flags: []string{"--region", "north"}}, gatewaytest.BrowserOptions{})
	camera := s.Publish("camera", gatewaytest.FFmpegOptions{Size: "240x136", FPS: 10, GOP: 10, Bitrate: "100k"})
	s.Publish("main", gatewaytest.FFmpegOptions{})
	viewers := []harness.Page{s.Watch("/embed/show?mode=webrtc", gatewaytest.PageOptions{}), s.Watch("/embed/show?mode=hls", gatewaytest.PageOptions{})}
	p := adminPage{s.Open(s.URL + "/admin?room=show&tab=details#token=owner-key"), t}
	p.Resize(800, 700)
	onAir := func(name string, width int) {
		p.Until(fmt.Sprintf(`q(%q)?.ariaPressed === 'true' && document.querySelectorAll('.program[aria-pressed=true]').length === 1`, inputTile(name)+".program"))
		start := time.Now()
		for _, viewer := range viewers {
			viewer.Until(fmt.Sprintf(`q('#video').videoWidth === %d && sluice.session.state === 'playing'`, width))
			t.Logf("%s shows %s %v after /admin does", viewer.URL, name, time.Since(start).Round(10*time.Millisecond))
		}
	}
	onAir("main", 160)
	for _, name := range []string{"camera", "main"} {
		picture := fmt.Sprintf(`q(%q)`, inputTile(name)+"canvas")
		p.Until(picture + `?.checkVisibility() && (window.before = ` + picture + `.toDataURL())`)
		p.Until(picture + `.checkVisibility() && ` + picture + `.toDataURL() !== before`)
	}

	p.Click(inputTile("camera") + ".program")
	onAir("camera", 240)
	p.Type("2")
	onAir("main", 160)
	p.Type("1")
	onAir("camera", 240)

	p.set(".choose-audio", "main")
	p.WaitText(inputTile("main")+".on-air", "Sound on air")
	p.WaitText(inputTile("camera")+".on-air", "Picture on air")
	p.set(".choose-backup", "main")
	p.WaitText(inputTile("main")+".is-backup", "Backup")
	p.checkRoom("show", `{"program_audio":"main","backup":"main"}`)
	p.Run(`q('.publications').scrollIntoView()`, nil)
	p.inspect("inputs")
	_ = camera.Stop() // ffmpeg reports the signal
	p.WaitText(".failover", "The backup main is on air")
	onAir("main", 160)

	p.Click("[data-view=nodes]")
	p.WaitText(".node .about", "Region north")
	harness.CheckNoPageErrors(t, p.Page.Page, viewers[0].Page, viewers[1].Page)
}

func TestE2EAdminSetsUpMix(t *testing.T) {
	s := harness.StartHLSShow(t, `"public":true,"mix":{"height":180}`, gatewaytest.BinaryOptions{Flags: []string{"--transcode-slots", "4"}}, gatewaytest.BrowserOptions{})
	p := adminPage{s.Open(s.URL + "/admin?room=show&tab=details#token=owner-key"), t}
	for i, name := range []string{"camera", "main"} {
		s.Publish(name, gatewaytest.FFmpegOptions{})
		p.WaitText(inputTile(name)+".in-mix", fmt.Sprintf("In mix (%d)", i+1))
	}
	p.set(".choose-mix", "pip")
	p.Until(`q('.choose-mix').dataset.drawn === 'pip'`)
	p.Click(inputTile("camera") + ".in-mix")
	p.WaitText(inputTile("camera")+".in-mix", "Add to mix")
	p.Click(inputTile("camera") + ".in-mix")
	p.WaitText(inputTile("camera")+".in-mix", "In mix (2)")
	p.checkRoom("show", `{"mix":{"name":"mix","layout":"pip","sources":["main","camera"],"height":180}}`)

	viewer := s.Watch("/embed/show", gatewaytest.PageOptions{})
	p.Click(inputTile("mix") + ".program")
	viewer.Until(harness.IsPlaying + ` && q('#video').videoWidth === 320`)
	p.WaitText(".mix-state", "The mix “mix” is running")
	p.Resize(1280, 800)
	p.Until(fmt.Sprintf(`q(%q).checkVisibility()`, inputTile("mix")+"canvas"))
	p.inspect("mix")
	p.set(".choose-mix", "")
	p.Until(fmt.Sprintf(`!q(%q) && q('.mix-state').hidden`, inputTile("mix")))
	p.checkClean()
}

// Without ffmpeg the tiles say why there are no thumbnails and no rungs, and still switch.
func TestE2EAdminInputsWithoutFFmpeg(t *testing.T) {
	s := harness.StartHLSShow(t, `"transcode":"auto","mix":{}`, gatewaytest.BinaryOptions{Flags: []string{"--ffmpeg", "off"}}, gatewaytest.BrowserOptions{})
	s.Publish("main", gatewaytest.FFmpegOptions{Size: "426x240", FPS: 10, GOP: 10}) // large enough for a rung
	p := adminPage{s.Open(s.URL + "/admin?room=show&tab=details#token=owner-key"), t}
	p.Resize(800, 700)
	p.WaitText(inputTile("main")+".format", "H264 426×240")
	p.WaitText(inputTile("main")+".no-picture", "ffmpeg")
	s.Open(s.URL + "/embed/show#token=watch-key").Until(harness.IsPlaying)
	p.WaitText(inputTile("main")+".transcoding", "Transcoding is unavailable")
	p.WaitText(".mix-state", "is unavailable")
	p.Run(`q('.publications').scrollIntoView()`, nil)
	p.inspect("no-ffmpeg")

	// A hidden page starts no refresh, which begins with the room, and loads no thumbnail.
	p.Run(`((send) => {
		Object.defineProperty(document, 'hidden', {value: true, configurable: true});
		window.sent = 0;
		window.fetch = (url, init) => {
			if (/v1\/rooms(\?|$|\/show$)|thumbnail/.test(url)) sent++;
			return send(url, init);
		};
	})(window.fetch)`, nil)
	p.Run(`new Promise((resolve) => { setTimeout(resolve, 2000); })`, nil) // two intervals of the page's timer
	var sent int
	p.Run(`sent`, &sent)
	if sent != 0 {
		t.Errorf("got %d requests from a hidden page, want none", sent)
	}
	p.Run(`delete document.hidden, document.dispatchEvent(new Event('visibilitychange'))`, nil)
	p.Until(`sent > 0`)
}
