//go:build e2e && long && linux

package encoders_test

import (
	"fmt"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// hlsInterruptions collects the faults of a player: it stops, starts again, or has a hole ahead of
// it. It collects stalls separately, because a busy machine also causes them.
const hlsInterruptions = `((video) => {
	Object.assign(window, {faults: [], stalls: []});
	for (const name of ['pause', 'emptied', 'error']) video.addEventListener(name, () => faults.push(name + ' at ' + video.currentTime));
	video.addEventListener('timeupdate', () => {
		const last = video.buffered.length - 1;
		if (last > 0 && video.buffered.start(last) > video.currentTime) faults.push('hole before ' + video.buffered.start(last));
	});
	video.addEventListener('waiting', () => stalls.push(video.currentTime + ' of ' + video.buffered.end(video.buffered.length - 1)));
})(q('#video'))`

func TestE2EHLSPlaysThroughCuts(t *testing.T) { playThroughCuts(t) }

// playThroughCuts plays AAC, Opus, AAC, a mute and AAC by hls.js, and returns the number of stalls.
// The encoder sends a steady tone, so that the page can tell it from the guest's and from the mute.
func playThroughCuts(t *testing.T) int {
	t.Helper()
	const encoderTone, guestTone, silence = 1000, 440, 0
	browser := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	n := startAACShow(t, "rtmp", fmt.Sprintf("-af aeval=0.1*sin(2*PI*%d*t) -ar 44100 -ac 1", encoderTone))
	gatewaytest.PublishClips(t, n.URL+"/whip/demo/guest", gatewaytest.Way{}, &recordingtest.Sender{Clip: recordingtest.Tone(t)})
	page := harness.Page{Page: browser.Open(n.URL+"/play/demo?mode=hls", gatewaytest.PageOptions{})}
	page.Resize(480, 400)                                                    // pages are drawn in software
	page.Until(harness.PlaysHLS + ` && q('#video').src.startsWith('blob:')`) // by hls.js, and not natively
	page.Hear(encoderTone)
	page.Until(fmt.Sprint(`q('#video').currentTime > 2 + `, page.Number(`q('#video').currentTime`)))
	machine := realtime.Watch(t)
	page.Run(hlsInterruptions, nil)
	for _, step := range []struct {
		path, body string
		hertz      int
	}{
		{"", `{"program_audio":"guest"}`, guestTone},
		{"", `{"program_audio":null}`, encoderTone},
		{"/publications/main", `{"muted":{"audio":true}}`, silence},
		{"/publications/main", `{"muted":{"audio":false}}`, encoderTone},
	} {
		harness.Request(t, 200, "PATCH", n.URL+"/v1/rooms/demo"+step.path, step.body)
		page.Hear(step.hertz)
		const frames = `q('#video').getVideoPlaybackQuality().totalVideoFrames`
		page.Until(fmt.Sprint(frames, " > 60 + ", page.Number(frames)))
	}
	var got struct{ Faults, Stalls []string }
	page.Run("{faults, stalls}", &got)
	if len(got.Faults) > 0 {
		machine.Errorf("got %q, want no fault", got.Faults)
	}
	harness.CheckNoPageErrors(t, page.Page)
	t.Logf("stalled at %q buffered seconds", got.Stalls)
	return len(got.Stalls)
}
