//go:build e2e && long && linux

package rewind_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// openSite opens a page on another origin, which also serves the files of Shaka Player.
func (s show) openSite(body string) harness.Page {
	s.t.Helper()
	site := http.NewServeMux()
	site.Handle("/", http.FileServer(http.Dir(filepath.Join(gatewaytest.Root(s.t), "web", "node_modules", "shaka-player", "dist"))))
	site.HandleFunc("/page", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<!doctype html>"+body) })
	server := httptest.NewServer(site)
	s.t.Cleanup(server.Close)
	p := harness.Page{Page: s.Browser.Open(server.URL+"/page", gatewaytest.PageOptions{Barcode: true})}
	p.Resize(480, 300) // pages are drawn in software
	return p
}

// TestE2EOtherSites plays one show's past by each means that another site has.
func TestE2EOtherSites(t *testing.T) {
	s := startShow(t, `"public":true`)
	s.publish(0)
	stored := s.awaitStored(1, 24*time.Second)
	for _, check := range []func(show, span){checkPlayer, checkElement, checkIframe, checkShaka, checkNativeHLS} {
		check(s, stored)
	}
}

// openPlayer opens a page whose window.player knows the show's spans.
func (s show) openPlayer(prepare string) harness.Page {
	p := s.openSite(`<video crossorigin poster="own.png" width="416"></video>`)
	p.Run(fmt.Sprintf(`%s, void (window.player = new (await import(%q)).Player({room: 'show', video: q('video')}))`, prepare, s.URL+"/client/v1/player.js"), nil)
	p.Until(`player.spans.length === 1`)
	return p
}

// seek moves window.player, and checks its picture and its position.
func (s show) seek(p harness.Page, stored span, at time.Time) {
	s.t.Helper()
	checkFrame(s.t, "seek", firstFrameAfter(p, func() { p.Run(fmt.Sprintf(`player.seek(new Date(%q))`, rfc3339(at)), nil) }), frameAt(stored, at))
	p.Until(`player.behind && player.protocol === 'hls' && player.state === 'playing'`)
	awaitMotion(p)
	var now struct {
		Position time.Time
		Frame    int
	}
	p.Run(`({position: player.position.toISOString(), frame: `+lastFrame+`})`, &now)
	checkFrame(s.t, "position", now.Frame, frameAt(stored, now.Position))
}

func checkPlayer(s show, stored span) {
	p := s.openPlayer("null")
	defer p.Close()
	p.Until(`player.state === 'playing' && player.spans[0].open && !player.behind`)
	awaitMotion(p)
	p.Run(`void (window.changes = 0, player.addEventListener('timelinechange', () => changes++))`, nil)
	s.seek(p, stored, stored.From.Add(4*time.Second))
	p.Until(`changes > 0 && q('video').getAttribute('poster') === 'own.png'`)
	var thrown string
	p.Run(`(() => { try { player.seek('yesterday'); } catch (error) { return error.name; } })()`, &thrown)
	if thrown != "TypeError" {
		s.t.Errorf("seeking to a word: got %q, want a TypeError", thrown)
	}
	p.Run(`player.seek(new Date(Date.now() + 60000))`, nil)
	p.Until(`!player.behind && player.protocol === 'webrtc' && player.state === 'playing'`)
	harness.CheckNoPageErrors(s.t, p.Page)
}

func checkNativeHLS(s show, stored span) {
	p := s.openPlayer("delete window.MediaSource")
	defer p.Close()
	s.seek(p, stored, stored.From)
	p.Until(`player.diagnostics.hls.sample().hls === null`)
}

func checkElement(s show, stored span) {
	from, to := stored.From.Add(2*time.Second), stored.From.Add(4*time.Second)
	p := s.openSite(fmt.Sprintf(`<script type="module" src="%s/client/v1/player.js"></script><sluice-player room="show" from="%s" to="%s"></sluice-player>`,
		s.URL, rfc3339(from), rfc3339(to)))
	defer p.Close()
	const player = `q('sluice-player').player`
	p.Until(player + `?.state === 'paused' && ` + player + `.behind`)
	var position time.Time
	p.Run(player+`.position.toISOString()`, &position)
	checkFrame(s.t, "the end of the range", frameAt(stored, position), frameAt(stored, to))
	p.Run(`['from', 'to'].forEach((name) => q('sluice-player').removeAttribute(name))`, nil)
	p.Until(player + `.state === 'playing' && ` + player + `.protocol === 'webrtc'`)
	harness.CheckNoPageErrors(s.t, p.Page)
}

func checkIframe(s show, stored span) {
	p := s.openSite(fmt.Sprintf(`<script>
		const send = (command) => frames[0].postMessage(command, '*');
		onmessage = ({data}) => { window.reported = data; };
	</script><iframe src="%s/embed/show" width="440" height="260" allow="autoplay" onload="send({sluice: 'subscribe'})"></iframe>`, s.URL))
	defer p.Close()
	p.Until(`window.reported?.state === 'playing' && reported.spans.length === 1`)
	p.Run(`send({sluice: 'seek', value: reported.spans[0].from})`, nil)
	p.Until(`reported.behind && reported.state === 'playing' && reported.protocol === 'hls'`)
	var position time.Time
	p.Run(`reported.position.toISOString()`, &position)
	checkFrame(s.t, "seek", frameAt(stored, position), stored.first)
	p.SaveScreenshot("rewind-embed")
	p.Run(`send({sluice: 'live'})`, nil)
	p.Until(`!reported.behind && reported.state === 'playing' && reported.protocol === 'webrtc'`)
}

func checkShaka(s show, stored span) {
	p := s.openSite(`<video autoplay width="416"></video><script src="shaka-player.compiled.js"></script>`)
	url := fmt.Sprintf("%s/dvr/show/index.m3u8?from=%s&to=%s", s.URL, rfc3339(stored.From), rfc3339(stored.From.Add(10*time.Second)))
	p.Run(fmt.Sprintf(`(async (player) => {
		player.addEventListener('error', ({detail}) => reportError(new Error('Shaka error ' + detail.code)));
		await player.attach(q('video'));
		await player.load(%q).catch(({code}) => { throw new Error('Shaka error ' + code); });
	})(window.player = new shaka.Player())`, url), nil)
	s.logPlaylistsOnFailure()
	s.t.Cleanup(func() {
		if s.t.Failed() {
			var state string
			p.Run(`JSON.stringify([q('video').currentTime, q('video').duration, q('video').paused, player.isLive(), player.getBufferedInfo(), player.getStats().stateHistory])`, &state)
			s.t.Log("Shaka: ", state)
		}
	})
	p.HearTone()
	p.Until(`q('video').ended`)
	frames := p.Frames()
	checkFrame(s.t, "the first frame", frames[0].Number, stored.first)
	if last := frames[len(frames)-1].Number - stored.first; last < 9*fps {
		s.t.Errorf("got the last frame %d, want at least %d", last, 9*fps)
	}
	harness.CheckNoPageErrors(s.t, p.Page)
}
