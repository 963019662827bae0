//go:build e2e && long && linux

package hls_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

const (
	hlsSettle = 8 * time.Second // in which a player that started late catches up
	hlsWindow = 15 * time.Second
)

// startBarcodeShow publishes numbered frames, with a keyframe every 2 s, to a public room with HLS.
func startBarcodeShow(t *testing.T, fps int) (harness.HLSShow, *gatewaytest.FFmpeg) {
	t.Helper()
	s := harness.StartHLSShow(t, `"hls":true,"public":true`, gatewaytest.BinaryOptions{}, gatewaytest.BrowserOptions{})
	return s, s.Publish("main", gatewaytest.FFmpegOptions{Size: "416x234", FPS: fps, GOP: 2 * fps, Bitrate: "300k", Barcode: true})
}

// checkHLSDelay watches playing pages for hlsWindow. It checks the time from each frame's
// arrival at the encoder to its presentation, that no page stalls, and that all have sound.
func checkHLSDelay(t *testing.T, publisher *gatewaytest.FFmpeg, limit time.Duration, pages ...harness.Page) {
	t.Helper()
	harness.Pause(t, hlsSettle)
	for _, p := range pages {
		p.Run(`window.stalls = 0, q('video').addEventListener('waiting', () => stalls++), window.slowest = {duration: 0},
			new PerformanceObserver((list) => list.getEntries().forEach((e) => { if (e.duration > slowest.duration) slowest = e; })).observe({type: 'resource'})`, nil)
	}
	start, before := time.Now(), publisher.Frames()
	harness.Pause(t, hlsWindow)
	t.Logf("the publisher sent %d frames in %v", publisher.Frames()-before, hlsWindow)
	for i, p := range pages {
		var stalls int
		p.Run(`stalls`, &stalls)
		var slowest string
		p.Run(`Math.round(slowest.duration) + ' ms for ' + slowest.name`, &slowest)
		t.Logf("player %d: slowest request: %s", i, slowest)
		var delays []time.Duration
		for _, frame := range p.Frames() {
			if sent, ok := publisher.Sent(max(frame.Number, 0)); ok && frame.Number >= 0 && frame.At.After(start) {
				delays = append(delays, frame.At.Sub(sent).Round(time.Millisecond))
			}
		}
		if len(delays) < 100 {
			t.Fatalf("player %d: got %d frames in %v, want at least 100", i, len(delays), hlsWindow)
		}
		slices.Sort(delays)
		median, p95 := delays[len(delays)/2], delays[len(delays)*95/100]
		t.Logf("player %d: %v behind the publisher at the median, %v at p95, over %d frames; %d stalls", i, median, p95, len(delays), stalls)
		if p95 > testwait.Limit(limit) || stalls > 0 {
			t.Errorf("player %d: got a delay of %v and %d stalls, want at most %v and none", i, p95, stalls, limit)
		}
	}
	for _, p := range pages {
		p.HearTone()
		harness.CheckNoPageErrors(t, p.Page)
	}
}

func TestE2EHLSPlayerDelay(t *testing.T) {
	for _, tt := range []struct {
		name    string
		nginx   bool
		players int
		fps     int // the players share two cores, and draw in software
		others  int // simulated viewers
	}{
		{"direct", false, 1, 30, 0},
		{"nginx", true, 1, 30, 0},
		{"nginx-crowd", true, 1, 30, 20}, // the player nearly always waits for the cache lock
		{"direct-slow", false, 1, 10, 0},
		{"direct-several", false, 3, 10, 0}, // if this fails too, the cause is not nginx
		{"nginx-several", true, 3, 10, 0},   // its cache lock delays all but the first request for an object
	} {
		t.Run(tt.name, func(t *testing.T) {
			s, publisher := startBarcodeShow(t, tt.fps)
			if tt.nginx {
				s.URL = gatewaytest.StartNginx(t, s.URL).URL
			}
			var pages []harness.Page
			for range tt.players {
				// Private, so that the players do not share the browser's cache.
				p := s.Watch("/play/show?mode=hls", gatewaytest.PageOptions{Barcode: true, Private: true})
				p.Resize(240, 160)
				p.Until(harness.PlaysHLS)
				pages = append(pages, p)
			}
			others := newHLSAudience(t, s.URL)
			for range tt.others {
				others.add(t, fixture.HLSRenditions("show", harness.FetchText(t, s.URL+"/hls/show/index.m3u8"))...)
			}
			limit := 2 * time.Second
			if tt.fps < 15 {
				limit += 500 * time.Millisecond // the playlists hold back that much more
			}
			checkHLSDelay(t, publisher, limit, pages...)
		})
	}
}

// Shaka Player plays the stream from another origin.
func TestE2EHLSInShaka(t *testing.T) {
	s, publisher := startBarcodeShow(t, 30)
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
	checkHLSDelay(t, publisher, 4*time.Second, p)
}
