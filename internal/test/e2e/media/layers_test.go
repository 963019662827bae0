//go:build e2e && long && linux

package media_test

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/fixture"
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
			t.Logf("%d layers after %v: %+v", n, time.Since(startTime).Round(time.Millisecond), flowing)
			return flowing
		}
		if time.Since(startTime) > harness.JoinLimit {
			t.Fatalf("timed out waiting for %d layers: %+v", n, all)
		}
		harness.Pause(t, 100*time.Millisecond)
	}
}

// watchLayers opens a viewer and waits for the best layer.
func watchLayers(t *testing.T, b *gatewaytest.Browser, url string, best fixture.LayerItem, sent func() int) harness.LayerPage {
	t.Helper()
	p := harness.LayerPage{Page: b.Open(url+"?fit=0", gatewaytest.PageOptions{}), T: t, Sent: sent}
	p.Wait("the best layer", harness.JoinLimit, func(r gatewaytest.Report) bool {
		return r.Callbacks > 30 && r.In("video").FrameWidth == best.Width
	})
	harness.Pause(t, time.Second)
	return p
}

// TestE2ELayersOfBrowser publishes and plays three layers with Chromium: the best by
// default, then every switch up and down, and back to automatic.
func TestE2ELayersOfBrowser(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{})
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	for _, tt := range []struct {
		codec  string
		rounds int // six switches each
	}{{"VP8", 10}, {"H264", 10}} {
		t.Run(tt.codec, func(t *testing.T) {
			room := "layers-" + strings.ToLower(tt.codec)
			publisher := harness.PublishEncodings(t, b, node, room, "video/"+tt.codec, harness.SimulcastEncodings)
			all := waitLayers(t, node, room, 3)
			small, middle, large := all[0], all[1], all[2]
			p := watchLayers(t, b, node.URL+"/play/"+room, large, harness.EncodedFrames(publisher))
			before, now := p.Report(), large
			for range tt.rounds {
				for _, to := range []fixture.LayerItem{small, large, middle, small, middle, large} {
					p.CheckSwitch(now, to, false)
					now = to
				}
			}
			p.CheckSwitch(large, small, false)
			p.CheckSwitch(small, large, true)
			harness.LogChanges(t, before, p.Report())
			if got := p.Report().In("video").Codec; got != "video/"+tt.codec {
				t.Errorf("the viewer decodes %s", got)
			}
			harness.CheckNoPageErrors(t, p.Page, publisher)
			p.Close()
			publisher.Close()
		})
	}
}

// TestE2ELayersOfOBS switches between layers that have a keyframe every two seconds and
// none on request. A switch waits for the keyframe without freezing the video.
func TestE2ELayersOfOBS(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{})
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	var layers []func(int) []byte
	var sent atomic.Int64
	for _, l := range []struct{ size, rate string }{{"960x540", "1200k"}, {"640x360", "800k"}, {"320x180", "400k"}} {
		layers = append(layers, gatewaytest.LoopH264(harness.EncodeVideo(t, l.size, l.rate, 60)))
	}
	largest := layers[0]
	layers[0] = func(n int) []byte { sent.Add(1); return largest(n) }
	publisher, err := gatewaytest.StartOBS(t.Context(), gatewaytest.OBSOptions{URL: node.URL + "/whip/demo", Token: "dummy", Layers: layers})
	if err != nil {
		t.Fatal(err)
	}
	all := waitLayers(t, node, "demo", 3)
	small, middle, large := all[0], all[1], all[2]
	if small.RID != "2" || middle.RID != "1" || large.RID != "0" {
		t.Errorf("the layers are %+v", all)
	}
	p := watchLayers(t, b, node.URL+"/play/demo", large, func() int { return int(sent.Load()) })
	before := p.Report()
	p.CheckSwitch(large, small, false)
	p.CheckSwitch(small, middle, false)
	p.CheckSwitch(middle, large, false)
	harness.LogChanges(t, before, p.Report())
	harness.CheckNoPageErrors(t, p.Page)
	if err := publisher.Stop(); err != nil {
		t.Error(err)
	}
}

// TestE2ELayersWithinStream checks SVC layers, which are not negotiated: a viewer that
// selects none gets all of them (spec row WHIP-SIM-10).
func TestE2ELayersWithinStream(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{})
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	publisher := harness.PublishEncodings(t, b, node, "svc", "video/VP9", `[{ scalabilityMode: 'L3T3_KEY', maxBitrate: 1000000 }]`)
	// Each frame is counted once per spatial layer.
	sent := func() int { return harness.EncodedFrames(publisher)() / 3 }
	windows, pages, frames := playViewers(t, b, node.URL+"/play/svc", 1, 3*time.Second, gatewaytest.PageOptions{}, sent)
	checkPlays(t, windows, frames)
	out, in := publisher.Report().Out("video"), pages[0].Report().In("video")
	if out.ScalabilityMode != "L3T3_KEY" || in.Codec != "video/VP9" || in.FrameWidth != out.FrameWidth {
		t.Errorf("sent %+v, received %+v", out, in)
	}
	harness.CheckNoPageErrors(t, append(pages, publisher)...)
}
