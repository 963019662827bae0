//go:build e2e && long && linux

package client_test

import (
	"fmt"
	"net/http"
	"path"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// publishCamera publishes VP8, which both browsers have, with the client's Publisher.
func publishCamera(b browser, site, node, path string) harness.Page {
	room, publication, _ := strings.Cut(path, "/")
	p := open(b, site+"/blank.html")
	p.Run(fmt.Sprintf(`void (window.publisher = new (await import('%s/client/v1/sluice.js')).Publisher({ room: %q, publication: %q, codec: 'vp8', maxFramerate: 10,
		stream: await navigator.mediaDevices.getUserMedia({ audio: true, video: { width: 160, height: 90, frameRate: 10 } }) }))`, node, room, publication), nil)
	p.Until(`publisher.state === 'live'`)
	return p
}

func TestE2EElementPlaysThroughDrain(t *testing.T) {
	for _, name := range []string{"chromium", "firefox"} {
		t.Run(name, func(t *testing.T) {
			c := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{Lab: name == "firefox", Flags: []string{"--adapt", "off"}})
			var b browser
			if c.Outside == nil {
				b = gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
			} else {
				if out, err := c.Outside.Command(t.Context(), gatewaytest.Tool(t, "ip"), "route", "add", "default", "dev", "world").CombinedOutput(); err != nil {
					t.Fatalf("add the default route: %v: %s", err, out)
				}
				b = gatewaytest.StartFirefox(t, c.Outside)
			}
			site := serveExamples(t, c.Outside, c.Balancer.URL)
			publisher := publishCamera(b, site, c.Balancer.URL, "demo")
			p := open(b, site)
			awaitPlaying(p, "webrtc")
			p.Run(`(window.states = [], `+element+`.addEventListener('statechange', () => states.push(`+player+`.state)))`, nil)

			node, _, _ := strings.Cut(path.Base(p.Report().Session), ".")
			c.Node(node).Stop(harness.UIHangGuard)
			awaitPlaying(p, "webrtc")
			publisher.Until(`publisher.state === 'live'`)
			var got struct {
				States []string
				Moves  []struct {
					Lost       bool
					Ms, Missed int
				}
			}
			p.Run(`({ states, moves: `+player+`.diagnostics.facts.moves })`, &got)
			t.Logf("%+v", got)
			if len(got.States) > 0 || len(got.Moves) == 0 || got.Moves[0].Lost {
				t.Errorf("got %+v, want a move from a live session, and no change of state", got)
			}
			harness.CheckNoPageErrors(t, p.Page, publisher.Page)
		})
	}
}

// startHLSNode starts a node that has one place for a viewer, and the room "demo" with HLS.
func startHLSNode(t *testing.T) string {
	t.Helper()
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{"--adapt", "off", "--max-viewers", "1"}})
	harness.Request(t, http.StatusCreated, "POST", node.URL+"/v1/rooms", `{"name":"demo","hls":true}`)
	return node.URL
}

func TestE2EElementFallsBack(t *testing.T) {
	t.Run("chromium", func(t *testing.T) {
		node := startHLSNode(t)
		publish(t, nil, node)
		b, site := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}), serveExamples(t, nil, node)
		first := open(b, site+"/custom.html")
		first.WaitText("p", "playing by webrtc, 1 watching")
		p := open(b, site)
		awaitPlaying(p, "hls")
		p.Until(player + `.diagnostics.reason === 'no capacity' && ` + player + `.diagnostics.hls.sample().hls !== null`)
		p.Until(player + `.info.audience === 2`)

		first.Run(`q('video').pause()`, nil)
		first.WaitText("p", "paused")
		p.Until(fmt.Sprintf(`(await (await fetch('%s/v1/rooms/demo')).json()).viewers === 0`, node))
		p.Run(player+`.selectPublication('')`, nil)
		awaitPlaying(p, "webrtc")
		harness.CheckNoPageErrors(t, first.Page, p.Page)
	})
	// Firefox has H264 only outside of WebRTC, so the first viewer watches another publication.
	t.Run("firefox", func(t *testing.T) {
		d := harness.StartDesktop(t, append([]string{"--adapt", "off", "--max-viewers", "1"}, harness.FirefoxFlags...)...)
		site := serveExamples(t, d.NS, d.Node.URL)
		first := open(d.Firefox, site+"/blank.html")
		first.Until(fmt.Sprintf(`(await fetch('%s/v1/rooms', { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: '{"name":"demo","hls":true}' })).ok`, d.Node.URL))
		first.Close()
		publish(t, d.NS, d.Node.URL)
		first = publishCamera(d.Firefox, site, d.Node.URL, "demo/camera")
		first.Run(`void (document.body.innerHTML = '<sluice-player room="demo" publication="camera"></sluice-player>')`, nil)
		awaitPlaying(first, "webrtc")
		p := open(d.Firefox, site)
		awaitPlaying(p, "hls")
		p.Until(player + `.diagnostics.reason === 'no capacity'`)
		harness.CheckNoPageErrors(t, p.Page)
	})
}

// A site controls its frame of a private room, and then plays that room with a token function.
func TestE2EEmbedMessages(t *testing.T) {
	s := harness.StartHLSShow(t, `"hls":true`, gatewaytest.BinaryOptions{}, gatewaytest.BrowserOptions{})
	s.Publish("main", gatewaytest.FFmpegOptions{})
	p := open(s.Browser, serveExamples(t, nil, s.URL)+"/blank.html")
	p.Run(fmt.Sprintf(`void await new Promise((onload) => {
		addEventListener('message', ({ data }) => got.push(data));
		document.body.append(Object.assign(document.createElement('iframe'), { src: '%s/embed/show?mode=webrtc', allow: 'autoplay', onload }));
	})`, s.URL), nil)
	for _, step := range [][2]string{
		{`'subscribe'`, `m.state === 'failed' && m.problem`},
		{`'token', value: 'watch-key'`, `m.state === 'playing' && m.muted && m.info.audience === 1`},
		{`'unmute'`, `m.muted === false`},
		{`'volume', value: 0.5`, `m.volume === 0.5`},
		{`'mute'`, `m.muted`},
		{`'volume', value: 2`, `m.sluice === 'error' && m.command === 'volume'`},
		{`'layer', value: 'x'`, `m.message?.includes('no layer')`},
		{`'close'`, `m.message?.includes('unknown command')`},
		{`'pause'`, `m.state === 'paused'`},
		{`'play'`, `m.state === 'playing'`},
	} {
		p.Run(`(window.got = [], q('iframe').contentWindow.postMessage({ sluice: `+step[0]+` }, '*'))`, nil)
		p.Until(`got.some((m) => ` + step[1] + `)`)
	}

	p.Run(fmt.Sprintf(`void (document.body.innerHTML = '<sluice-player room="show" mode="hls"></sluice-player>',
		%s.token = async () => 'watch-key', await import('%s/client/v1/player.js'))`, element, s.URL), nil)
	awaitPlaying(p, "hls")
	p.Run(element+`.setAttribute('mode', 'webrtc')`, nil)
	awaitPlaying(p, "webrtc")
	harness.CheckNoPageErrors(t, p.Page)
}

func TestE2ETitleAndPoster(t *testing.T) {
	const title = "Evening <b>news</b>"
	node := startHLSNode(t)
	b, site := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}), serveExamples(t, nil, node)
	harness.Request(t, http.StatusOK, "PATCH", node+"/v1/rooms/demo", fmt.Sprintf(`{"title":%q,"poster":"%s/poster.svg"}`, title, site))
	for name, query := range map[string]string{"play": "", "embed": "?autoplay=0"} {
		p := open(b, node+"/"+name+"/demo"+query)
		p.WaitText("#room-name", title)
		p.Until(`q('#poster').checkVisibility() && document.title.startsWith('Evening') && !q('[autofocus]')`)
		p.SaveScreenshot(name + "-poster")
		p.Close()
	}
	const showsPoster = element + `.shadowRoot.querySelector('img').checkVisibility()`
	p := open(b, site)
	p.Until(player + `?.state === 'waiting' && ` + showsPoster)
	p.SaveScreenshot("element-poster")
	publish(t, nil, node)
	p.Until(player + `.state === 'playing' && !` + showsPoster)
	p.SaveScreenshot("element-playing")
}

func TestE2EPublisherSeesItsRoom(t *testing.T) {
	s := harness.StartHLSShow(t, `"title":"Evening news"`, gatewaytest.BinaryOptions{}, gatewaytest.BrowserOptions{})
	p := s.Watch("/publish/show?auto=1&"+harness.TinyCamera+"#token=owner-key", gatewaytest.PageOptions{})
	p.WaitText("#viewers", "0 watching")
	p.WaitText("#room", "Evening news")
	p.Click("#record")
	p.WaitText("#recording", "Recording")
	viewer := s.Watch("/play/show#token=watch-key", gatewaytest.PageOptions{})
	viewer.Until(harness.IsPlaying)
	p.WaitText("#viewers", "1 watching")
	viewer.Click("#open-chat")
	viewer.Chat("Can you <b>hear</b> us?")
	p.WaitText("#messages", "Can you <b>hear</b> us?")
	p.Chat("Loud and clear.")
	viewer.WaitText("#messages", "Loud and clear.")
	p.Run(`void scrollTo(0, 0)`, nil)
	p.SaveScreenshot("publish-room")
	p.Click("#record")
	p.WaitText("#record-line", "The recording is ready.")
	harness.CheckNoPageErrors(t, p.Page, viewer.Page)

	p.Visit(s.URL + "/publish/show?auto=1&publication=guest&" + harness.TinyCamera + "#token=publish-key")
	p.WaitText("#messages", "Loud and clear.")
	p.Until(`q('#record').hidden`)
}
