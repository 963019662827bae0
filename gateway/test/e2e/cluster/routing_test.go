//go:build e2e && long && linux

package cluster_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// offerJS is a minimal client for a page. It leaves redirects to the browser.
const offerJS = `(async (url, token, publish) => {
  const pc = new RTCPeerConnection();
  if (publish) {
    const stream = await navigator.mediaDevices.getUserMedia({ audio: true, video: { width: 320, height: 180, frameRate: 15 } });
    for (const track of stream.getTracks()) pc.addTransceiver(track, { direction: 'sendonly', streams: [stream] });
  } else {
    for (const kind of ['audio', 'video']) pc.addTransceiver(kind, { direction: 'recvonly' });
  }
  await pc.setLocalDescription();
  const headers = { 'Content-Type': 'application/sdp' };
  if (token) headers.Authorization = 'Bearer ' + token;
  const response = await fetch(url, { method: 'POST', headers, body: pc.localDescription.sdp });
  const sdp = await response.text();
  if (response.status !== 201) throw new Error(response.status + ' ' + sdp);
  await pc.setRemoteDescription({ type: 'answer', sdp });
  window.kept = pc;
  return { session: response.headers.get('Location'), redirected: response.redirected };
})(%q, %q, %t)`

const routingToken = "routing-key-of-all"

// TestE2ERouting is acceptance test A11: clients publish and play through a node that
// does not own the room, by redirect and by proxy, with the token in the header and in
// the query.
func TestE2ERouting(t *testing.T) {
	tokens := filepath.Join(t.TempDir(), "tokens")
	if err := os.WriteFile(tokens, []byte(routingToken+" * publish,subscribe,admin\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	film, _ := harness.EncodeMedia(t)
	for _, mode := range []struct {
		name    string
		proxied bool
	}{{"redirected", false}, {"proxied", true}} {
		t.Run(mode.name, func(t *testing.T) {
			c := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{
				Proxied: mode.proxied, Flags: []string{"--auth-token-file", tokens, "--auth-allow-query"},
			})
			site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Type", "text/html")
				_, _ = io.WriteString(w, "<!doctype html><title>Third-party page</title>") // the browser reports a failure
			}))
			defer site.Close()
			h := &routingCluster{page: site.URL, c: c, browser: gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}), video: gatewaytest.LoopH264(film)}
			h.settle(t, mode.proxied)
			for _, in := range []string{"header", "query"} {
				startTime := time.Now()
				h.tryAll(t, in, mode.proxied)
				t.Logf("A11: %s, token in the %s: Chromium, curl, ffmpeg and an OBS-shaped publisher, a Chromium and a curl that play: all are at the owner, in %v",
					mode.name, in, time.Since(startTime).Round(time.Millisecond))
			}
		})
	}
}

// routingCluster is a cluster in which n1 owns the room and clients contact n2.
type routingCluster struct {
	c       *gatewaytest.Cluster
	browser *gatewaytest.Browser
	video   func(int) []byte
	page    string // a third-party page, because the node's pages contact no other origin
}

// curl posts an offer with curl and returns the final status and the number of
// redirects.
func (h *routingCluster) curl(t *testing.T, url, token string, direction webrtc.RTPTransceiverDirection) string {
	t.Helper()
	args := []string{"--silent", "--show-error", "--location", "--output", "/dev/null", "--write-out", "%{http_code} %{num_redirects}", "--header", "Content-Type: application/sdp", "--data-binary", "@-"}
	if token != "" {
		args = append(args, "--header", "Authorization: Bearer "+token)
	}
	cmd := exec.CommandContext(t.Context(), "curl", append(args, url)...)
	cmd.Stdin = strings.NewReader(fixture.Offer(t, direction))
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("curl: %v: %s", err, out)
	}
	return string(out)
}

// settle makes n1 the room's owner and waits until n2 redirects or proxies as
// configured.
func (h *routingCluster) settle(t *testing.T, proxied bool) {
	t.Helper()
	if got := h.curl(t, h.c.Nodes[0].URL+"/whip/demo/first", routingToken, webrtc.RTPTransceiverDirectionSendonly); got != "201 0" {
		t.Fatalf("the first publisher: got %s, want 201 and no redirect", got)
	}
	want := map[bool]string{false: "201 1", true: "201 0"}[proxied]
	testwait.Eventually(t, "n2 redirects or proxies offers as configured", func() bool {
		return h.curl(t, h.c.Nodes[1].URL+"/whip/demo/second", routingToken, webrtc.RTPTransceiverDirectionSendonly) == want
	})
}

func (h *routingCluster) tryAll(t *testing.T, in string, proxied bool) {
	t.Helper()
	base, token, query := h.c.Nodes[1].URL, routingToken, ""
	if in == "query" {
		token, query = "", "?token="+routingToken
	}
	at := func(kind, name string) string { return base + "/" + kind + "/demo/" + name + "-" + in + query }
	want := map[bool]string{false: "201 1", true: "201 0"}[proxied]
	if got := h.curl(t, at("whip", "curl"), token, webrtc.RTPTransceiverDirectionSendonly); got != want {
		t.Errorf("curl publishes: got %s, want %s", got, want)
	}
	ffmpeg := gatewaytest.StartFFmpeg(t, at("whip", "ffmpeg"), gatewaytest.FFmpegOptions{Size: "320x180", FPS: 15, GOP: 15, Token: token})
	obs, err := gatewaytest.StartOBS(t.Context(), gatewaytest.OBSOptions{URL: at("whip", "obs"), Token: token, Video: h.video})
	if err != nil {
		t.Fatalf("OBS: %v", err)
	}
	page := h.browser.Open(h.page, gatewaytest.PageOptions{})
	h.offer(t, page, at("whip", "chromium"), token, true, proxied)
	for _, name := range []string{"ffmpeg", "obs", "chromium"} {
		testwait.Eventually(t, name+" is live on the owner", func() bool { return h.isLive(t, name+"-"+in) })
	}
	if got := h.curl(t, at("whep", "chromium"), token, webrtc.RTPTransceiverDirectionRecvonly); got != want {
		t.Errorf("curl plays: got %s, want %s", got, want)
	}
	viewer := h.browser.Open(h.page, gatewaytest.PageOptions{})
	h.offer(t, viewer, at("whep", "chromium"), token, false, proxied)
	viewer.Wait("frames decoded", harness.JoinLimit, func(r gatewaytest.Report) bool { return r.In("video").FramesDecoded > 10 })
	for _, p := range []*gatewaytest.Page{viewer, page} {
		p.Close()
	}
	if err := obs.Stop(); err != nil {
		t.Errorf("OBS: %v", err)
	}
	_ = ffmpeg.Stop() // ffmpeg reports the signal as a failure
}

// offer publishes or plays from a page.
func (h *routingCluster) offer(t *testing.T, page *gatewaytest.Page, url, token string, publish, proxied bool) {
	t.Helper()
	var got struct {
		Session    string
		Redirected bool
	}
	page.Eval(fmt.Sprintf(offerJS, url, token, publish), &got)
	if got.Redirected == proxied || !strings.Contains(got.Session, "/s/n1.") {
		t.Errorf("%s: got %+v, want a session at n1", url, got)
	}
}

// IsLive reports whether the third node lists the publication as live on the owner.
func (h *routingCluster) isLive(t *testing.T, name string) bool {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, h.c.Nodes[2].URL+"/v1/rooms/demo/publications/"+name, nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+routingToken)
	resp, err := h.c.HTTP().Do(r)
	if err != nil {
		t.Fatal(err)
	}
	body, err := io.ReadAll(resp.Body)
	_ = resp.Body.Close() // it was read, or failed
	if err != nil {
		t.Fatal(err)
	}
	var pub struct {
		Live    bool
		Session string
	}
	return json.NewDecoder(bytes.NewReader(body)).Decode(&pub) == nil && pub.Live && strings.HasPrefix(pub.Session, "n1.")
}
