//go:build e2e && long && linux

package hls_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

// barcodeShow is a public room with HLS whose frames are numbered.
type barcodeShow struct {
	harness.HLSShow
	publisher *gatewaytest.FFmpeg
}

// barcodePlayer is a page that plays a barcodeShow.
type barcodePlayer struct {
	harness.Page
	publisher *gatewaytest.FFmpeg
}

// startBarcodeShow publishes with a keyframe every 2 s.
func startBarcodeShow(t *testing.T, fps int, o gatewaytest.BinaryOptions) barcodeShow {
	t.Helper()
	s := harness.StartHLSShow(t, `"hls":true,"public":true`, o, gatewaytest.BrowserOptions{})
	return barcodeShow{s, s.Publish("main", gatewaytest.FFmpegOptions{Size: "416x234", FPS: fps, GOP: 2 * fps, Bitrate: "300k", Barcode: true})}
}

// behindNginx returns the show as a new cache serves it.
func (s barcodeShow) behindNginx(t *testing.T) barcodeShow {
	t.Helper()
	s.URL = gatewaytest.StartNginx(t, s.URL).URL
	return s
}

// addCrowd starts 20 simulated viewers. Behind nginx, a player then nearly always waits for the cache lock.
func (s barcodeShow) addCrowd(t *testing.T) {
	t.Helper()
	crowd, renditions := newHLSAudience(t, s.URL), fixture.HLSRenditions("show", harness.FetchText(t, s.URL+"/hls/show/index.m3u8"))
	for range 20 {
		crowd.add(t, renditions...)
	}
}

// play opens the node's own player.
func (s barcodeShow) play() barcodePlayer {
	// Private, so that the players do not share the browser's cache.
	p := s.Watch("/play/show?mode=hls", gatewaytest.PageOptions{Barcode: true, Private: true})
	p.Resize(240, 160)
	p.Until(harness.PlaysHLS)
	return barcodePlayer{p, s.publisher}
}

// playInShaka opens Shaka Player on another origin.
func (s barcodeShow) playInShaka(t *testing.T) barcodePlayer {
	t.Helper()
	site := http.NewServeMux()
	site.Handle("/", http.FileServer(http.Dir(filepath.Join(gatewaytest.Root(t), "web", "node_modules", "shaka-player", "dist"))))
	site.HandleFunc("/page", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `<!doctype html><video autoplay width="208"></video><script src="shaka-player.compiled.js"></script>`)
	})
	server := httptest.NewServer(site)
	t.Cleanup(server.Close)
	p := harness.Page{Page: s.Browser.Open(server.URL+"/page", gatewaytest.PageOptions{Barcode: true})}
	p.Resize(240, 160)
	p.Until(fmt.Sprintf(`(await fetch(%q)).ok`, s.URL+"/hls/show/index.m3u8"))
	p.Run(fmt.Sprintf(`(async (player) => {
		const describe = ({code, data}) => new Error('Shaka error ' + code + ': ' + JSON.stringify(data));
		player.addEventListener('error', (event) => reportError(describe(event.detail)));
		await player.attach(q('video'));
		player.configure({streaming: {lowLatencyMode: true, liveSync: {enabled: true}}});
		await player.load(%q).catch((error) => { throw describe(error); });
	})(new shaka.Player())`, s.URL+"/hls/show/index.m3u8"), nil)
	p.WaitFrames(10, harness.UIHangGuard)
	return barcodePlayer{p, s.publisher}
}

// checkPlays waits until the page has shown three more segments, and checks the order of its
// frames and its sound.
func (p barcodePlayer) checkPlays(t *testing.T, fps int) {
	t.Helper()
	from := len(p.Frames())
	p.Until(fmt.Sprintf(`((numbers) => numbers.length > 10 && numbers.at(-1) - numbers[0] > %d)(
		__probe.frames.slice(%d).map(([, , number]) => number).filter((number) => number >= 0))`, 3*2*fps, from))
	var numbers []int
	for _, frame := range p.Frames()[from:] {
		if frame.Number >= 0 { // otherwise the barcode was unreadable
			numbers = append(numbers, frame.Number)
		}
	}
	if !slices.IsSorted(numbers) {
		t.Errorf("got the frames %v, want them in order", numbers)
	}
	p.HearTone()
	harness.CheckNoPageErrors(t, p.Page.Page)
}

func TestE2EHLSPlaysInACrowdBehindNginx(t *testing.T) {
	const fps = 10
	s := startBarcodeShow(t, fps, gatewaytest.BinaryOptions{}).behindNginx(t)
	p := s.play()
	s.addCrowd(t)
	p.checkPlays(t, fps)
}

func TestE2EHLSInShaka(t *testing.T) {
	const fps = 10
	startBarcodeShow(t, fps, gatewaytest.BinaryOptions{}).playInShaka(t).checkPlays(t, fps)
}
