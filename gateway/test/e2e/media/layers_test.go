//go:build e2e && long && linux

package media_test

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// videoLayers returns the layers of a room's video from the API.
func videoLayers(t *testing.T, node *gatewaytest.Binary, room string) []fixture.LayerItem {
	t.Helper()
	resp, err := http.Get(node.URL + "/v1/rooms/" + room + "/publications")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	var list struct {
		Items []struct {
			Tracks []struct {
				Kind   string
				Layers []fixture.LayerItem
			}
		}
	}
	if err := json.NewDecoder(resp.Body).Decode(&list); err != nil {
		t.Fatal(err)
	}
	for _, item := range list.Items {
		for _, track := range item.Tracks {
			if track.Kind == "video" {
				return track.Layers
			}
		}
	}
	return nil
}

// waitLayers waits until n layers with distinct known sizes are active and returns
// them, smallest first. Browsers start with the lower layers and add others as their
// bandwidth estimate grows.
func waitLayers(t *testing.T, node *gatewaytest.Binary, room string, n int) []fixture.LayerItem {
	t.Helper()
	startTime := time.Now()
	for {
		all := videoLayers(t, node, room)
		flowing := slices.DeleteFunc(slices.Clone(all), func(l fixture.LayerItem) bool { return !l.Active || l.Width == 0 })
		slices.SortFunc(flowing, func(a, b fixture.LayerItem) int { return a.Width - b.Width })
		if len(slices.CompactFunc(slices.Clone(flowing), func(a, b fixture.LayerItem) bool { return a.Width == b.Width })) == n {
			return flowing
		}
		if time.Since(startTime) > harness.JoinLimit {
			t.Fatalf("timed out waiting for %d layers: %+v", n, all)
		}
		harness.Pause(t, 100*time.Millisecond)
	}
}

// startLayerNode starts a node on which only the test changes layers. Suite adapt tests adaptation.
func startLayerNode(t *testing.T) *gatewaytest.Binary {
	t.Helper()
	return gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{"--adapt", "off"}})
}

// watchLayers opens a viewer and waits for the best layer.
func watchLayers(t *testing.T, b *gatewaytest.Browser, node *gatewaytest.Binary, room string, best fixture.LayerItem) harness.LayerPage {
	t.Helper()
	page := b.Open(node.URL+"/play/"+room+"?fit=0", gatewaytest.PageOptions{})
	page.Wait("the best layer", harness.JoinLimit, func(r gatewaytest.Report) bool {
		return r.Callbacks > 15 && r.In("video").FrameWidth == best.Width
	})
	return harness.LayerPage{Page: page, T: t, Machine: realtime.Watch(t)}
}

// slowSimulcast is harness.SimulcastEncodings at a third of the frame rate.
const slowSimulcast = `[
  { rid: 'm', scaleResolutionDownBy: 2, maxBitrate: 120000, maxFramerate: 10 },
  { rid: 'l', scaleResolutionDownBy: 4, maxBitrate: 50000, maxFramerate: 10 },
  { rid: 'h', scaleResolutionDownBy: 1, maxBitrate: 350000, maxFramerate: 10 }]`

// TestE2ELayersOfBrowser publishes and plays three layers with Chromium: the best by
// default, then every switch up and down, and back to automatic.
func TestE2ELayersOfBrowser(t *testing.T) { checkLayersOfBrowser(t, 1) }

// checkLayersOfBrowser makes each of the six switches once in a round.
func checkLayersOfBrowser(t *testing.T, rounds int) {
	t.Helper()
	node := startLayerNode(t)
	for _, codec := range []string{"VP8", "H264"} {
		t.Run(codec, func(t *testing.T) {
			b, room := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}), "layers-"+strings.ToLower(codec)
			publisher := harness.PublishEncodings(t, b, node, room, "video/"+codec, slowSimulcast)
			all := waitLayers(t, node, room, 3)
			small, middle, large := all[0], all[1], all[2]
			p := watchLayers(t, b, node, room, large)
			before, now := p.Report(), large
			for _, to := range append(slices.Repeat([]fixture.LayerItem{small, large, middle, small, middle, large}, rounds), small) {
				waitLayers(t, node, room, 3) // a busy browser suspends layers
				p.CheckSwitch(now, to, false)
				now = to
			}
			p.CheckSwitch(small, large, true)
			harness.LogChanges(t, before, p.Report())
			if got := p.Report().In("video").Codec; got != "video/"+codec {
				t.Errorf("the viewer decodes %s", got)
			}
			harness.CheckNoPageErrors(t, p.Page, publisher)
		})
	}
}

// publishOBSLayers publishes three layers that have a keyframe every two seconds and none on
// request. It returns them, smallest first.
func publishOBSLayers(t *testing.T, node *gatewaytest.Binary, room string) []fixture.LayerItem {
	t.Helper()
	var layers []func(int) []byte
	for _, l := range []struct{ size, rate string }{{"480x270", "600k"}, {"320x180", "400k"}, {"160x90", "200k"}} {
		layers = append(layers, gatewaytest.LoopH264(harness.EncodeVideo(t, l.size, l.rate, 60)))
	}
	startOBS(t, gatewaytest.OBSOptions{URL: node.URL + "/whip/" + room, Token: "dummy", Layers: layers})
	return waitLayers(t, node, room, 3)
}

// TestE2ELayersOfOBS switches between layers whose publisher ignores keyframe requests.
func TestE2ELayersOfOBS(t *testing.T) {
	node, b := startLayerNode(t), gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	all := publishOBSLayers(t, node, "demo")
	small, middle, large := all[0], all[1], all[2]
	if small.RID != "2" || middle.RID != "1" || large.RID != "0" {
		t.Errorf("the layers are %+v", all)
	}
	p := watchLayers(t, b, node, "demo", large)
	before := p.Report()
	p.CheckSwitch(large, small, false)
	p.CheckSwitch(small, middle, false)
	p.CheckSwitch(middle, large, false)
	harness.LogChanges(t, before, p.Report())
	harness.CheckNoPageErrors(t, p.Page)
}

// TestE2ELayersWithinStream checks SVC layers, which are not negotiated: a viewer that
// selects none gets all of them (spec row WHIP-SIM-10).
func TestE2ELayersWithinStream(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{})
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	publisher := harness.PublishEncodings(t, b, node, "svc", "video/VP9", `[{ scalabilityMode: 'L3T3_KEY', maxBitrate: 1000000, maxFramerate: 10 }]`)
	// Each frame is counted once per spatial layer.
	sent := func() int { return harness.EncodedFrames(publisher)() / 3 }
	pages := openViewers(b, node.URL+"/play/svc", 1)
	checkPlays(t, 20, sent, pages...)
	out, in := publisher.Report().Out("video"), pages[0].Report().In("video")
	if out.ScalabilityMode != "L3T3_KEY" || in.Codec != "video/VP9" || in.FrameWidth != out.FrameWidth {
		t.Errorf("sent %+v, received %+v", out, in)
	}
	harness.CheckNoPageErrors(t, append(pages, publisher)...)
}
