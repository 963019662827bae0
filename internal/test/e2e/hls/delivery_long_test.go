//go:build e2e && long && linux

package hls_test

import (
	"cmp"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/hlstest"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

var hlsVariant = regexp.MustCompile(`[:,]BANDWIDTH=(\d+).*\n(.+)`)

// hlsStartLadder publishes a small picture with ffmpeg to a room with one rung and AAC. It
// returns the audio rendition, and the video renditions from the lowest up.
func hlsStartLadder(t *testing.T) (n *gatewaytest.Binary, audio string, video []string) {
	t.Helper()
	n = gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{
		"--turn", "off", "--ffmpeg", gatewaytest.Tool(t, "ffmpeg"), "--transcode-ladder", "180:200k", "--transcode-slots", "1",
	}})
	harness.Request(t, 201, "POST", n.URL+"/v1/rooms", `{"name":"demo","hls":true,"transcode":"auto"}`)
	gatewaytest.StartFFmpeg(t, n.URL+"/whip/demo", gatewaytest.FFmpegOptions{Size: "480x270", FPS: 15, GOP: 30, Bitrate: "500k"})
	harness.AwaitRoom(t, n, "demo")
	var index string
	// The transcoder has a low priority, so on a busy machine it starts late.
	for deadline := time.Now().Add(3 * time.Minute); len(hlsVariant.FindAllString(index, -1)) < 2; harness.Pause(t, 200*time.Millisecond) {
		_, index = fixture.Get(t, http.DefaultClient, n.URL+fixture.HLSIndex)
		if time.Now().After(deadline) {
			t.Fatalf("got %s, want a playlist with the rung", index)
		}
	}
	if !strings.Contains(index, "mp4a.40.2") {
		t.Fatalf("got %s, want AAC", index)
	}
	variants := hlsVariant.FindAllStringSubmatch(index, -1)
	bandwidth := func(v []string) int { n, _ := strconv.Atoi(v[1]); return n }
	slices.SortFunc(variants, func(a, b []string) int { return bandwidth(a) - bandwidth(b) })
	for _, v := range variants {
		video = append(video, "/hls/demo/"+v[2])
	}
	return n, fixture.HLSRenditions("demo", index)[0], video
}

// TestE2EHLSAudienceBehindNginx compares the origin's load under 1 and 1,000 viewers.
func TestE2EHLSAudienceBehindNginx(t *testing.T) {
	const period, holdBack = 20 * time.Second, 1500 * time.Millisecond
	n, audio, video := hlsStartLadder(t)
	audience := newHLSAudience(t, gatewaytest.StartNginx(t, n.URL).URL)
	var requests, parts []float64
	for _, viewers := range []int{1, testwait.Size(100, 1000)} {
		for len(audience.viewers) < viewers {
			audience.add(t, audio, video[0])
			harness.Pause(t, 3*time.Millisecond)
		}
		audience.await(t, 30)
		before := harness.Metric(t, n, "sluice_hls_requests_total")
		fewest, longest := audience.measure(t, period)
		requests, parts = append(requests, harness.Metric(t, n, "sluice_hls_requests_total")-before), append(parts, float64(fewest))
		t.Logf("%d viewers: %.1f origin requests a second; each got at least %d parts, with a longest pause of %v",
			viewers, requests[len(requests)-1]/period.Seconds(), fewest, longest.Round(time.Millisecond))
		if longest > testwait.Limit(holdBack) {
			t.Errorf("a viewer waited %v for a part and would have stalled", longest)
		}
	}
	ratio := requests[1] / requests[0]
	t.Logf("%d viewers cause %.2f times the origin requests of one", len(audience.viewers), ratio)
	if ratio > 1.2 || parts[0] < 100 || parts[1] < 0.9*parts[0] {
		t.Errorf("got the ratio %.2f and %v parts, want at most 1.2 with every viewer keeping up", ratio, parts)
	}
}

// TestE2EHLSMemory watches a node that transcodes, makes AAC and serves changing viewers.
// SLUICE_SOAK sets the time after the warm-up, such as 30m.
func TestE2EHLSMemory(t *testing.T) {
	t.Parallel()
	const warmUp, round = 150 * time.Second, 15 * time.Second // the packager and the cache keep 60 s each
	soak, err := time.ParseDuration(cmp.Or(os.Getenv("SLUICE_SOAK"), "3m"))
	if err != nil {
		t.Fatal(err)
	}
	n, audio, video := hlsStartLadder(t)
	// watch returns the least of each figure in its last minute, which excludes passing peaks.
	watch := func(period time.Duration) (least [4]float64) {
		var samples [][4]float64
		for end := time.Now().Add(period); len(samples) == 0 || time.Now().Before(end); {
			audience := newHLSAudience(t, n.URL)
			for i := range 6 {
				audience.add(t, audio, video[i%len(video)])
			}
			if parts, _ := audience.measure(t, round); parts < 45 {
				t.Errorf("a viewer got %d parts in %v, want about 90", parts, round)
			}
			audience.close()
			if t.Failed() {
				t.FailNow()
			}
			heap := harness.LiveHeap(t, n)
			_, resident := n.GroupUsage(t)
			samples = append(samples, [4]float64{heap / (1 << 20), float64(resident) / (1 << 20), harness.Metric(t, n, "go_goroutines"), harness.Metric(t, n, "process_open_fds")})
		}
		for i := range least {
			least[i] = slices.MinFunc(samples[max(0, len(samples)-4):], func(a, b [4]float64) int { return cmp.Compare(a[i], b[i]) })[i]
		}
		return least
	}
	watch(warmUp - time.Minute)
	before, after := watch(time.Minute), watch(soak)
	for i, figure := range []struct {
		name  string
		slack float64
	}{{"MiB of live heap", 1}, {"MiB resident, with ffmpeg", 8}, {"goroutines", 2}, {"open files", 2}} {
		t.Logf("after %v: %.1f -> %.1f %s", soak, before[i], after[i], figure.name)
		if after[i] > 1.05*before[i]+figure.slack {
			t.Errorf("%s grew", figure.name)
		}
	}
	gatewaytest.Eventually(t, "the rung still has media", func() bool { return len(fixture.HLSParse(video[0], harness.FetchText(t, n.URL+video[0])).Gaps) == 0 })
	harness.Pause(t, 55*time.Second)
	if got := harness.Metric(t, n, "sluice_hls_packagers"); got != 1 {
		t.Errorf("got %v packagers 55 s after the last request, want 1", got)
	}
	gatewaytest.Eventually(t, "the idle packager has stopped and the cache is empty", func() bool {
		return harness.Metric(t, n, "sluice_hls_packagers") == 0 && harness.Metric(t, n, "sluice_hls_cache_bytes") == 0
	})
}

// TestE2EHLSLongReload blocks for longer than the server's write timeout of 15 s.
func TestE2EHLSLongReload(t *testing.T) {
	t.Parallel()
	nodes := fixture.StartNodes(t, 2, fixture.HLSWithoutFFmpeg)
	nodes[0].CreateRoom(t, "", `{"name":"demo","hls":true}`)
	video := fixture.HLSVideo()
	video.Edit = func(at time.Duration, f *recordingtest.Frame) { // a keyframe every 9 s
		if f.N == 0 && at/time.Second%9 != 0 {
			f.Data = video.Clip.Frames[1]
		}
	}
	fixture.HLSPublish(t, nodes[0], "demo", "", video, fixture.HLSAudio())
	p := fixture.HLSOpen(t, nodes[0])
	p = fixture.HLSParse(p.Path, fixture.HLSGet(t, nodes[0], "", p.Reload(p.MSN+1, 0)).Body) // a segment has just begun
	var reloads sync.WaitGroup
	for _, n := range nodes {
		for _, version := range []fixture.HTTPVersion{fixture.HTTP1, fixture.HTTP2} {
			reloads.Go(func() {
				began := time.Now()
				status, body := fixture.Get(t, version.Client(t), fmt.Sprintf("%s%s?_HLS_msn=%d", n.URL(), p.Path, p.MSN+1))
				if took := time.Since(began); status != http.StatusOK || took < 15*time.Second {
					t.Errorf("%s: got %d %.200s after %v, want 200 after about 18 s", n.Name(), status, body, took)
				}
			})
		}
	}
	reloads.Wait()
}

// TestE2EHLSOwnerStops stops a room's owner as SIGTERM does. No request of a viewer on
// another node may fail, although the room and its publisher move.
func TestE2EHLSOwnerStops(t *testing.T) {
	t.Parallel()
	nodes := fixture.HLSStartCluster(t, func(c *gateway.Config) {
		if c.Node == "n1" {
			c.DrainDeadline = 10 * time.Second
		}
	})
	var audiences []*hlsAudience
	for _, n := range nodes[1:] {
		audience := newHLSAudience(t, n.URL())
		audience.add(t, fixture.HLSRenditions("demo", fixture.HLSGet(t, n, "", fixture.HLSIndex).Body)...)
		audience.await(t, 12)
		audiences = append(audiences, audience)
	}
	if err := nodes[0].Stop(); err != nil {
		t.Fatal(err)
	}
	for _, audience := range audiences {
		audience.await(t, 24)
		t.Logf("the longest pause was %v", time.Duration(audience.viewers[0].pause.Load()).Round(time.Millisecond))
	}
}

// TestE2EHLSOwnerCrash kills a room's owner. Once the publisher is back, another node
// serves a new generation, also to a player that reloads its old playlist.
func TestE2EHLSOwnerCrash(t *testing.T) {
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
