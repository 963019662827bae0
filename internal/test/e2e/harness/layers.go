//go:build e2e && linux

package harness

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/fixture"
)

// changeGap is the extra freeze that a layer switch may cause in a browser. The old
// layer continues until the new one starts.
const changeGap = 300 * time.Millisecond

// PublishEncodingsJS publishes a page's fake camera with custom encodings, which the
// publish page does not support.
const PublishEncodingsJS = `(async (room, codec, sendEncodings) => {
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

// SimulcastEncodings defines three layers whose names and order do not reveal the
// largest. Chromium sends no third layer below 960x540.
const SimulcastEncodings = `[
  { rid: 'm', scaleResolutionDownBy: 2, maxBitrate: 250000 },
  { rid: 'l', scaleResolutionDownBy: 4, maxBitrate: 100000 },
  { rid: 'h', scaleResolutionDownBy: 1, maxBitrate: 700000 }]`

// PublishEncodings publishes from a page with the given encodings and waits until it
// sends frames.
func PublishEncodings(t *testing.T, b *gatewaytest.Browser, node *gatewaytest.Binary, room, codec, list string) *gatewaytest.Page {
	t.Helper()
	p := b.Open(node.URL+"/publish/"+room, gatewaytest.PageOptions{})
	p.Eval(fmt.Sprintf(PublishEncodingsJS, room, codec, list), nil)
	p.Wait("frames sent", JoinLimit, func(r gatewaytest.Report) bool {
		return r.State == "connected" && r.Out("video").FramesEncoded > 30
	})
	return p
}

// LayerPage is a play page whose layer the test selects.
type LayerPage struct {
	*gatewaytest.Page
	T    *testing.T
	Sent func() int // frames sent by the publisher
}

// RequestLayer sends or deletes a layer selection. It retries on 422, because on a busy
// machine a layer can be briefly inactive.
func (p LayerPage) RequestLayer(method, body string) {
	p.T.Helper()
	url := p.Report().Session + "/layer"
	for limit := time.Now().Add(JoinLimit); ; Pause(p.T, 200*time.Millisecond) {
		req, err := http.NewRequestWithContext(p.T.Context(), method, url, strings.NewReader(body))
		if err != nil {
			p.T.Fatal(err)
		}
		req.Header.Set("Content-Type", "application/json")
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			p.T.Fatal(err)
		}
		text, err := io.ReadAll(resp.Body)
		if err := errors.Join(err, resp.Body.Close()); err != nil {
			p.T.Fatal(err)
		}
		if resp.StatusCode == http.StatusOK {
			return
		}
		if resp.StatusCode != http.StatusUnprocessableEntity || time.Now().After(limit) {
			p.T.Fatalf("%s %s: got %d %s", method, body, resp.StatusCode, text)
		}
	}
}

// switchResult describes one layer switch.
type switchResult struct {
	took        time.Duration // until frames of the layer were decoded
	gap, before time.Duration // longest freeze during the switch, and in the 500 ms before it
	rate        float64       // publisher's frames per second during the switch
}

// SelectLayer selects a layer, or deletes the selection if automatic is set, and waits
// until frames of the layer's width are decoded.
func (p LayerPage) selectLayer(to fixture.LayerItem, automatic bool) (c switchResult) {
	p.T.Helper()
	sent, startTime := p.Sent(), time.Now()
	if automatic {
		p.RequestLayer(http.MethodDelete, "")
	} else {
		p.RequestLayer(http.MethodPost, `{"rid":"`+to.RID+`"}`)
	}
	p.Wait(fmt.Sprintf("video %d wide", to.Width), JoinLimit, func(r gatewaytest.Report) bool {
		return r.In("video").FrameWidth == to.Width
	})
	c.took = time.Since(startTime)
	Pause(p.T, 600*time.Millisecond)
	c.rate = float64(p.Sent()-sent) / time.Since(startTime).Seconds()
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

// CheckSwitch switches the viewer between two layers and checks the freeze. It retries,
// because a defect shows on every switch and machine load only on some. It does not
// fail if the publisher itself was too slow on every try.
func (p LayerPage) CheckSwitch(from, to fixture.LayerItem, automatic bool) {
	p.T.Helper()
	const tries, pace = 3, 24 // frames per second, of 30
	conclusive := false
	for try := range tries {
		if try > 0 {
			p.selectLayer(from, false)
		}
		c := p.selectLayer(to, automatic)
		p.T.Logf("from %d to %d wide: took %v, longest gap %v, before %v, publisher %.1f/s", from.Width, to.Width,
			c.took.Round(time.Millisecond), c.gap.Round(time.Millisecond), c.before.Round(time.Millisecond), c.rate)
		if c.gap <= changeGap+c.before {
			return
		}
		conclusive = conclusive || c.rate >= pace
	}
	if conclusive {
		p.T.Errorf("from %d to %d wide: each of %d tries froze for more than %v", from.Width, to.Width, tries, changeGap)
	}
}

// LogChanges logs a viewer's decoding statistics between two reports.
func LogChanges(t *testing.T, a, b gatewaytest.Report) {
	t.Helper()
	w, from, to := WindowBetween(a, b), a.In("video"), b.In("video")
	t.Logf("%d frames in %.1f s (%.1f/s), %d keyframes, %d dropped, %d freezes, %d requests for a keyframe, %d packets lost",
		w.Frames, w.Seconds, w.Rate(), to.KeyFramesDecoded-from.KeyFramesDecoded, to.FramesDropped-from.FramesDropped,
		w.Freezes, to.PliCount-from.PliCount, to.PacketsLost-from.PacketsLost)
}
