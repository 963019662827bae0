//go:build e2e && long && linux

package client_test

import (
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// holdLongTimers collects the callbacks of timers above 30 s in held, for the test to call.
const holdLongTimers = `((native) => {
	window.held = [];
	window.setTimeout = (callback, ms, ...args) => (ms > 30000 && ms < 60000 ? -held.push(callback) : native(callback, ms, ...args));
})(setTimeout)`

// watchPicture records the player's states, and counts the animation frames in which no visible video has a picture.
const watchPicture = `((tag) => {
	Object.assign(window, { states: [], blank: 0 });
	tag.addEventListener('statechange', () => states.push(tag.player.state + ' ' + tag.player.protocol));
	(function look() {
		if (![...tag.shadowRoot.querySelectorAll('video')].some((v) => v.videoWidth > 0 && v.checkVisibility({ opacityProperty: true }))) blank++;
		requestAnimationFrame(look);
	})();
})(` + element + `)`

// awaitReturn waits until the element plays by WebRTC, and checks that it has had a picture since watchPicture.
func awaitReturn(t *testing.T, p harness.Page) {
	t.Helper()
	awaitPlaying(p, "webrtc")
	p.Until(element + `.shadowRoot.querySelectorAll('video').length === 1`)
	p.WaitDecoding()
	check(t, p, `blank === 0 && !`+element+`.video.muted && !`+element+`.video.paused`)
	check(t, p, `states.find((state) => state.endsWith('webrtc')) === 'playing webrtc'`)
	harness.CheckNoPageErrors(t, p.Page)
}

func TestE2EReturnsToWebRTCWhenThereIsAPlace(t *testing.T) {
	node := startHLSNode(t)
	publish(t, nil, node)
	b, site := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}), serveExamples(t, nil, node)
	first := open(b, node+"/embed/demo?mode=webrtc")
	first.Until(harness.IsPlaying)
	p := open(b, site+"/blank.html")
	p.Run(holdLongTimers, nil)
	p.Run(fmt.Sprintf(`void (document.body.innerHTML = '<sluice-player room="demo" style="width: 320px"></sluice-player>', await import('%s/client/v1/player.js'))`, node), nil)
	awaitPlaying(p, "hls")
	tryNow := func() {
		p.Until(`held.length > 0`)
		p.Run(`held.splice(0).forEach((callback) => callback())`, nil)
	}
	awaitViewers := func(n int) {
		p.Until(fmt.Sprintf(`(await (await fetch('%s/v1/rooms/demo')).json()).viewers === %d`, node, n))
	}
	const attempts = player + `.diagnostics.facts.attempts`
	before := p.Number(attempts)
	tryNow()
	p.Until(player + `.diagnostics.facts.history.some(({ state }) => state === 'staying on hls')`)
	check(t, p, fmt.Sprintf(`%s.protocol === 'hls' && %s === %v`, player, attempts, before))

	// Pausing also ends the session that is being tried.
	first.Click("#pause")
	awaitViewers(0)
	tryNow()
	p.Run(`await new Promise(function look(done) {
		if (__probe.connections.at(-1).connectionState === 'connected') done(`+player+`.pause());
		else setTimeout(look, 50, done);
	})`, nil)
	awaitViewers(0)
	p.Run(player+`.play()`, nil)
	awaitPlaying(p, "hls")

	p.Run(watchPicture, nil)
	tryNow()
	awaitReturn(t, p)
	p.Run(element+`.remove()`, nil)
	awaitViewers(0)
}

func TestE2EReturnsToWebRTCWhenBFramesAreRepaired(t *testing.T) {
	ffmpeg := gatewaytest.Tool(t, "ffmpeg")
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{"--adapt", "off", "--ffmpeg", ffmpeg, "--repair-b-frames=false", "--transcode-slots", "4"}}).URL
	harness.Request(t, http.StatusCreated, "POST", node+"/v1/rooms", `{"name":"demo","hls":true,"transcode":"off"}`)
	p := open(gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}), node)
	p.WaitText("#obs-url", "rtmp://")
	var rtmp string
	p.Run(`/rtmp:..[\d.:]+/.exec(q('#obs-url').textContent)[0]`, &rtmp)
	args := "-nostdin -v error -re -f lavfi -i testsrc2=160x90:r=10 -f lavfi -i sine -c:v libx264 -preset veryfast -g 10 -bf 2 -b_strategy 0 -c:a aac -f flv " + rtmp + "/demo/key"
	gatewaytest.StartProcess(t, "ffmpeg", exec.Command(ffmpeg, strings.Fields(args)...), nil)
	p.Visit(serveExamples(t, nil, node))
	awaitPlaying(p, "hls")
	p.Run(watchPicture, nil)
	harness.Request(t, http.StatusOK, "PATCH", node+"/v1/rooms/demo", `{"transcode":"auto"}`)
	awaitReturn(t, p)
}
