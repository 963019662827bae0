//go:build e2e && long && linux

package packager_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/hls/packager"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

const playerPage = `<!doctype html><video autoplay width="160"></video><script src="/hls.min.js"></script><script>
const video = document.querySelector('video'), hls = new Hls({maxLiveSyncPlaybackRate: 1.1}), faults = [], stalls = [];
const isStall = (e) => [Hls.ErrorDetails.BUFFER_STALLED_ERROR, Hls.ErrorDetails.BUFFER_NUDGE_ON_STALL].includes(e.details) && !e.fatal;
// hls.js cancels and repeats its own request for audio when that playlist shows a discontinuity before the video's does.
const isCancelled = (e) => e.details === Hls.ErrorDetails.INTERNAL_ABORTED && !e.fatal;
hls.on(Hls.Events.ERROR, (_, e) => isCancelled(e) || (isStall(e) ? stalls : faults).push(e.details + ' ' + (e.error?.message ?? '')));
video.addEventListener('error', () => faults.push(video.error.message));
hls.loadSource('/hls/index.m3u8');
hls.attachMedia(video);
const state = () => ({
  time: video.currentTime, width: video.videoWidth, faults: faults.splice(0), stalls: stalls.splice(0).length, ranges: video.buffered.length,
  frames: video.webkitDecodedFrameCount, audio: video.webkitAudioDecodedByteCount, delay: (Date.now() - hls.playingDate) / 1000,
});
</script>`

type playerState struct {
	Time, Delay                          float64
	Width, Frames, Audio, Ranges, Stalls int
	Faults                               []string
}

func TestE2EPlaysThroughInterruptions(t *testing.T) {
	for _, codec := range []string{"H264", "VP9", "AV1"} {
		t.Run(codec, func(t *testing.T) { playThroughInterruptions(t, codec) })
	}
}

// playThroughInterruptions has hls.js, with its default error handling, play through everything
// that the packager covers up. It returns the longest delay after a change, and the number of stalls.
func playThroughInterruptions(t *testing.T, codec string) (delay time.Duration, stalls int) {
	t.Helper()
	browser := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	show := packager.StartShow(t, codec)
	site := http.NewServeMux()
	site.Handle("/hls/", show)
	site.Handle("/", http.FileServer(http.Dir(filepath.Join(gatewaytest.Root(t), "web", "node_modules", "hls.js", "dist"))))
	site.HandleFunc("/page", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, playerPage) })
	server := httptest.NewServer(site)
	t.Cleanup(server.Close)
	page := browser.Open(server.URL+"/page", gatewaytest.PageOptions{Light: true})
	defer page.Close()
	page.WaitFor(`video.webkitDecodedFrameCount > 30`, testwait.HangGuard)

	page.WaitFor(`video.buffered.end(0) > hls.liveSyncPosition && (video.currentTime = hls.liveSyncPosition) > 0`, testwait.HangGuard)
	page.WaitFor(`!video.seeking`, testwait.HangGuard)
	var last playerState
	page.Eval(`state()`, &last)
	play := func(what string, width int) {
		t.Helper()
		const seconds = 4
		// The dates are those of the media, so a player that lags still gets past the change.
		past := time.Now().Add(2 * time.Second).UnixMilli()
		page.WaitFor(fmt.Sprintf(`video.currentTime > %f && hls.playingDate > %d || video.error !== null`, last.Time+seconds, past), testwait.HangGuard)
		var now playerState
		page.Eval(`state()`, &now)
		t.Logf("%s: %+v", what, now)
		if now.Width != width || now.Frames-last.Frames < 2*seconds || now.Audio == last.Audio || len(now.Faults) > 0 || now.Ranges != 1 {
			t.Errorf("%s: want moving video %d wide and audio, without holes and faults", what, width)
		}
		delay, stalls = max(delay, time.Duration(now.Delay*float64(time.Second))), stalls+now.Stalls
		last = now
	}
	play("steady", 160)
	show.Pause(true)
	play("static", 160)
	show.Pause(false)
	play("moving again", 160)
	show.Mute(true)
	if codec == "H264" {
		play("muted", 160)
	} else {
		play("muted", 320)
	}
	show.Mute(false)
	play("unmuted", 160)
	if codec == "H264" {
		show.Switch("guest")
		play("B-frames", 192)
		show.HandOver()
		play("handed over", 192)
	}
	return delay, stalls
}
