package media_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// TestSimulcastOfOBS posts the three-layer offer of OBS 32.2.2. OBS counts the
// semicolons in the answer's simulcast line up to its CRLF, and stops if there are
// fewer than it offered (spec rows WHIP-SIM-04, -05 and -11).
func TestSimulcastOfOBS(t *testing.T) {
	t.Parallel()
	offer, err := os.ReadFile(filepath.Join(testenv.ModuleDir(t), "internal/rtc/session/testdata/offers/obs-32.2.2-simulcast-3.sdp"))
	if err != nil {
		t.Fatal(err)
	}
	without := strings.ReplaceAll(string(offer), "a=extmap:2 urn:ietf:params:rtp-hdrext:sdes:rtp-stream-id\r\n", "")
	if without == string(offer) {
		without = strings.ReplaceAll(string(offer), "a=extmap:2 urn:ietf:params:rtp-hdrext:sdes:rtp-stream-id\n", "")
	}
	headers := []string{"Content-Type", "application/sdp"}

	n := fixture.Start(t)
	_, resp := n.Post(t, "/whip/obs", "", string(offer))
	_, line, ok := strings.Cut(resp.Body, "a=simulcast:")
	line, _, crlf := strings.Cut(line, "\r\n")
	if !ok || !crlf || line != "recv 0;1;2" {
		t.Errorf("the answer has simulcast:%q\n%s", line, resp.Body)
	}
	if got := n.Do(t, "POST", "/whip/other", headers, without); got.StatusCode != http.StatusUnprocessableEntity || !strings.Contains(got.Body, "/problems/sdp-simulcast") {
		t.Errorf("without the extension: got %d %s", got.StatusCode, got.Body)
	}

	off := fixture.Start(t, func(c *gateway.Config) { c.Simulcast = false })
	for name, sdp := range map[string]string{"with": string(offer), "without": without} {
		_, resp := off.Post(t, "/whip/"+name, "", sdp)
		if strings.Contains(resp.Body, "simulcast") || strings.Contains(resp.Body, "a=rid") || strings.Contains(resp.Body, "rtp-stream-id") {
			t.Errorf("switched off, %s the extension: got\n%s", name, resp.Body)
		}
	}
}

// TestLayersOfOBS plays three layers with a keyframe every two seconds and none on
// request. A switch must happen at the next keyframe (spec row WHEP-LAY-08).
func TestLayersOfOBS(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		const group = 60 // frames
		// The layers have the relative sizes of those of OBS. The fake H.264 carries no
		// readable resolution.
		var layers []func(int) []byte
		var published atomic.Int64 // the newest frame; the viewer may be far behind it
		for i := range 3 {
			fake := gatewaytest.FakeH264(group, 2000*(3-i))
			layers = append(layers, func(n int) []byte {
				published.Store(int64(n))
				return gatewaytest.Numbered(fake(n), n, i)
			})
		}
		n := fixture.Start(t)
		obs, err := fixture.StartSimulatedOBS(t, gatewaytest.OBSOptions{URL: n.LocalURL() + "/whip/obs", HTTP: n.Client, Layers: layers})
		if err != nil {
			t.Fatal(err)
		}
		fixture.WaitLive(t, n.LocalURL(), "obs")
		testwait.Eventually(t, "three layers", func() bool {
			return strings.Count(n.Do(t, "GET", "/v1/rooms/obs/publications", nil, "").Body, `"active":true`) == 3
		})
		v := &fixture.LayerViewer{PacketViewer: gatewaytest.ViewPackets(t, n.LocalURL(), "obs", fixture.CodecNamed(t, "H264")), T: t, Layer: -1}
		v.WaitFrames(0, 30)
		for _, c := range []struct {
			body  string
			layer int
		}{{`{"rid":"2"}`, 2}, {`{"rid":"1"}`, 1}, {`{}`, 0}} {
			v.SelectLayer(n, c.body)
			requestedAt := int(published.Load())
			v.WaitFrames(c.layer, 1)
			if got, _ := gatewaytest.LayerOf(v.Last); got%group != 0 || got > requestedAt+group {
				t.Errorf("%s at frame %d: the layer began with frame %d", c.body, requestedAt, got)
			}
			v.WaitFrames(c.layer, 10)
		}
		if v.Longest > 100*time.Millisecond {
			t.Errorf("the longest step between two frames was %v", v.Longest)
		}
		if err := obs.Stop(); err != nil {
			t.Error(err)
		}
		t.Logf("%+v", obs.Report())
	})
}
