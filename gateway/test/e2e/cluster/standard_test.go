//go:build e2e && long && linux

package cluster_test

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// watchGaps keeps the longest time in which the page has decoded no frame, the number and the
// states of its connections, and the statuses of its offers.
const watchGaps = `<script>
  const seen = window.seen = { gap: 0, connections: 0, states: [], statuses: [], last: 0 };
  const [Native, nativeFetch] = [RTCPeerConnection, fetch];
  let pc, decoded;
  window.RTCPeerConnection = class extends Native {
    constructor(...args) {
      super(...args);
      [pc, decoded] = [this, 0];
      seen.connections++;
      this.addEventListener('connectionstatechange', () => seen.states.push(this.connectionState));
    }
  };
  window.addDeadCandidate = () => pc.addIceCandidate({ candidate: 'candidate:9 1 udp 2147483647 127.0.0.1 8188 typ host', sdpMLineIndex: 0 });
  window.fetch = async (...args) => { const r = await nativeFetch(...args); seen.statuses.push(r.status); return r; };
  setInterval(async () => {
    const asked = pc;
    for (const s of (await asked?.getStats().catch(() => null))?.values() ?? []) {
      if (asked !== pc || s.type !== 'inbound-rtp' || !(s.framesDecoded > decoded)) continue;
      if (seen.last) seen.gap = Math.max(seen.gap, performance.now() - seen.last);
      [decoded, seen.last] = [s.framesDecoded, performance.now()];
    }
  }, 50);
</script>`

// serveGuidePlayer serves the player of docs/whep.md, which knows nothing of Sluice, and returns its URL.
// The scripts run before it.
func serveGuidePlayer(t *testing.T, endpoint string, scripts ...string) string {
	t.Helper()
	guide, err := os.ReadFile(filepath.Join(gatewaytest.Root(t), "docs/whep.md"))
	if err != nil {
		t.Fatal(err)
	}
	page := regexp.MustCompile("(?s)```html\n(.*?)```").FindSubmatch(guide)[1]
	return servePage(t, strings.Replace(string(page), "https://sluice.example.org/whep/show", endpoint, 1)+watchGaps+strings.Join(scripts, ""))
}

func servePage(t *testing.T, html string) (url string) {
	t.Helper()
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		_, _ = io.WriteString(w, html)
	}))
	t.Cleanup(site.Close)
	return site.URL
}

type seenByPage struct {
	Gap         float64 // ms
	Connections int
	States      []string
	Statuses    []int
}

// awaitFrame waits until the page decodes a frame, and returns what it has seen.
func awaitFrame(p *gatewaytest.Page) (seen seenByPage) {
	p.Eval(`seen.since = performance.now()`, nil)
	p.WaitFor(`seen.last > seen.since`, testwait.HangGuard)
	p.Eval(`seen`, &seen)
	return seen
}

func startLibdatachannel(t *testing.T, url string) *gatewaytest.Process {
	t.Helper()
	film := gatewaytest.LoopH264(numberedFilm(t))
	var frames [][]byte
	for n := range filmCycle {
		frames = append(frames, film(n))
	}
	text, err := json.Marshal(frames)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "frames.json")
	fixture.WriteFile(t, file, string(text))
	cmd := exec.Command(gatewaytest.Tool(t, "node"), "testdata/publisher.cjs", url, file)
	cmd.Env = append(os.Environ(), "NODE_PATH="+filepath.Join(gatewaytest.Tools(t), "datachannel/node_modules"))
	return gatewaytest.StartProcess(t, "libdatachannel", cmd, nil)
}

// startFFmpegLoop runs the loop of docs/ffmpeg.md.
func startFFmpegLoop(t *testing.T, url string) *gatewaytest.Process {
	t.Helper()
	const loop = `while sleep 0.5; do "$1" -nostdin -loglevel error -re -f lavfi -i testsrc2=s=320x180:r=15 \
		-c:v libx264 -profile:v baseline -preset ultrafast -tune zerolatency -g 15 -f whip "$2"; done`
	return gatewaytest.StartProcess(t, "ffmpeg", exec.Command("sh", "-c", loop, "sh", gatewaytest.Tool(t, "ffmpeg"), url), nil)
}

// The viewers are moved in the last third of the deadline. Without a signal, Chromium would take 15 s
// to report failed, and ffmpeg 30 s to exit.
func TestE2ERollingRestartWithStandardClients(t *testing.T) {
	c := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{Flags: []string{"--drain-deadline", "13s", "--shutdown-delay", "12s"}})
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	encoders, pages := map[string]*gatewaytest.Process{}, map[string]*gatewaytest.Page{}
	for room, start := range map[string]func(*testing.T, string) *gatewaytest.Process{"ffmpeg": startFFmpegLoop, "libdatachannel": startLibdatachannel} {
		encoders[room] = start(t, c.Balancer.URL+"/whip/"+room)
		pages[room] = b.Open(serveGuidePlayer(t, c.Balancer.URL+"/whep/"+room), gatewaytest.PageOptions{Light: true})
		awaitFrame(pages[room])
		pages[room].Eval(`seen.statuses.length = 0`, nil)
	}
	for _, n := range c.Nodes {
		restart(n)
		for _, p := range pages {
			awaitFrame(p)
		}
	}
	for room, p := range pages {
		seen := awaitFrame(p)
		t.Logf("%s: the longest gap is %.0f ms", room, seen.Gap)
		if slices.Contains(seen.States, "disconnected") {
			t.Errorf("%s: got the states %q, want failed without a missed check", room, seen.States)
		}
		if seen.Connections < 2 || seen.Connections > 3 || len(seen.Statuses) != seen.Connections-1 {
			t.Errorf("%s: got %+v, want one or two further connections, each with one offer", room, seen)
		}
		if out := strings.Join(encoders[room].Output(), "\n"); !encoders[room].Running() || strings.Contains(out, "Consent") {
			t.Errorf("%s has stopped for good, or waited for its consent to expire:\n%s", room, out)
		}
	}
}

// A node that stops gives a standard player no time to miss a consent check, which would make it disconnected.
func TestE2EStandardPlayerFailsAtOnce(t *testing.T) {
	for name, nodes := range map[string]int{"single node": 1, "drain": 3} {
		t.Run(name, func(t *testing.T) {
			c := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{Nodes: nodes, Flags: []string{"--drain-deadline", "10s"}})
			c.Publish(c.Nodes[0].URL+"/whip/film", gatewaytest.StartStudio(t, numberedFilm(t)))
			p := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}).Open(serveGuidePlayer(t, c.Balancer.URL+"/whep/film"), gatewaytest.PageOptions{Light: true})
			awaitFrame(p)
			// ICE does not fail while the browser checks another pair, as it does where UDP is blocked.
			p.Eval(`addDeadCandidate()`, nil)
			restart(c.Nodes[0])
			p.WaitFor(`seen.connections > 1`, testwait.HangGuard)
			seen := awaitFrame(p)
			t.Logf("the gap is %.0f ms", seen.Gap)
			if slices.Contains(seen.States, "disconnected") {
				t.Errorf("got the states %q, want failed without a missed check", seen.States)
			}
		})
	}
}

func TestE2EGuidePlayerPlaysStereo(t *testing.T) {
	n := gatewaytest.Start(t)
	gatewaytest.StartProcess(t, "ffmpeg", exec.Command(gatewaytest.Tool(t, "ffmpeg"), "-nostdin", "-loglevel", "error",
		"-re", "-f", "lavfi", "-i", "testsrc2=s=160x90:r=15", "-re", "-f", "lavfi", "-i", "sine=r=48000", "-af", "pan=stereo|c0=c0",
		"-c:v", "libx264", "-profile:v", "baseline", "-tune", "zerolatency", "-g", "15", "-c:a", "libopus", "-f", "whip", n.URL()+"/whip/show"), nil)
	p := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}).Open(serveGuidePlayer(t, n.URL()+"/whep/show"), gatewaytest.PageOptions{Light: true})
	awaitFrame(p)
	p.Eval(`(() => {
		const audio = new AudioContext(), splitter = audio.createChannelSplitter(2);
		audio.createMediaStreamSource(document.querySelector('video').srcObject).connect(splitter);
		const analysers = [0, 1].map((channel) => splitter.connect(audio.createAnalyser(), channel));
		window.peaks = () => analysers.map((analyser) => {
			const samples = new Float32Array(analyser.fftSize);
			analyser.getFloatTimeDomainData(samples);
			return Math.max(...samples);
		});
	})()`, nil)
	p.WaitFor(`(([left, right]) => left > 0.05 && right < left / 10)(peaks())`, testwait.HangGuard)
}
