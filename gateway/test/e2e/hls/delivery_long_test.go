//go:build e2e && long && linux

package hls_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/hlstest"
)

// playBehindNginx lets one viewer and then a crowd play a number of parts, and checks that the
// crowd does not add to the origin's load.
func playBehindNginx(t *testing.T, n *gatewaytest.Binary, crowd int, parts int64, renditions ...string) (one, many hlsProgress) {
	t.Helper()
	audience := newHLSAudience(t, gatewaytest.StartNginx(t, n.URL).URL)
	play := func(viewers int) (p hlsProgress, requestsPerPart float64) {
		for len(audience.viewers) < viewers {
			audience.add(t, renditions...)
			harness.Pause(t, 3*time.Millisecond) // real viewers do not poll in step
		}
		audience.await(t, 18)
		before := harness.Metric(t, n, "sluice_hls_requests_total")
		p = audience.await(t, parts)
		requests := harness.Metric(t, n, "sluice_hls_requests_total") - before
		t.Logf("%d viewers: %.1f origin requests a second; each got %d to %d parts", viewers, requests/p.took.Seconds(), p.fewest, p.most)
		return p, requests / float64(p.most)
	}
	one, alone := play(1)
	many, together := play(crowd)
	t.Logf("%d viewers cause %.2f times the origin requests of one", crowd, together/alone)
	if together > 1.2*alone {
		t.Errorf("got %.2f origin requests for each part, want at most 1.2 times the %.2f of one viewer", together, alone)
	}
	return one, many
}

func TestE2EHLSAudienceBehindNginx(t *testing.T) {
	t.Parallel()
	n := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{"--turn", "off", "--ffmpeg", "off"}})
	harness.Request(t, 201, "POST", n.URL+"/v1/rooms", `{"name":"demo","hls":true}`)
	gatewaytest.PublishClips(t, n.URL+"/whip/demo", gatewaytest.Way{}, fixture.HLSVideo(), fixture.HLSAudio())
	harness.AwaitRoom(t, n, "demo")
	playBehindNginx(t, n, 100, 48, fixture.HLSRenditions("demo", harness.FetchText(t, n.URL+fixture.HLSIndex))...)
}

// TestE2EHLSOwnerCrash kills a room's owner. Once the publisher is back, another node
// serves a new generation, also to a player that reloads its old playlist.
func TestE2EHLSOwnerCrash(t *testing.T) {
	t.Parallel()
	c := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{Flags: []string{"--ffmpeg", gatewaytest.Tool(t, "ffmpeg")}})
	owner, next, edge := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	harness.Request(t, 201, "POST", owner.URL+"/v1/rooms", `{"name":"demo","hls":true}`)
	small := gatewaytest.FFmpegOptions{Size: "160x90", Bitrate: "100k", GOP: 30}
	gatewaytest.StartFFmpeg(t, owner.URL+"/whip/demo", small)
	plays := func() bool {
		status, _, _ := c.Ask(t.Context(), "GET", edge.URL+fixture.HLSIndex, "")
		return status == http.StatusOK
	}
	gatewaytest.Eventually(t, "the room plays", plays)
	old := fixture.HLSRenditions("demo", harness.FetchText(t, edge.URL+fixture.HLSIndex))[0]
	before := harness.FetchText(t, edge.URL+old)
	p := fixture.HLSParse(old, before)
	owner.Kill()
	killed := time.Now()
	gatewaytest.Eventually(t, "the owner is known to be dead", func() bool {
		status, _, _ := c.Ask(t.Context(), "GET", next.URL+"/v1/rooms/demo/placement", "")
		return status == http.StatusNotFound
	})
	gatewaytest.StartFFmpeg(t, next.URL+"/whip/demo", small)
	gatewaytest.Eventually(t, "the room plays again", plays)
	t.Logf("the room plays again %v after the crash", time.Since(killed).Round(100*time.Millisecond))
	harness.Request(t, 404, "GET", edge.URL+p.Reload(p.MSN+2, 0), "")
	after := harness.FetchText(t, edge.URL+old)
	if now := fixture.HLSParse(old, after); now.MSN <= p.MSN {
		t.Errorf("the old playlist leads to segment %d, want one after %d", now.MSN, p.MSN)
	}
	if err := hlstest.CheckRestart([]byte(before), []byte(after)); err != nil {
		t.Error(err)
	}
	for _, ffmpeg := range gatewaytest.FFmpegs(t) {
		hlsDecode(t, ffmpeg, edge.URL+fixture.HLSIndex)
	}
}
