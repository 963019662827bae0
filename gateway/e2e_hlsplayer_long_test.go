//go:build e2e && long && linux

package gateway_test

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
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// A firewall lets only HTTP through: no UDP, no ICE over TCP and no TURN.
func TestE2EPlayerFallsBackWhenBlocked(t *testing.T) {
	lab := gatewaytest.NewLab(t)
	srv, cli := lab.Namespace("srv"), lab.Namespace("cli")
	lab.Veth("eth0", cli, netip.MustParsePrefix("10.9.0.2/24"), srv, netip.MustParsePrefix("10.9.0.1/24"))
	s := startHLSShow(t, `"hls":true,"public":true`, gatewaytest.BinaryOptions{Host: "10.9.0.1", Namespace: srv}, gatewaytest.BrowserOptions{Namespace: cli})
	nft := func(rules string) {
		if out, err := cli.Command(t.Context(), gatewaytest.Tool(t, "nft"), rules).CombinedOutput(); err != nil {
			t.Fatalf("nft: %v: %s", err, out)
		}
	}
	port := netip.MustParseAddrPort(strings.TrimPrefix(s.url, "http://")).Port()
	nft(fmt.Sprintf("table inet wall { chain out { type filter hook output priority 0; tcp dport %d accept; ip daddr 10.9.0.1 drop; }; }", port))
	s.publish("main", gatewaytest.FFmpegOptions{})
	gatewaytest.Eventually(t, "the room is live", func() bool { return strings.Contains(s.call("GET", "/v1/rooms/show", ""), `"live":true`) })

	forced := s.watch("/embed/show?mode=webrtc", gatewaytest.PageOptions{})
	viewer := s.watch("/embed/show?muted=0", gatewaytest.PageOptions{})
	viewer.until(playsHLS)
	report := viewer.Report()
	took := milliseconds(report.FirstFrame - report.Started)
	t.Logf("first frame %v after the first attempt with WebRTC", took)
	if limit := testwait.Limit(milliseconds(10000)); took > limit {
		t.Errorf("got the first frame after %v, want at most %v", took, limit)
	}
	viewer.hearTone()
	viewer.until(noAPIRequest)
	forced.until(`sluice.mode === 'webrtc' && sluice.session.firstFrameMs === null && ` + noHLSRequest)
	forced.click("#pause")

	viewer.click("#low-latency")
	viewer.until(`sluice.mode === 'webrtc'`)
	viewer.until(playsHLS)
	nft("flush ruleset")
	viewer.click("#low-latency")
	viewer.until(isPlaying + ` && sluice.mode === 'webrtc'`)
	checkNoPageErrors(t, viewer.Page)
}

func TestE2EPlayerFallsBackWithoutWebRTCOrCodec(t *testing.T) {
	s := startHLSShow(t, `"hls":false`, gatewaytest.BinaryOptions{}, gatewaytest.BrowserOptions{})
	s.publish("main", gatewaytest.FFmpegOptions{})
	for _, browser := range []struct{ reason, setup, refusal string }{
		{"no WebRTC", `delete window.RTCPeerConnection`, "could not set up the connection"},
		{"no common codec", `((add) => { RTCPeerConnection.prototype.addTransceiver = function (kind, init) {
			add.call(this, kind, init).setCodecPreferences(RTCRtpReceiver.getCapabilities(kind).codecs.filter((c) => !/H264/.test(c.mimeType)));
		}; })(RTCPeerConnection.prototype.addTransceiver)`, "This browser cannot play"},
	} {
		for _, hls := range []bool{false, true} {
			s.call("PATCH", "/v1/rooms/show", fmt.Sprintf(`{"hls":%t}`, hls))
			p := s.watch("/play/show?autoplay=0&stats=1#token=watch-key", gatewaytest.PageOptions{})
			p.eval(browser.setup, nil)
			p.click("#resume")
			if hls {
				p.until(playsHLS)
				p.waitText("#stats", browser.reason)
				s.call("PATCH", "/v1/rooms/show", `{"hls":false}`)
			}
			p.waitText("#notice", browser.refusal)
			p.until(`sluice.mode === 'webrtc'`)
			p.click("#pause")
			checkNoPageErrors(t, p.Page)
		}
	}
}

// A viewer that has fallen back is not left waiting when the next publisher sends VP8, which HLS cannot carry.
func TestE2EPlayerLeavesUnavailableHLS(t *testing.T) {
	s := startHLSShow(t, `"hls":true,"public":true,"max_viewers":1`, gatewaytest.BinaryOptions{}, gatewaytest.BrowserOptions{})
	publisher := s.publish("main", gatewaytest.FFmpegOptions{})
	first := s.watch("/embed/show?mode=webrtc", gatewaytest.PageOptions{})
	first.until(isPlaying)
	second := s.watch("/embed/show", gatewaytest.PageOptions{})
	second.until(playsHLS)
	first.click("#pause")
	_ = publisher.Stop() // ffmpeg reports the signal
	s.open(s.url + "/publish/show?auto=1&codec=vp8&width=160&height=90&fps=10#token=publish-key")
	second.until(isPlaying + ` && sluice.mode === 'webrtc'`)
	checkNoPageErrors(t, second.Page)
}

// One HLS viewer of a private room sees it start, end, restart and crash.
func TestE2EPlayerHLSLifecycle(t *testing.T) {
	data := []string{"--data", t.TempDir()}
	s := startHLSShow(t, `"hls":true`, gatewaytest.BinaryOptions{Flags: data}, gatewaytest.BrowserOptions{})
	p := s.watch("/play/show?mode=hls", gatewaytest.PageOptions{})
	p.waitText("#notice", "A token or a password is needed")
	p.fill("#token", "watch-key")
	p.click("#token-form button")
	p.waitText("#notice", "The stream has not started yet.")
	publisher := s.publish("main", gatewaytest.FFmpegOptions{})
	p.until(playsHLS)

	p.until(`q('#mode').checkVisibility() && q('#low-latency').hidden`)
	p.click("#open-share")
	p.until(`q('#share-link').value.endsWith('/play/show?mode=hls') && q('#share-code').value.includes('/embed/show?mode=hls')`)
	p.click("#share-close")
	p.click("#mute")
	p.until(`q('#video').muted`)
	p.click("#pause")
	p.waitText("#state", "Paused")
	p.until(`q('#still').checkVisibility() && q('#video').readyState === 0`)
	p.click("#resume")
	p.until(playsHLS + ` && q('#video').muted`)
	p.click("#mute")

	if err := publisher.Stop(); err != nil {
		t.Logf("ffmpeg: %v", err) // it reports the signal
	}
	p.waitText("#notice", "The stream has not started yet.")
	publisher = s.publish("main", gatewaytest.FFmpegOptions{})
	p.until(playsHLS)

	if err := s.node.Signal(syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	<-s.node.Done()
	_ = publisher.Stop() // its session is gone
	p.until(`sluice.session.state !== 'playing'`)
	s.node = gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: append(data,
		"--turn", ":0", "--http", strings.TrimPrefix(s.url, "http://"), "--auth-token-file", writeFileIn(t, t.TempDir(), "keys.txt", []byte(pageKeys)))})
	s.publish("main", gatewaytest.FFmpegOptions{})
	p.until(playsHLS)
	p.hearTone()
	if r := p.Report(); r.Connections != 0 {
		t.Errorf("got %d peer connections with mode=hls, want none", r.Connections)
	}
	checkNoPageErrors(t, p.Page)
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
	s := startHLSShow(t, `"hls":true`, gatewaytest.BinaryOptions{}, gatewaytest.BrowserOptions{})
	s.publish("main", gatewaytest.FFmpegOptions{})
	var invite struct{ ID, Secret string }
	if err := json.Unmarshal([]byte(s.call("POST", "/v1/rooms/show/invites", `{"grants":["subscribe"]}`)), &invite); err != nil {
		t.Fatal(err)
	}
	p := s.watch("/embed/show?mode=hls&autoplay=0#invite="+invite.Secret, gatewaytest.PageOptions{})
	p.eval(renewEvery2s, nil)
	p.click("#resume")
	p.until(playsHLS)
	p.eval(`window.attempts = sluice.session.attempts, tokens.clear()`, nil)
	p.until(`tokens.size >= 3 && sluice.session.attempts === attempts && ` + playsHLS)
	s.call("DELETE", "/v1/rooms/show/invites/"+invite.ID, "")
	p.waitText("#notice", "This stream is not available.")
	checkNoPageErrors(t, p.Page)
}

// The quality menu offers the source and its rungs in both modes.
func TestE2EPlayerQualityOfRungs(t *testing.T) {
	s := startHLSShow(t, `"hls":true,"public":true,"transcode":"auto"`, gatewaytest.BinaryOptions{Flags: []string{"--transcode-slots", "4"}}, gatewaytest.BrowserOptions{})
	s.publish("main", gatewaytest.FFmpegOptions{Size: "640x360", FPS: 10, GOP: 10})
	for _, mode := range []string{"webrtc", "hls"} {
		p := s.watch("/play/show?fit=0&mode="+mode, gatewaytest.PageOptions{})
		p.until(`q('#quality').checkVisibility() && [...q('#quality').options].slice(1).map((o) => o.text).join() === '360p,180p'`)
		for _, height := range []int{180, 360} {
			p.eval(fmt.Sprintf(`[...q('#quality').options].find((o) => o.text === '%dp').selected = true, q('#quality').dispatchEvent(new Event('change'))`, height), nil)
			p.until(fmt.Sprintf(`q('#video').videoHeight === %[1]d && q('#quality').selectedOptions[0].text === '%[1]dp' && sluice.session.state === 'playing'`, height))
		}
		p.eval(`q('#quality').selectedIndex = 0, q('#quality').dispatchEvent(new Event('change'))`, nil)
		p.until(`q('#quality').selectedOptions[0].text.startsWith('Auto (')`)
		p.screenshot("play-quality-" + mode)
		p.click("#pause")
		checkNoPageErrors(t, p.Page)
	}
}

// A plain go build lacks hls.js. The player loads it from --hlsjs-url, or else uses Chromium's own HLS.
func TestE2EPlayerWithoutHLSJS(t *testing.T) {
	absent := map[string]string{}
	for _, name := range []string{"hls.min.js", "hls.js.LICENSE.txt"} {
		absent[filepath.Join(gatewaytest.Root(t), "web", "third_party", name)] = ""
	}
	overlay, err := json.Marshal(map[string]any{"Replace": absent})
	if err != nil {
		t.Fatal(err)
	}
	program := filepath.Join(t.TempDir(), "sluice")
	build := exec.Command("go", "build", "-overlay", writeFileIn(t, t.TempDir(), "overlay.json", overlay), "-o", program, ".")
	build.Dir = gatewaytest.Root(t)
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	var available atomic.Bool
	cdn := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Access-Control-Allow-Origin", "*")
		if !available.Load() {
			http.NotFound(w, r)
			return
		}
		http.ServeFile(w, r, filepath.Join(build.Dir, "web", "node_modules", "hls.js", "dist", "hls.min.js"))
	}))
	t.Cleanup(cdn.Close)
	options := gatewaytest.BinaryOptions{Command: []string{program}, Flags: []string{"--hlsjs-url", cdn.URL + "/hls.min.js"}}
	s := startHLSShow(t, `"hls":true`, options, gatewaytest.BrowserOptions{})
	s.publish("main", gatewaytest.FFmpegOptions{})
	s.call("PATCH", "/v1/rooms/show", `{"public":true}`)
	testwait.Eventually(t, "three segments, which Chromium needs to start", func() bool {
		if !strings.Contains(s.call("GET", "/v1/rooms/show", ""), `"live":true`) {
			return false
		}
		index := strings.Fields(s.call("GET", "/hls/show/index.m3u8", ""))
		return strings.Count(s.call("GET", "/hls/show/"+index[len(index)-1], ""), "#EXTINF") >= 3
	})
	for _, public := range []bool{false, true} {
		s.call("PATCH", "/v1/rooms/show", fmt.Sprintf(`{"public":%t}`, public))
		p := s.watch("/play/show?mode=hls&stats=1"+map[bool]string{false: "#token=watch-key"}[public], gatewaytest.PageOptions{})
		p.until(playsHLS + ` && q('#video').webkitAudioDecodedByteCount > 0 && q('#quality').hidden`)
		p.waitText("#stats", "HLS (native)")
		p.waitText("#stats", "hls.js could not be loaded")
		p.screenshot("play-without-hlsjs")
		p.click("#pause")
		checkNoPageErrors(t, p.Page)
	}
	available.Store(true)
	p := s.watch("/play/show?mode=hls&stats=1", gatewaytest.PageOptions{})
	p.until(playsHLS)
	p.waitText("#stats", "HLS (hls.js)")
	p.hearTone()
	checkNoPageErrors(t, p.Page)
}

// A stream without video is no reason to fall back, and plays in both modes.
func TestE2EPlayerAudioOnlyInBothModes(t *testing.T) {
	s := startHLSShow(t, `"hls":true,"public":true`, gatewaytest.BinaryOptions{}, gatewaytest.BrowserOptions{})
	gatewaytest.StartProcess(t, "ffmpeg", exec.Command(gatewaytest.Tool(t, "ffmpeg"), "-nostdin", "-v", "error", "-re", "-f", "lavfi", "-i", "sine=440:r=48000",
		"-c:a", "libopus", "-ac", "2", "-authorization", "publish-key", "-f", "whip", s.url+"/whip/show"), nil)
	auto, hls := s.watch("/play/show", gatewaytest.PageOptions{}), s.watch("/play/show?mode=hls", gatewaytest.PageOptions{})
	hls.waitText("#state", "Sound only")
	hls.hearTone()
	auto.waitText("#state", "Sound only")
	auto.until(`sluice.mode === 'webrtc' && ` + noHLSRequest)
	checkNoPageErrors(t, auto.Page, hls.Page)
}
