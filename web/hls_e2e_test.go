//go:build e2e

package web_test

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluicemedia/sluice/internal/base/hlsjs"
	"github.com/sluicemedia/sluice/web"
)

const (
	withoutNativeHLS = `void (HTMLMediaElement.prototype.canPlayType = () => '')`
	withNativeHLS    = `void (HTMLMediaElement.prototype.canPlayType = () => 'maybe')`
	playsNatively    = `document.querySelector('#video').src.endsWith('/index.m3u8')`
	noticeText       = `document.querySelector('#notice').innerText`
	statsText        = `document.querySelector('#stats').innerText`
)

// serveCDN serves the npm package of hls.js, and faulty copies, as the host from which the node fetches it.
// /late/ fails until repaired is set.
func serveCDN(t *testing.T, repaired *atomic.Bool) string {
	t.Helper()
	const dist = "node_modules/hls.js/dist"
	library, err := os.ReadFile(dist + "/hls.min.js")
	if err != nil {
		t.Fatalf("the package of hls.js is missing (run scripts/deps): %v", err)
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/altered/hls.min.js":
			_, _ = io.WriteString(w, "window.altered = true;"+string(library)) // the node may have disconnected
		case r.URL.Path == "/silent/hls.min.js":
			<-r.Context().Done()
		case r.URL.Path == "/late/hls.min.js" && repaired.Load():
			_, _ = w.Write(library) // as above
		default:
			http.FileServer(http.Dir(dist)).ServeHTTP(w, r)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

// serveHLSPlayer serves the player of a build without hls.js, and a multivariant playlist
// whose variant never arrives. Only the room "garden" can be played.
func serveHLSPlayer(t *testing.T, setting string) string {
	t.Helper()
	var cfg web.Config
	if !hlsjs.IsOff(setting) {
		cfg.FetchHLSJS = (&hlsjs.Fetcher{URL: setting, Integrity: hlsjs.Integrity, Log: slog.New(slog.DiscardHandler)}).Get
	}
	pages, err := web.NewForBuild(cfg, false)
	if err != nil {
		t.Fatal(err)
	}
	routes := http.NewServeMux()
	routes.Handle("/embed/", pages.Embed)
	routes.Handle("/assets/", pages.Assets)
	routes.Handle("/client/v1/", pages.Client)
	routes.HandleFunc("/v1/rooms/{room}/info", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte(`{}`)) })
	routes.HandleFunc("/hls/garden/index.m3u8", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/vnd.apple.mpegurl")
		_, _ = io.WriteString(w, "#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1,CODECS=\"avc1.42c01e,opus\",RESOLUTION=2x2\nv.m3u8\n") // the browser may have disconnected
	})
	routes.HandleFunc("/hls/garden/v.m3u8", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	routes.HandleFunc("/hls/vp8/index.m3u8", func(w http.ResponseWriter, _ *http.Request) {
		problem(w, http.StatusConflict, map[string]string{"type": "/problems/hls-unavailable", "detail": `Set the room's "transcode" to "auto".`})
	})
	server := httptest.NewServer(routes)
	t.Cleanup(server.Close)
	return server.URL
}

// play starts a paused player after it has run prelude.
func (p *tab) play(prelude string) {
	p.t.Helper()
	p.until(`window.sluice`)
	eval[any](p, prelude)
	eval[any](p, `document.querySelector('#resume').click()`)
}

func (p *tab) untilContains(text, want string) {
	p.t.Helper()
	p.until(text + `.includes(` + jsString(want) + `)`)
}

func TestPlayerLoadsFetchedHLSJS(t *testing.T) {
	var repaired atomic.Bool
	cdn := serveCDN(t, &repaired)
	const failed = "hls.js could not be loaded"
	browser := newBrowser(t)
	open := func(t *testing.T, setting, query, prelude string, allowed ...string) *tab {
		t.Helper()
		p := openTab(t, browser, serveHLSPlayer(t, setting)+"/embed/garden?stats=1&autoplay=0"+query, append(allowed, "favicon")...)
		p.play(prelude)
		return p
	}
	for _, file := range []string{"hls.min.js", "hls.min.mjs?a=1"} {
		t.Run(file, func(t *testing.T) {
			open(t, cdn+"/"+file, "&mode=hls", withNativeHLS).untilContains(statsText, "HLS (hls.js)")
		})
	}
	t.Run("altered", func(t *testing.T) {
		p := open(t, cdn+"/altered/hls.min.js", "&mode=hls", withNativeHLS, "404")
		p.until(playsNatively)
		p.untilContains(statsText, failed)
		if eval[bool](p, "window.altered === true") {
			t.Error("the altered file ran, want it blocked")
		}
	})
	t.Run("silent", func(t *testing.T) {
		const fastTimers = `, ((real) => { window.setTimeout = (f, ms, arg) => real(f, ms === 5000 ? 0 : ms, arg); })(setTimeout)`
		p := open(t, cdn+"/silent/hls.min.js", "&mode=hls", withNativeHLS+fastTimers, "404")
		p.until(playsNatively)
		p.untilContains(statsText, failed)
	})
	t.Run("missing at first", func(t *testing.T) {
		p := open(t, cdn+"/late/hls.min.js", "&mode=hls", withoutNativeHLS, "404")
		p.untilContains(noticeText, failed)
		repaired.Store(true)
		p.untilContains(statsText, "HLS (hls.js)")
	})
	t.Run("off", func(t *testing.T) {
		open(t, "off", "&mode=hls", withoutNativeHLS).untilContains(noticeText, "The gateway does not provide hls.js")
	})
	t.Run("off, as the fallback", func(t *testing.T) {
		open(t, "off", "", withoutNativeHLS+`, delete window.RTCPeerConnection`).untilContains(noticeText, "The gateway does not provide hls.js")
	})
}

func TestPlayerExplainsUnavailableHLSPlainly(t *testing.T) {
	p := openTab(t, newBrowser(t), serveHLSPlayer(t, "off")+"/embed/vp8?mode=hls", "409", "favicon")
	p.until(`window.sluice?.session.state === 'waiting'`)
	if got := eval[string](p, noticeText); strings.Contains(got, "transcode") || !strings.Contains(got, "publisher") {
		t.Errorf("got %q, want a message for viewers", got)
	}
}

// Browsers know Opus in MP4 under one of two spellings.
func TestPlayerTriesBothSpellingsOfOpus(t *testing.T) {
	p := openTab(t, newBrowser(t), serveHLSPlayer(t, "off")+"/embed/garden?autoplay=0", "favicon")
	p.until(`window.sluice`)
	eval[string](p, `import('/assets/client/options.js').then(({ served }) => (served.hlsjs = 'off'))`)
	const plays = `import('/assets/client/player/hlsindex.js').then(({ engineFor }) => engineFor({ codecs: ['avc1.42c01e,%s'] },
		{ canPlayType: (type) => type.includes('mpegurl') || type.includes('%s') })).then(({ engine }) => engine === 'native')`
	for _, listed := range []string{"opus", "Opus"} {
		for known, want := range map[string]bool{"opus": true, "Opus": true, "mp4a": false} {
			if got := eval[bool](p, fmt.Sprintf(plays, listed, known)); got != want {
				t.Errorf("%s in a browser that knows %s: got %v, want %v", listed, known, got, want)
			}
		}
	}
}
