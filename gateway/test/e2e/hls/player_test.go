//go:build e2e && linux

package hls_test

import (
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// noHLSRequest holds in a page that has requested neither a playlist nor hls.js.
const noHLSRequest = `!performance.getEntriesByType('resource').some((entry) => /\/hls(\/|\.min\.js)/.test(entry.name))`

// withoutConnectTimeout lets a page wait for WebRTC however long it takes. It disables the
// player's timer of CONNECT_MS, after which a slow machine would fall back to HLS.
const withoutConnectTimeout = `((native) => {
	window.setTimeout = (callback, ms, ...args) => (ms === 4000 ? 0 : native(callback, ms, ...args));
})(window.setTimeout)`

// A viewer of a full private room gets HLS once the room offers it, and returns to WebRTC once there is a place.
func TestE2EPlayerFallsBackWhenFull(t *testing.T) {
	s := harness.StartHLSShow(t, `"max_viewers":1`, gatewaytest.BinaryOptions{}, gatewaytest.BrowserOptions{})
	if licence := s.Call("GET", "/assets/hls.js.LICENSE.txt", ""); !strings.Contains(licence, "Apache License") {
		t.Errorf("got the licence %q, want that of hls.js", licence)
	}
	s.Publish("main", gatewaytest.FFmpegOptions{})
	first := s.Watch("/embed/show#token=watch-key", gatewaytest.PageOptions{})
	first.Until(harness.IsPlaying)

	second := s.Watch("/play/show?stats=1#token=watch-key", gatewaytest.PageOptions{})
	second.Click("#again") // a request after the first refusal has time to finish
	second.Until(`sluice.session.attempts > 1 && sluice.session.state === 'retrying'`)
	var silent bool
	second.Run(noHLSRequest, &silent)
	if !silent {
		t.Fatal("got a request for HLS in a room without it, want none")
	}
	s.Call("PATCH", "/v1/rooms/show", `{"hls":true}`)
	second.Run(`q('#again').click()`, nil) // skips the wait
	second.Until(harness.PlaysHLS)
	second.WaitText("#mode", "HLS")
	second.WaitText("#stats", "HLS (hls.js)")
	second.WaitText("#stats", "no capacity")
	second.HearTone()
	second.SaveScreenshot("play-hls")
	first.Until(`sluice.mode === 'webrtc' && q('#mode').hidden && ` + noHLSRequest)

	first.Click("#pause")
	gatewaytest.Eventually(t, "the place is free", func() bool { return strings.Contains(s.Call("GET", "/v1/rooms/show", ""), `"viewers":0`) })
	second.Run(withoutConnectTimeout, nil)
	second.Click("#low-latency")
	second.Until(harness.IsPlaying + ` && sluice.mode === 'webrtc' && q('#mode').hidden && !q('#video').paused`)
	second.WaitText("#stats", "WebRTC")
	harness.CheckNoPageErrors(t, first.Page, second.Page)
}
