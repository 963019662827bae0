//go:build e2e && linux

package gateway_test

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

// playsHLS holds while the player shows moving video from HLS.
const playsHLS = `window.sluice?.mode === 'hls' && sluice.session.state === 'playing' && q('#video').getVideoPlaybackQuality().totalVideoFrames > 5`

// hlsShow is a node with pageKeys and a room "show", and a browser.
type hlsShow struct {
	keyedShow
	t      *testing.T
	node   *gatewaytest.Binary
	inside *gatewaytest.Namespace // the node's; nil for the test's own
}

// startHLSShow creates the room with the given JSON fields. The caller publishes.
func startHLSShow(t *testing.T, fields string, o gatewaytest.BinaryOptions, browser gatewaytest.BrowserOptions) hlsShow {
	t.Helper()
	// Adaptation would pause the video of a browser that is short of CPU.
	keys := writeFileIn(t, t.TempDir(), "keys.txt", []byte(pageKeys))
	o.Flags = append([]string{"--auth-token-file", keys, "--adapt", "off", "--turn", ":0", "--ffmpeg", gatewaytest.Tool(t, "ffmpeg")}, o.Flags...)
	node := gatewaytest.StartBinary(t, o)
	s := hlsShow{keyedShow{node.URL, gatewaytest.StartBrowser(t, browser)}, t, node, o.Namespace}
	s.call("POST", "/v1/rooms", `{"name":"show",`+fields+`}`)
	return s
}

// call sends a request with owner-key, requires success and returns the response's body.
func (s hlsShow) call(method, path, body string) string {
	s.t.Helper()
	request, err := http.NewRequestWithContext(s.t.Context(), method, s.node.URL+path, strings.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	request.Header.Set("Authorization", "Bearer owner-key")
	client := http.DefaultClient
	if s.inside != nil {
		client = s.inside.Client()
	}
	response, err := client.Do(request)
	if err != nil {
		s.t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode >= 300 {
		s.t.Fatalf("%s %s: got %s %s, %v", method, path, response.Status, text, err)
	}
	checkPlaylist(s.t, response, text)
	return string(text)
}

// publish starts a publication of the room. Without a size, it is as cheap as possible.
func (s hlsShow) publish(name string, o gatewaytest.FFmpegOptions) *gatewaytest.FFmpeg {
	if o.Size == "" {
		o.Size, o.FPS, o.GOP, o.Bitrate = "160x90", 10, 10, "80k"
	}
	o.Token, o.Namespace = "publish-key", s.inside
	return gatewaytest.StartFFmpeg(s.t, s.node.URL+"/whip/show/"+name, o)
}

// watch opens a player, and logs its history if the test fails.
func (s hlsShow) watch(path string, o gatewaytest.PageOptions) uiPage {
	p := uiPage{s.browser.Open(s.url+path, o)}
	p.Resize(480, 400) // pages are drawn in software
	s.t.Cleanup(func() {
		if s.t.Failed() {
			var history string
			p.eval(`window.sluice?.session.history.map((e) => [e.at, e.state, e.detail].join(' ')).join('\n')`, &history)
			s.t.Logf("%s:\n%s", p.URL, history)
		}
	})
	return p
}

// hearTone waits until the decoded audio is the publisher's 440 Hz.
func (p uiPage) hearTone() {
	p.eval(`void (window.analyser ??= ((context) => {
		const analyser = new AnalyserNode(context, {fftSize: 8192});
		context.createMediaElementSource(q('video')).connect(analyser).connect(context.destination);
		return analyser;
	})(new AudioContext()))`, nil)
	p.until(`((levels) => {
		analyser.getFloatFrequencyData(levels);
		const peak = Math.max(...levels);
		return peak > -60 && Math.abs(levels.indexOf(peak) * analyser.context.sampleRate / analyser.fftSize - 440) < 20;
	})(new Float32Array(analyser.frequencyBinCount))`)
}

// noHLSRequest holds in a page that has requested neither a playlist nor hls.js.
const noHLSRequest = `!performance.getEntriesByType('resource').some((entry) => /\/hls(\/|\.min\.js)/.test(entry.name))`

// A viewer of a full private room gets HLS once the room offers it, and returns to WebRTC once there is a place.
func TestE2EPlayerFallsBackWhenFull(t *testing.T) {
	s := startHLSShow(t, `"max_viewers":1`, gatewaytest.BinaryOptions{}, gatewaytest.BrowserOptions{})
	if licence := s.call("GET", "/assets/hls.js.LICENSE.txt", ""); !strings.Contains(licence, "Apache License") {
		t.Errorf("got the licence %q, want that of hls.js", licence)
	}
	s.publish("main", gatewaytest.FFmpegOptions{})
	first := s.watch("/embed/show#token=watch-key", gatewaytest.PageOptions{})
	first.until(isPlaying)

	second := s.watch("/play/show?stats=1#token=watch-key", gatewaytest.PageOptions{})
	second.click("#again") // a request after the first refusal has time to finish
	second.until(`sluice.session.attempts > 1 && sluice.session.state === 'retrying'`)
	var silent bool
	if second.eval(noHLSRequest, &silent); !silent {
		t.Fatal("got a request for HLS in a room without it, want none")
	}
	s.call("PATCH", "/v1/rooms/show", `{"hls":true}`)
	second.eval(`q('#again').click()`, nil) // skips the wait
	second.until(playsHLS)
	second.waitText("#mode", "HLS")
	second.waitText("#stats", "HLS (hls.js)")
	second.waitText("#stats", "no capacity")
	second.hearTone()
	second.screenshot("play-hls")
	first.until(`sluice.mode === 'webrtc' && q('#mode').hidden && ` + noHLSRequest)

	first.click("#pause")
	gatewaytest.Eventually(t, "the place is free", func() bool { return strings.Contains(s.call("GET", "/v1/rooms/show", ""), `"viewers":0`) })
	// On a busy machine the connection may take so long that the player falls back again.
	second.until(`(sluice.mode === 'hls' && q('#low-latency').click(), ` + isPlaying + ` && sluice.mode === 'webrtc' && q('#mode').hidden && !q('#video').paused)`)
	second.waitText("#stats", "WebRTC")
	checkNoPageErrors(t, first.Page, second.Page)
}
