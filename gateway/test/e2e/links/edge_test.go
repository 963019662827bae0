//go:build e2e && long && linux

package links_test

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// relay is a cluster of two nodes. The publisher connects to one, and the viewer to the other.
type relay struct{ whip, origin, edge string }

func (r *relay) start(t *testing.T, in *gatewaytest.Namespace) (whip, whep string) {
	t.Helper()
	const originAddress, edgeAddress = "127.0.0.1:7001", "127.0.0.1:7002" // the namespace is the test's own
	node := func(flags ...string) string {
		whip, _ := sluice(gatewaytest.Build(t), append(flags, "--relay", "always", "--join", originAddress)...)(t, in)
		url, client := strings.TrimSuffix(whip, "/whip/show"), in.Client()
		defer client.CloseIdleConnections()
		gatewaytest.Eventually(t, "the node is ready", func() bool {
			response, err := client.Get(url + "/readyz")
			return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
		})
		return url
	}
	r.origin = node("--cluster", originAddress, "--bootstrap-expect", "1")
	r.edge = node("--cluster", edgeAddress)
	r.whip = r.origin + "/whip/show"
	return r.whip, r.edge + "/whep/show"
}

// request sends JSON from the server's namespace.
func (s *session) request(t *testing.T, method, url, body string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Content-Type", "application/json")
	client := s.server.Client()
	defer client.CloseIdleConnections()
	response, err := client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if text, err := io.ReadAll(response.Body); err != nil || response.StatusCode >= 300 {
		t.Fatalf("%s %s: got %s, %q and %v", method, url, response.Status, text, err)
	}
}

func TestE2ERedundancyOnAnEdgeOutlastsChangesOfTheSource(t *testing.T) {
	const loss, frames = 0.06, 150
	large, audio := harness.EncodeMedia(t)
	layers := []func(int) []byte{gatewaytest.LoopH264(large), gatewaytest.LoopH264(harness.EncodeVideo(t, "320x180", "400k", 60))}
	var (
		way gatewaytest.Way
		obs *gatewaytest.OBS
		r   relay
	)
	startOBS := func() {
		var err error
		obs, err = gatewaytest.StartOBS(t.Context(), gatewaytest.OBSOptions{
			URL: r.whip, HTTP: way.HTTP, Settings: way.Tune, Layers: layers, Audio: func(n int) []byte { return audio[n%len(audio)] },
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	s := startSession(t, r.start, func(t *testing.T, from *gatewaytest.Namespace, _ string) {
		t.Helper()
		way = wayFrom(t, from)
		startOBS()
		t.Cleanup(func() { _ = obs.Stop() })
	}, false, 1)
	s.join(t, func() { faults{rtt: 120 * ms, loss: loss}.apply(t, s.downlink, 1) })
	if !strings.HasPrefix(s.url, r.edge+"/") {
		t.Fatalf("got the session %s, want one on the edge %s", s.url, r.edge)
	}
	check := func(when string, width int) {
		t.Helper()
		resumed := s.page.Wait("the picture "+when, harness.JoinLimit, func(r gatewaytest.Report) bool { return r.In("video").FrameWidth == width })
		before := s.decode(resumed.In("video").FramesDecoded + frames)
		fec := s.repairs("video").FECPacketsReceived
		after := s.decode(before.In("video").FramesDecoded + frames)
		fec = s.repairs("video").FECPacketsReceived - fec
		concealed := after.In("audio").ConcealedSince(before.In("audio"))
		t.Logf("%s: %d packets of FlexFEC, %.1f %% of the audio concealed", when, fec, concealed)
		if fec == 0 || concealed > 100*loss/2 {
			t.Errorf("%s: want FlexFEC, and at most half of the link's loss in the audio", when)
		}
	}
	check("at first", 640)

	publication := r.origin + "/v1/rooms/show/publications/main"
	s.request(t, http.MethodPatch, publication, `{"muted":{"audio":true,"video":true}}`)
	harness.Pause(t, 2000*ms)
	s.request(t, http.MethodPatch, publication, `{"muted":{"audio":false,"video":false}}`)
	check("after a mute", 640)

	if err := obs.Stop(); err != nil {
		t.Fatal(err)
	}
	startOBS()
	check("with a new publisher", 640)

	s.request(t, http.MethodPost, s.url+"/layer", `{"encodingId":"1"}`)
	check("on another layer", 320)
	harness.CheckNoPageErrors(t, s.page)
}
