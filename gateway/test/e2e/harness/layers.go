//go:build e2e && linux

package harness

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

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
	T       *testing.T
	Machine *realtime.Machine
}

// RequestLayer sends or deletes a layer selection.
func (p LayerPage) RequestLayer(method, body string) {
	p.T.Helper()
	req, err := http.NewRequestWithContext(p.T.Context(), method, p.Report().Session+"/layer", strings.NewReader(body))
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
	if resp.StatusCode == http.StatusUnprocessableEntity { // the layers of a stalled publisher are inactive
		p.Machine.Fatalf("%s %s: got %d %s", method, body, resp.StatusCode, text)
	}
	if resp.StatusCode != http.StatusOK {
		p.T.Fatalf("%s %s: got %d %s", method, body, resp.StatusCode, text)
	}
}

// CheckSwitch selects a layer, or deletes the selection if automatic is set, and waits until
// the page plays that layer. The switch must not break the stream: the page must neither miss a
// packet nor request a keyframe.
func (p LayerPage) CheckSwitch(from, to fixture.LayerItem, automatic bool) {
	p.T.Helper()
	before := p.Report().In("video")
	if automatic {
		p.RequestLayer(http.MethodDelete, "")
	} else {
		p.RequestLayer(http.MethodPost, `{"rid":"`+to.RID+`"}`)
	}
	switched := p.Wait(fmt.Sprintf("video %d wide", to.Width), JoinLimit, func(r gatewaytest.Report) bool {
		return r.In("video").FrameWidth == to.Width
	})
	after := p.Wait(fmt.Sprintf("more frames %d wide", to.Width), JoinLimit, func(r gatewaytest.Report) bool {
		return r.In("video").FrameWidth == to.Width && r.Callbacks >= switched.Callbacks+5
	}).In("video")
	if lost, requests := after.PacketsLost-before.PacketsLost, after.PliCount-before.PliCount; lost > 0 || requests > 0 {
		p.Machine.Errorf("from %d to %d wide: got %d lost packets and %d keyframe requests, want none", from.Width, to.Width, lost, requests)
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
