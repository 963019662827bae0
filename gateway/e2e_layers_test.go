//go:build e2e && long && linux

package gateway_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

// changeGap is the extra freeze that a layer switch may cause in a browser. The old
// layer continues until the new one starts.
const changeGap = 300 * time.Millisecond

// publishEncodingsJS publishes a page's fake camera with custom encodings, which the
// publish page does not support.
const publishEncodingsJS = `(async (room, codec, sendEncodings) => {
  const stream = await navigator.mediaDevices.getUserMedia({ audio: true, video: { width: 960, height: 544, frameRate: 30 } });
  const pc = new RTCPeerConnection();
  pc.addTransceiver(stream.getAudioTracks()[0], { direction: 'sendonly', streams: [stream] });
  const video = pc.addTransceiver(stream.getVideoTracks()[0], { direction: 'sendonly', streams: [stream], sendEncodings });
  video.setCodecPreferences(RTCRtpSender.getCapabilities('video').codecs.filter((c) => c.mimeType === codec || c.mimeType === 'video/rtx'));
  await pc.setLocalDescription();
  const response = await fetch('/whip/' + room, { method: 'POST', headers: { 'Content-Type': 'application/sdp' }, body: pc.localDescription.sdp });
  const sdp = await response.text();
  if (response.status !== 201) throw new Error(response.status + ' ' + sdp);
  await pc.setRemoteDescription({ type: 'answer', sdp });
  const parameters = video.sender.getParameters();
  parameters.degradationPreference = 'maintain-resolution';
  await video.sender.setParameters(parameters);
})(%q, %q, %s)`

// simulcastEncodings defines three layers whose names and order do not reveal the
// largest. Chromium sends no third layer below 960x540.
const simulcastEncodings = `[
  { rid: 'm', scaleResolutionDownBy: 2, maxBitrate: 250000 },
  { rid: 'l', scaleResolutionDownBy: 4, maxBitrate: 100000 },
  { rid: 'h', scaleResolutionDownBy: 1, maxBitrate: 700000 }]`

// publishEncodings publishes from a page with the given encodings and waits until it
// sends frames.
func publishEncodings(t *testing.T, b *gatewaytest.Browser, node *gatewaytest.Binary, room, codec, list string) *gatewaytest.Page {
	t.Helper()
	p := b.Open(node.URL+"/publish/"+room, gatewaytest.PageOptions{})
	p.Eval(fmt.Sprintf(publishEncodingsJS, room, codec, list), nil)
	p.Wait("frames sent", joinLimit, func(r gatewaytest.Report) bool {
		return r.State == "connected" && r.Out("video").FramesEncoded > 30
	})
	return p
}

// videoLayers returns the layers of a room's video from the API.
func videoLayers(t *testing.T, node *gatewaytest.Binary, room string) []layerItem {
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
				Layers []layerItem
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
func waitLayers(t *testing.T, node *gatewaytest.Binary, room string, n int) []layerItem {
	t.Helper()
	startTime := time.Now()
	for {
		all := videoLayers(t, node, room)
		flowing := slices.DeleteFunc(slices.Clone(all), func(l layerItem) bool { return !l.Active || l.Width == 0 })
		slices.SortFunc(flowing, func(a, b layerItem) int { return a.Width - b.Width })
		if len(slices.CompactFunc(slices.Clone(flowing), func(a, b layerItem) bool { return a.Width == b.Width })) == n {
			t.Logf("%d layers after %v: %+v", n, time.Since(startTime).Round(time.Millisecond), flowing)
			return flowing
		}
		if time.Since(startTime) > joinLimit {
			t.Fatalf("timed out waiting for %d layers: %+v", n, all)
		}
		pause(t, 100*time.Millisecond)
	}
}

// layerPage is a play page whose layer the test selects.
type layerPage struct {
	*gatewaytest.Page
	t    *testing.T
	sent func() int // frames sent by the publisher
}

// requestLayer sends or deletes a layer selection. It retries on 422, because on a busy
// machine a layer can be briefly inactive.
func (p layerPage) requestLayer(method, body string) {
	p.t.Helper()
	url := p.Report().Session + "/layer"
	for limit := time.Now().Add(joinLimit); ; pause(p.t, 200*time.Millisecond) {
		req, err := http.NewRequestWithContext(p.t.Context(), method, url, strings.NewReader(body))
		if err != nil {
			p.t.Fatal(err)
		}
		req.Header.Set("Content-Type", "application/json")
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			p.t.Fatal(err)
		}
		text, err := io.ReadAll(resp.Body)
		if err := errors.Join(err, resp.Body.Close()); err != nil {
			p.t.Fatal(err)
		}
		if resp.StatusCode == http.StatusOK {
			return
		}
		if resp.StatusCode != http.StatusUnprocessableEntity || time.Now().After(limit) {
			p.t.Fatalf("%s %s: got %d %s", method, body, resp.StatusCode, text)
		}
	}
}

// switchResult describes one layer switch.
type switchResult struct {
	took        time.Duration // until frames of the layer were decoded
	gap, before time.Duration // longest freeze during the switch, and in the 500 ms before it
	rate        float64       // publisher's frames per second during the switch
}

// selectLayer selects a layer, or deletes the selection if automatic is set, and waits
// until frames of the layer's width are decoded.
func (p layerPage) selectLayer(to layerItem, automatic bool) (c switchResult) {
	p.t.Helper()
	sent, startTime := p.sent(), time.Now()
	if automatic {
		p.requestLayer(http.MethodDelete, "")
	} else {
		p.requestLayer(http.MethodPost, `{"rid":"`+to.RID+`"}`)
	}
	p.Wait(fmt.Sprintf("video %d wide", to.Width), joinLimit, func(r gatewaytest.Report) bool {
		return r.In("video").FrameWidth == to.Width
	})
	c.took = time.Since(startTime)
	pause(p.t, 600*time.Millisecond)
	c.rate = float64(p.sent()-sent) / time.Since(startTime).Seconds()
	frames := p.Frames()
	for i := 1; i < len(frames); i++ {
		waited := frames[i].At.Sub(frames[i-1].At)
		switch at := frames[i].At; {
		case at.After(startTime):
			c.gap = max(c.gap, waited)
		case at.After(startTime.Add(-500 * time.Millisecond)):
			c.before = max(c.before, waited)
		}
	}
	c.gap = max(c.gap, time.Since(frames[len(frames)-1].At))
	return c
}

// checkSwitch switches the viewer between two layers and checks the freeze. It retries,
// because a defect shows on every switch and machine load only on some. It does not
// fail if the publisher itself was too slow on every try.
func (p layerPage) checkSwitch(from, to layerItem, automatic bool) {
	p.t.Helper()
	const tries, pace = 3, 24 // frames per second, of 30
	conclusive := false
	for try := range tries {
		if try > 0 {
			p.selectLayer(from, false)
		}
		c := p.selectLayer(to, automatic)
		p.t.Logf("from %d to %d wide: took %v, longest gap %v, before %v, publisher %.1f/s", from.Width, to.Width,
			c.took.Round(time.Millisecond), c.gap.Round(time.Millisecond), c.before.Round(time.Millisecond), c.rate)
		if c.gap <= changeGap+c.before {
			return
		}
		conclusive = conclusive || c.rate >= pace
	}
	if conclusive {
		p.t.Errorf("from %d to %d wide: each of %d tries froze for more than %v", from.Width, to.Width, tries, changeGap)
	}
}

// watchLayers opens a viewer and waits for the best layer.
func watchLayers(t *testing.T, b *gatewaytest.Browser, url string, best layerItem, sent func() int) layerPage {
	t.Helper()
	p := layerPage{b.Open(url+"?fit=0", gatewaytest.PageOptions{}), t, sent}
	p.Wait("the best layer", joinLimit, func(r gatewaytest.Report) bool {
		return r.Callbacks > 30 && r.In("video").FrameWidth == best.Width
	})
	pause(t, time.Second)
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
			publisher := publishEncodings(t, b, node, room, "video/"+tt.codec, simulcastEncodings)
			all := waitLayers(t, node, room, 3)
			small, middle, large := all[0], all[1], all[2]
			p := watchLayers(t, b, node.URL+"/play/"+room, large, encodedFrames(publisher))
			before, now := p.Report(), large
			for range tt.rounds {
				for _, to := range []layerItem{small, large, middle, small, middle, large} {
					p.checkSwitch(now, to, false)
					now = to
				}
			}
			p.checkSwitch(large, small, false)
			p.checkSwitch(small, large, true)
			logChanges(t, before, p.Report())
			if got := p.Report().In("video").Codec; got != "video/"+tt.codec {
				t.Errorf("the viewer decodes %s", got)
			}
			checkNoPageErrors(t, p.Page, publisher)
			p.Close()
			publisher.Close()
		})
	}
}

// logChanges logs a viewer's decoding statistics between two reports.
func logChanges(t *testing.T, a, b gatewaytest.Report) {
	t.Helper()
	w, from, to := windowBetween(a, b), a.In("video"), b.In("video")
	t.Logf("%d frames in %.1f s (%.1f/s), %d keyframes, %d dropped, %d freezes, %d requests for a keyframe, %d packets lost",
		w.frames, w.seconds, w.rate(), to.KeyFramesDecoded-from.KeyFramesDecoded, to.FramesDropped-from.FramesDropped,
		w.freezes, to.PliCount-from.PliCount, to.PacketsLost-from.PacketsLost)
}

// TestE2ELayersOfOBS switches between layers that have a keyframe every two seconds and
// none on request. A switch waits for the keyframe without freezing the video.
func TestE2ELayersOfOBS(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{})
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	var layers []func(int) []byte
	var sent atomic.Int64
	for _, l := range []struct{ size, rate string }{{"960x540", "1200k"}, {"640x360", "800k"}, {"320x180", "400k"}} {
		layers = append(layers, gatewaytest.LoopH264(encodeVideo(t, l.size, l.rate, 60)))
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
	p.checkSwitch(large, small, false)
	p.checkSwitch(small, middle, false)
	p.checkSwitch(middle, large, false)
	logChanges(t, before, p.Report())
	checkNoPageErrors(t, p.Page)
	if err := publisher.Stop(); err != nil {
		t.Error(err)
	}
}

// TestE2ELayersWithinStream checks SVC layers, which are not negotiated: a viewer that
// selects none gets all of them (spec row WHIP-SIM-10).
func TestE2ELayersWithinStream(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{})
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	publisher := publishEncodings(t, b, node, "svc", "video/VP9", `[{ scalabilityMode: 'L3T3_KEY', maxBitrate: 1000000 }]`)
	// Each frame is counted once per spatial layer.
	sent := func() int { return encodedFrames(publisher)() / 3 }
	windows, pages, frames := playViewers(t, b, node.URL+"/play/svc", 1, 3*time.Second, gatewaytest.PageOptions{}, sent)
	checkPlays(t, windows, frames)
	out, in := publisher.Report().Out("video"), pages[0].Report().In("video")
	if out.ScalabilityMode != "L3T3_KEY" || in.Codec != "video/VP9" || in.FrameWidth != out.FrameWidth {
		t.Errorf("sent %+v, received %+v", out, in)
	}
	checkNoPageErrors(t, append(pages, publisher)...)
}
