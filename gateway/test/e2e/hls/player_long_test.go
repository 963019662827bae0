//go:build e2e && long && linux

package hls_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// startBlockedShow puts the browser behind a firewall that lets only HTTP through: no UDP, no ICE
// over TCP and no TURN. unblock removes the firewall.
func startBlockedShow(t *testing.T) (s harness.HLSShow, unblock func()) {
	t.Helper()
	lab := gatewaytest.NewLab(t)
	srv, cli := lab.Namespace("srv"), lab.Namespace("cli")
	lab.Veth("eth0", cli, netip.MustParsePrefix("10.9.0.2/24"), srv, netip.MustParsePrefix("10.9.0.1/24"))
	s = harness.StartHLSShow(t, `"hls":true,"public":true`, gatewaytest.BinaryOptions{Host: "10.9.0.1", Namespace: srv}, gatewaytest.BrowserOptions{Namespace: cli})
	nft := func(rules string) {
		if out, err := cli.Command(t.Context(), gatewaytest.Tool(t, "nft"), rules).CombinedOutput(); err != nil {
			t.Fatalf("nft: %v: %s", err, out)
		}
	}
	port := netip.MustParseAddrPort(strings.TrimPrefix(s.URL, "http://")).Port()
	nft(fmt.Sprintf("table inet wall { chain out { type filter hook output priority 0; tcp dport %d accept; ip daddr 10.9.0.1 drop; }; }", port))
	s.Publish("main", gatewaytest.FFmpegOptions{})
	gatewaytest.Eventually(t, "the room is live", func() bool { return strings.Contains(s.Call("GET", "/v1/rooms/show", ""), `"live":true`) })
	return s, func() { nft("flush ruleset") }
}

func TestE2EPlayerFallsBackWhenBlocked(t *testing.T) {
	s, unblock := startBlockedShow(t)
	forced := s.Watch("/embed/show?mode=webrtc", gatewaytest.PageOptions{})
	viewer := s.Watch("/embed/show?muted=0", gatewaytest.PageOptions{})
	viewer.Until(harness.PlaysHLS)
	viewer.HearTone()
	viewer.Until(harness.NoAPIRequest)
	forced.Until(`sluice.mode === 'webrtc' && sluice.session.firstFrameMs === null && ` + noHLSRequest)
	forced.Click("#pause")

	viewer.Click("#low-latency")
	viewer.Until(`sluice.mode === 'webrtc'`)
	viewer.Until(harness.PlaysHLS)
	unblock()
	viewer.Run(withoutConnectTimeout, nil)
	viewer.Click("#low-latency")
	viewer.Until(harness.IsPlaying + ` && sluice.mode === 'webrtc'`)
	harness.CheckNoPageErrors(t, viewer.Page)
}

func TestE2EPlayerFallsBackWithoutWebRTCOrCodec(t *testing.T) {
	s := harness.StartHLSShow(t, `"hls":false`, gatewaytest.BinaryOptions{}, gatewaytest.BrowserOptions{})
	s.Publish("main", gatewaytest.FFmpegOptions{})
	for _, browser := range []struct{ reason, setup, refusal string }{
		{"no WebRTC", `delete window.RTCPeerConnection`, "could not set up the connection"},
		{"no common codec", `((add) => { RTCPeerConnection.prototype.addTransceiver = function (kind, init) {
			add.call(this, kind, init).setCodecPreferences(RTCRtpReceiver.getCapabilities(kind).codecs.filter((c) => !/H264/.test(c.mimeType)));
		}; })(RTCPeerConnection.prototype.addTransceiver)`, "This browser cannot play"},
	} {
		for _, hls := range []bool{false, true} {
			s.Call("PATCH", "/v1/rooms/show", fmt.Sprintf(`{"hls":%t}`, hls))
			p := s.Watch("/play/show?autoplay=0&stats=1#token=watch-key", gatewaytest.PageOptions{})
			p.Run(browser.setup, nil)
			p.Click("#resume")
			if hls {
				p.Until(harness.PlaysHLS)
				p.WaitText("#stats", browser.reason)
				s.Call("PATCH", "/v1/rooms/show", `{"hls":false}`)
			}
			p.WaitText("#notice", browser.refusal)
			p.Until(`sluice.mode === 'webrtc'`)
			p.Click("#pause")
			harness.CheckNoPageErrors(t, p.Page)
		}
	}
}

// A viewer that has fallen back is not left waiting when the next publisher sends VP8, which HLS cannot carry.
func TestE2EPlayerLeavesUnavailableHLS(t *testing.T) {
	s := harness.StartHLSShow(t, `"hls":true,"public":true,"max_viewers":1`, gatewaytest.BinaryOptions{}, gatewaytest.BrowserOptions{})
	publisher := s.Publish("main", gatewaytest.FFmpegOptions{})
	first := s.Watch("/embed/show?mode=webrtc", gatewaytest.PageOptions{})
	first.Until(harness.IsPlaying)
	second := s.Watch("/embed/show", gatewaytest.PageOptions{})
	second.Until(harness.PlaysHLS)
	first.Click("#pause")
	_ = publisher.Stop() // ffmpeg reports the signal
	s.Open(s.URL + "/publish/show?auto=1&codec=vp8&width=160&height=90&fps=10#token=publish-key")
	second.Until(harness.IsPlaying + ` && sluice.mode === 'webrtc'`)
	harness.CheckNoPageErrors(t, second.Page)
}

// One HLS viewer of a private room sees it start, end, restart and crash.
func TestE2EPlayerHLSLifecycle(t *testing.T) {
	data := []string{"--data", t.TempDir()}
	s := harness.StartHLSShow(t, `"hls":true`, gatewaytest.BinaryOptions{Flags: data}, gatewaytest.BrowserOptions{})
	p := s.Watch("/play/show?mode=hls", gatewaytest.PageOptions{})
	p.WaitText("#notice", "An invite, a token or a password is needed")
	p.Fill("#token", "watch-key")
	p.Click("#token-form button")
	p.WaitText("#notice", "This stream is offline.")
	publisher := s.Publish("main", gatewaytest.FFmpegOptions{})
	p.Until(harness.PlaysHLS)

	p.Until(`q('#mode').checkVisibility() && q('#low-latency').hidden`)
	p.Click("#open-share")
	p.Until(`q('#share-link').value.endsWith('/play/show?mode=hls') && q('#share-code').value.includes('/embed/show?mode=hls')`)
	p.Click("#share-close")
	p.Click("#mute")
	p.Until(`q('#video').muted`)
	p.Click("#pause")
	p.WaitText("#state", "Paused")
	p.Until(`q('#still').checkVisibility() && q('#video').readyState === 0`)
	p.Click("#resume")
	p.Until(harness.PlaysHLS + ` && q('#video').muted`)
	p.Click("#mute")

	if err := publisher.Stop(); err != nil {
		t.Logf("ffmpeg: %v", err) // it reports the signal
	}
	p.WaitText("#notice", "This stream is offline.")
	publisher = s.Publish("main", gatewaytest.FFmpegOptions{})
	p.Until(harness.PlaysHLS)

	if err := s.Node.Signal(syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	<-s.Node.Done()
	_ = publisher.Stop() // its session is gone
	p.Until(`sluice.session.state !== 'playing'`)
	s.Node = gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: append(data,
		"--turn", ":0", "--http", strings.TrimPrefix(s.URL, "http://"), "--auth-token-file", harness.WriteFileIn(t, t.TempDir(), "keys.txt", []byte(harness.PageKeys)))})
	s.Publish("main", gatewaytest.FFmpegOptions{})
	p.Until(harness.PlaysHLS)
	p.HearTone()
	if r := p.Report(); r.Connections != 0 {
		t.Errorf("got %d peer connections with mode=hls, want none", r.Connections)
	}
	harness.CheckNoPageErrors(t, p.Page)
}

// renewEvery2s makes the page renew its room token early, and collects the tokens of its HLS requests.
const renewEvery2s = `((fetched, setHeader) => {
	window.fetch = async (url, init) => {
		const response = await fetched(url, init);
		if (!String(url).endsWith('/join') || !response.ok) return response;
		return Response.json({...await response.json(), expires: new Date(Date.now() + 2500)}, response);
	};
	window.tokens = new Set();
	XMLHttpRequest.prototype.setRequestHeader = function (name, value) {
		if (name === 'Authorization') tokens.add(value);
		setHeader.call(this, name, value);
	};
})(window.fetch, XMLHttpRequest.prototype.setRequestHeader)`

func TestE2EPlayerHLSRenewsItsToken(t *testing.T) {
	s := harness.StartHLSShow(t, `"hls":true`, gatewaytest.BinaryOptions{}, gatewaytest.BrowserOptions{})
	s.Publish("main", gatewaytest.FFmpegOptions{})
	var invite struct{ ID, Secret string }
	if err := json.Unmarshal([]byte(s.Call("POST", "/v1/rooms/show/invites", `{"grants":["subscribe"]}`)), &invite); err != nil {
		t.Fatal(err)
	}
	p := s.Watch("/embed/show?mode=hls&autoplay=0#invite="+invite.Secret, gatewaytest.PageOptions{})
	p.Run(renewEvery2s, nil)
	p.Click("#resume")
	p.Until(harness.PlaysHLS)
	p.Run(`window.attempts = sluice.session.attempts, tokens.clear()`, nil)
	p.Until(`tokens.size >= 3 && sluice.session.attempts === attempts && ` + harness.PlaysHLS)
	s.Call("DELETE", "/v1/rooms/show/invites/"+invite.ID, "")
	p.WaitText("#notice", "This stream is not available.")
	harness.CheckNoPageErrors(t, p.Page)
}

// The quality menu offers the source and its rungs in both modes.
func TestE2EPlayerQualityOfRungs(t *testing.T) {
	s := harness.StartHLSShow(t, `"hls":true,"public":true,"transcode":"auto"`, gatewaytest.BinaryOptions{Flags: []string{"--transcode-slots", "4"}}, gatewaytest.BrowserOptions{})
	s.Publish("main", gatewaytest.FFmpegOptions{Size: "640x360", FPS: 5, GOP: 5})
	for _, mode := range []string{"webrtc", "hls"} {
		p := s.Watch("/play/show?fit=0&mode="+mode, gatewaytest.PageOptions{})
		p.Until(`q('#quality').checkVisibility() && [...q('#quality').options].slice(1).map((o) => o.text).join() === '360p,180p'`)
		for _, height := range []int{180, 360} {
			p.Run(fmt.Sprintf(`[...q('#quality').options].find((o) => o.text === '%dp').selected = true, q('#quality').dispatchEvent(new Event('change'))`, height), nil)
			p.Until(fmt.Sprintf(`q('#video').videoHeight === %[1]d && q('#quality').selectedOptions[0].text === '%[1]dp' && sluice.session.state === 'playing'`, height))
		}
		p.Run(`q('#quality').selectedIndex = 0, q('#quality').dispatchEvent(new Event('change'))`, nil)
		p.Until(`q('#quality').selectedOptions[0].text.startsWith('Auto (')`)
		p.SaveScreenshot("play-quality-" + mode)
		p.Click("#pause")
		harness.CheckNoPageErrors(t, p.Page)
	}
}

// A plain go build lacks hls.js. The node fetches it from --hlsjs-url, or else the player uses Chromium's own HLS.
func TestE2EPlayerWithoutHLSJS(t *testing.T) {
	program := harness.BuildWithoutHLSJS(t)
	var available atomic.Bool
	cdn := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !available.Load() {
			http.NotFound(w, r)
			return
		}
		http.ServeFile(w, r, filepath.Join(gatewaytest.Root(t), "web", "node_modules", "hls.js", "dist", "hls.min.js"))
	}))
	t.Cleanup(cdn.Close)
	options := gatewaytest.BinaryOptions{Command: []string{program}, Flags: []string{"--hlsjs-url", cdn.URL + "/hls.min.js"}}
	s := harness.StartHLSShow(t, `"hls":true`, options, gatewaytest.BrowserOptions{})
	s.Publish("main", gatewaytest.FFmpegOptions{})
	for _, public := range []bool{false, true} {
		s.Call("PATCH", "/v1/rooms/show", fmt.Sprintf(`{"public":%t}`, public))
		s.AwaitSegments()
		p := s.Watch("/play/show?mode=hls&stats=1"+map[bool]string{false: "#token=watch-key"}[public], gatewaytest.PageOptions{})
		p.Until(harness.PlaysHLS + ` && q('#video').webkitAudioDecodedByteCount > 0 && q('#quality').hidden`)
		p.WaitText("#stats", "HLS (native)")
		p.WaitText("#stats", "hls.js could not be loaded")
		p.SaveScreenshot("play-without-hlsjs")
		p.Click("#pause")
		harness.CheckNoPageErrors(t, p.Page)
	}
	available.Store(true)
	p := s.Watch("/play/show?mode=hls&stats=1", gatewaytest.PageOptions{})
	p.Until(harness.PlaysHLS)
	p.WaitText("#stats", "HLS (hls.js)")
	p.HearTone()
	harness.CheckNoPageErrors(t, p.Page)
}

// A stream without video is no reason to fall back, and plays in both modes.
func TestE2EPlayerAudioOnlyInBothModes(t *testing.T) {
	s := harness.StartHLSShow(t, `"hls":true,"public":true`, gatewaytest.BinaryOptions{}, gatewaytest.BrowserOptions{})
	gatewaytest.StartProcess(t, "ffmpeg", exec.Command(gatewaytest.Tool(t, "ffmpeg"), "-nostdin", "-v", "error", "-re", "-f", "lavfi", "-i", "sine=440:r=48000",
		"-c:a", "libopus", "-ac", "2", "-authorization", "publish-key", "-f", "whip", s.URL+"/whip/show"), nil)
	auto, hls := s.Watch("/play/show", gatewaytest.PageOptions{}), s.Watch("/play/show?mode=hls", gatewaytest.PageOptions{})
	hls.WaitText("#state", "Sound only")
	hls.HearTone()
	auto.WaitText("#state", "Sound only")
	auto.Until(`sluice.mode === 'webrtc' && ` + noHLSRequest)
	harness.CheckNoPageErrors(t, auto.Page, hls.Page)
}

// WebKitGTK unmutes an element whose rate changes. Chromium is the control.
func TestE2EPlayerKeepsItsRateInWebKit(t *testing.T) {
	s := harness.StartHLSShow(t, `"hls":true,"public":true`, gatewaytest.BinaryOptions{}, gatewaytest.BrowserOptions{})
	s.Publish("main", gatewaytest.FFmpegOptions{})
	s.AwaitSegments()
	fallBehind := func(vendor string) harness.Page {
		p := s.Watch("/play/show?mode=hls&autoplay=0", gatewaytest.PageOptions{})
		p.Run(fmt.Sprintf(`Object.defineProperty(navigator, 'vendor', {value: %q}), window.changes = 0, q('#video').addEventListener('ratechange', () => changes++)`, vendor), nil)
		p.Click("#resume")
		p.Until(harness.PlaysHLS + ` && q('#video').getVideoPlaybackQuality().totalVideoFrames > 40`)
		p.Run(`void (q('#video').currentTime -= 0.7)`, nil)
		return p
	}
	webKit := fallBehind("Apple Computer, Inc.")
	fallBehind("Google Inc.").Until(`changes > 0`)
	if got := webKit.Number(`changes`); got != 0 {
		t.Errorf("got %v changes of the rate, want none", got)
	}
}
