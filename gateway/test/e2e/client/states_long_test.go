//go:build e2e && long && linux

package client_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

const button = element + `.shadowRoot.querySelector('button')`

// lowPowerMode imitates iOS: an element refuses to play, even muted, until play is called during a click.
const lowPowerMode = `((play) => {
	HTMLMediaElement.prototype.play = function () {
		this.autoplay = false;
		this.allowed ||= window.clicking;
		return this.allowed ? play.call(this) : Promise.reject(new DOMException('', 'NotAllowedError'));
	};
	window.tap = (button) => { window.clicking = true; button.click(); window.clicking = false; };
})(HTMLMediaElement.prototype.play)`

// review checks what a page shows with axe-core, and saves screenshots of it.
func review(t *testing.T, p harness.Page, name string) {
	t.Helper()
	axe, err := os.ReadFile(filepath.Join(gatewaytest.Root(t), "web/node_modules/axe-core/axe.min.js"))
	if err != nil {
		t.Fatal(err)
	}
	p.Eval("(() => {"+string(axe)+"\n})()", nil)
	var faults []string
	p.Run(`(await axe.run({ preload: false })).violations.map((v) => v.id + ': ' + v.nodes[0].html)`, &faults)
	if len(faults) > 0 {
		t.Errorf("%s: got the violations %q, want none", name, faults)
	}
	p.SaveScreenshot(name)
}

func TestE2ERefusedAutoplayLeavesAButton(t *testing.T) {
	s := harness.StartHLSShow(t, `"hls":true,"public":true`, gatewaytest.BinaryOptions{}, gatewaytest.BrowserOptions{})
	s.Publish("main", gatewaytest.FFmpegOptions{})
	for _, mode := range []string{"webrtc", "hls"} {
		p := open(s.Browser, serveExamples(t, nil, s.URL))
		p.Run(lowPowerMode, nil)
		for _, attributes := range []string{"", "muted nocontrols"} {
			p.Run(fmt.Sprintf(`document.body.innerHTML = '<sluice-player room="show" mode=%q %s></sluice-player>'`, mode, attributes), nil)
			p.Until(player + `?.state === 'paused' && ` + button + `.checkVisibility() && ` + button + `.textContent === 'Play'`)
			p.Run(`tap(`+button+`)`, nil)
			awaitPlaying(p, mode)
			check(t, p, fmt.Sprintf(`%s.video.muted === %t && %s.hidden`, element, attributes != "", button))
		}
		p.Visit(s.URL + "/play/show?autoplay=0&mode=" + mode)
		p.Run(lowPowerMode, nil)
		p.Click("#resume") // starts the player, but is no tap
		p.Until(`sluice.session.attempts > 0 && q('#resume').checkVisibility() && !q('#sound').checkVisibility()`)
		review(t, p, "play-autoplay-refused")
		p.Run(`tap(q('#resume'))`, nil)
		p.Until(`sluice.session.state === 'playing' && !q('#video').paused && !q('#video').muted`)
		harness.CheckNoPageErrors(t, p.Page)
		p.Close()
	}
}

func TestE2EPauseInTheBackgroundEndsOnReturn(t *testing.T) {
	node := startHLSNode(t)
	publish(t, nil, node)
	p := open(gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}), serveExamples(t, nil, node))
	p.Run(`void (window.setHidden = (value) => {
		Object.defineProperty(document, 'hidden', { value, configurable: true });
		document.dispatchEvent(new Event('visibilitychange'));
	})`, nil)
	const pauseFromOutside = `HTMLMediaElement.prototype.pause.call(` + element + `.video)`
	for _, mode := range []string{"webrtc", "hls"} {
		p.Run(fmt.Sprintf(`%s.setAttribute('mode', %q)`, element, mode), nil)
		awaitPlaying(p, mode)
		p.Run(`(window.pauses = 0, `+element+`.video.pause = () => pauses++, setHidden(true), `+pauseFromOutside+`)`, nil)
		p.Until(player + `.state === 'paused'`)
		check(t, p, `pauses === 0`)
		p.Run(`setHidden(false)`, nil)
		awaitPlaying(p, mode)

		p.Run(pauseFromOutside, nil) // in a visible page, it is the viewer's wish
		p.Until(player + `.state === 'paused'`)
		check(t, p, `(setHidden(true), setHidden(false), `+player+`.state === 'paused')`)
	}
}

func TestE2EOffAir(t *testing.T) {
	const title = "Friday Night <b>Show</b>"
	for _, wait := range []bool{true, false} {
		t.Run(fmt.Sprint("wait=", wait), func(t *testing.T) {
			s := harness.StartHLSShow(t, fmt.Sprintf(`"public":true,"title":%q,"wait":%t`, title, wait), gatewaytest.BinaryOptions{}, gatewaytest.BrowserOptions{})
			site := open(s.Browser, serveExamples(t, nil, s.URL))
			site.Run(element+`.setAttribute('room', 'show')`, nil)
			p := s.Watch("/play/show?autoplay=0", gatewaytest.PageOptions{})
			p.Resize(390, 844)
			p.Run(`void (q('#video').play = function () {
				return this.muted ? HTMLMediaElement.prototype.play.call(this) : Promise.reject(new DOMException('', 'NotAllowedError'));
			})`, nil)
			p.Click("#resume")
			awaitOffline := func() {
				p.WaitText("#notice", title+" is offline.")
				p.WaitText("#state", "Offline")
				check(t, p, `!q('#sound').checkVisibility() && getComputedStyle(q('#stage')).backgroundColor === 'rgb(0, 0, 0)'`)
				check(t, p, `q('#room').scrollWidth === q('#room').clientWidth`)
				site.Until(fmt.Sprintf(`%s.state === 'waiting' && %s.shadowRoot.textContent.includes(%q)`, player, element, title+" is offline."))
			}
			awaitOffline()
			for range 2 {
				publisher := s.Publish("main", gatewaytest.FFmpegOptions{})
				p.WaitText("#state", "Live")
				p.WaitText("#sound", "Tap for sound")
				awaitPlaying(site, "webrtc")
				p.SaveScreenshot("play-on-air")
				_ = publisher.Stop() // ffmpeg reports the signal
				awaitOffline()
			}
			review(t, p, "play-off-air")
			site.SaveScreenshot("element-off-air")
		})
	}
}
