package gateway_test

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pion/rtp"
	"github.com/pion/rtp/codecs"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

const relLayer = "urn:ietf:params:whep:ext:core:layer"

// testLayers returns three simulcast layers. Neither their names nor their order reveal
// the largest.
func testLayers() []*gatewaytest.Layer {
	return []*gatewaytest.Layer{
		{RID: "a", Width: 640, Height: 360}, {RID: "b", Width: 1280, Height: 720}, {RID: "c", Width: 320, Height: 180},
	}
}

// layerViewer checks the packets that one viewer receives.
type layerViewer struct {
	*gatewaytest.PacketViewer
	t       *testing.T
	last    *rtp.Packet
	held    []*rtp.Packet // arrived ahead of an earlier one
	frames  int           // complete frames of the current layer
	layer   int           // -1 before the first frame
	longest time.Duration // longest timestamp step between two frames
	vp8     bool          // also check VP8 picture IDs
}

func viewLayers(t *testing.T, n node, room string) *layerViewer {
	t.Helper()
	v := gatewaytest.ViewPackets(t, n.LocalURL(), room, codecNamed(t, "VP8"))
	return &layerViewer{PacketViewer: v, t: t, layer: -1, vp8: true}
}

// pictureID returns the VP8 picture ID, which browsers rely on (RFC 7741 section 4.2).
func pictureID(t *testing.T, p *rtp.Packet) uint16 {
	t.Helper()
	var d codecs.VP8Packet
	if _, err := d.Unmarshal(p.Payload); err != nil {
		t.Fatalf("%x: %v", p.Payload, err)
	}
	return d.PictureID
}

// receive returns the packet that follows the last one. A node may reorder packets at a change
// of source, so it holds back up to 64 before it returns one that does not follow.
func (v *layerViewer) receive() *rtp.Packet {
	v.t.Helper()
	for {
		i := slices.IndexFunc(v.held, func(p *rtp.Packet) bool { return v.last == nil || int16(p.SequenceNumber-v.last.SequenceNumber) <= 1 })
		if i >= 0 || len(v.held) > 64 {
			i = max(i, 0)
			p := v.held[i]
			v.held = slices.Delete(v.held, i, i+1)
			return p
		}
		select {
		case p := <-v.Packets:
			v.held = append(v.held, p)
		case <-time.After(waitTimeout):
			v.t.Fatal("timed out waiting for a packet")
		}
	}
}

// next reads a packet and checks that its sequence number, timestamp and picture ID
// continue from the previous one, also across a layer switch (spec rows WHEP-PLAY-03
// and WHEP-LAY-09).
func (v *layerViewer) next() {
	v.t.Helper()
	p := v.receive()
	if v.last != nil {
		if p.SequenceNumber != v.last.SequenceNumber+1 || p.SSRC != v.last.SSRC {
			v.t.Fatalf("packet %d of %d follows %d of %d", p.SequenceNumber, p.SSRC, v.last.SequenceNumber, v.last.SSRC)
		}
		step := int32(p.Timestamp - v.last.Timestamp)
		if step < 0 || step > 90000*3/2 || step == 0 && v.last.Marker {
			v.t.Fatalf("the timestamp steps by %d", step)
		}
		v.longest = max(v.longest, time.Duration(step)*time.Second/90000)
		if v.vp8 {
			want := pictureID(v.t, v.last)
			if step != 0 {
				want = (want + 1) & 0x7fff
			}
			if got := pictureID(v.t, p); got != want {
				v.t.Fatalf("got the picture ID %d, want %d", got, want)
			}
		}
	}
	v.last = p
	if !p.Marker {
		return
	}
	frame, layer := gatewaytest.LayerOf(p)
	if layer != v.layer {
		v.layer, v.frames = layer, 0
		v.t.Logf("layer %d from frame %d on", layer, frame)
	}
	v.frames++
}

// waitFrames reads packets until the given number of frames of the layer has arrived.
func (v *layerViewer) waitFrames(layer, frames int) {
	v.t.Helper()
	for limit := time.Now().Add(waitTimeout); v.layer != layer || v.frames < frames; v.next() {
		if time.Now().After(limit) {
			v.t.Fatalf("timed out waiting for layer %d, got layer %d", layer, v.layer)
		}
	}
}

// selectLayer posts a layer selection.
func (v *layerViewer) selectLayer(n node, body string) {
	v.t.Helper()
	_, path, _ := strings.Cut(v.Session.Location(), "/s/")
	if got := n.do(v.t, "POST", "/s/"+path+"/layer", []string{"Content-Type", "application/json"}, body); got.StatusCode != http.StatusOK || got.Body != "" {
		v.t.Fatalf("%s: got %d %s", body, got.StatusCode, got.Body)
	}
}

// TestLayers checks automatic selection of the best layer, manual selection, and the
// fallback when a layer stops.
func TestLayers(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := start(t)
		p := gatewaytest.PublishLayers(t, n.LocalURL(), "sim", testLayers()...)
		waitLive(t, n.LocalURL(), "sim")
		v := viewLayers(t, n, "sim")
		v.waitFrames(1, 30)
		for _, c := range []struct {
			body  string
			layer int
		}{
			{`{"rid":"c"}`, 2},
			{`{"mediaId":"0","rid":"a"}`, 0},
			{`{"mediaId":"0"}`, 1},
			{`{"encodingId":"c","unknown":true}`, 2},
			{`{"maxWidth":700}`, 0},
			{`{}`, 1},
			{`{"maxHeight":200,"maxWidth":700}`, 2},
		} {
			before := time.Now()
			v.selectLayer(n, c.body)
			v.waitFrames(c.layer, 1)
			t.Logf("%s took %v", c.body, time.Since(before).Round(time.Millisecond))
			if took := time.Since(before); took > time.Second {
				t.Errorf("%s: the change took %v", c.body, took)
			}
			v.waitFrames(c.layer, 10)
		}
		_, path, _ := strings.Cut(v.Session.Location(), "/s/")
		if got := n.do(t, "DELETE", "/s/"+path+"/layer", nil, ""); got.StatusCode != http.StatusOK {
			t.Errorf("DELETE: got %d", got.StatusCode)
		}
		v.waitFrames(1, 10)

		p.Pause("b")
		v.waitFrames(0, 10)
		p.Resume("b")
		v.waitFrames(1, 10)
		t.Logf("the longest step between two frames was %v", v.longest)
		for _, rid := range []string{"a", "b", "c"} {
			t.Logf("%d keyframe requests for %s", p.Requests(rid), rid)
		}
	})
}

// TestLayersAreReported checks that the control API and a session's events list the
// layers (spec row WHEP-SSE-16).
func TestLayersAreReported(t *testing.T) {
	t.Parallel()
	n := start(t)
	p := gatewaytest.PublishLayers(t, n.LocalURL(), "listed", testLayers()...)
	waitLive(t, n.LocalURL(), "listed")
	v := viewLayers(t, n, "listed")
	v.waitFrames(1, 45)
	var list struct {
		Items []struct {
			Tracks []struct {
				Kind, Codec string
				Layers      []layerItem
			}
		}
	}
	read := func(text string, out any) {
		t.Helper()
		if err := json.Unmarshal([]byte(text), out); err != nil {
			t.Fatalf("%v: %s", err, text)
		}
	}
	read(n.do(t, "GET", "/v1/rooms/listed/publications", nil, "").Body, &list)
	if len(list.Items) != 1 || len(list.Items[0].Tracks) != 1 || list.Items[0].Tracks[0].Codec != "VP8" {
		t.Fatalf("got %+v", list)
	}
	wantLayers(t, "publications", list.Items[0].Tracks[0].Layers, "b", "")

	_, id, _ := strings.Cut(v.Session.Location(), "/s/")
	events := n.subscribe(t, "/s/"+id+"/events", `["layers"]`)
	stream := openStream(t, http1.client(t), n.LocalURL()+events)
	nextLayers := func() []layerItem {
		t.Helper()
		var media map[string][]layerItem
		read(stream.want(t, "layers").data, &media)
		if len(media) != 1 {
			t.Fatalf("got %+v", media)
		}
		return media["0"]
	}
	// Bit rate changes also cause events, so skip those that do not match.
	waitLayers := func(what string, ok func(layerItem) bool) []layerItem {
		t.Helper()
		for limit := time.Now().Add(waitTimeout); ; {
			items := nextLayers()
			if slices.ContainsFunc(items, ok) {
				return items
			}
			if time.Now().After(limit) {
				t.Fatalf("%s: timed out, last got %+v", what, items)
			}
		}
	}
	wantLayers(t, "first", nextLayers(), "b", "b")
	v.selectLayer(n, `{"rid":"c"}`)
	v.waitFrames(2, 10)
	wantLayers(t, "after a choice", waitLayers("after a choice", func(l layerItem) bool { return l.RID == "c" && l.Selected }), "b", "c")
	p.Pause("a")
	items := waitLayers("a stopped", func(l layerItem) bool { return l.RID == "a" && !l.Active })
	i := slices.IndexFunc(items, func(l layerItem) bool { return l.RID == "a" })
	if items[i].Bitrate != 0 || !items[0].Active {
		t.Errorf("a stopped: got %+v", items)
	}
}

type layerItem struct {
	RID              string
	Width, Height    int
	FPS              float64
	Bitrate          uint64
	Active, Selected bool
}

// wantLayers checks that all three layers are listed as active with their sizes, the
// best first.
func wantLayers(t *testing.T, what string, got []layerItem, best, selected string) {
	t.Helper()
	if len(got) != 3 || got[0].RID != best {
		t.Fatalf("%s: got %+v", what, got)
	}
	for _, l := range testLayers() {
		i := slices.IndexFunc(got, func(g layerItem) bool { return g.RID == l.RID })
		if i < 0 || got[i].Width != l.Width || got[i].Height != l.Height || !got[i].Active || got[i].Bitrate == 0 || got[i].FPS <= 0 || got[i].Selected != (l.RID == selected) {
			t.Errorf("%s: layer %s is not in %+v", what, l.RID, got)
		}
	}
}

// TestLayerRefusals covers spec rows WHEP-LAY-01, -02 and -07.
func TestLayerRefusals(t *testing.T) {
	t.Parallel()
	n := start(t)
	publisher := gatewaytest.PublishLayers(t, n.LocalURL(), "refuse", testLayers()...)
	waitLive(t, n.LocalURL(), "refuse")
	testwait.Eventually(t, "three layers", func() bool {
		return strings.Count(n.do(t, "GET", "/v1/rooms/refuse/publications", nil, "").Body, `"active":true`) == 3
	})
	session, resp := n.post(t, "/whep/refuse", "", offerOf(t, "audio", "video"))
	got := parseLinks(t, resp.Header)
	if got[relLayer] != n.URL()+session+"/layer" || got[relEvents] == "" {
		t.Errorf("the Links are %q", got)
	}
	layer := session + "/layer"
	for _, c := range []struct {
		name, media, body, problem string
		status                     int
	}{
		{"rid", "application/json", `{"mediaId":"1","rid":"a"}`, "", 200},
		{"no media", "application/json; charset=utf-8", `{"rid":"a"}`, "", 200},
		{"empty selection", "application/json", `{}`, "", 200},
		{"the only temporal layer", "application/json", `{"temporalLayerId":0,"maxTemporalLayerId":3}`, "", 200},
		{"unknown rid", "application/json", `{"rid":"x"}`, "layer-unknown", 422},
		{"two rids", "application/json", `{"rid":"a","encodingId":"b"}`, "layer-unknown", 422},
		{"media that is audio", "application/json", `{"mediaId":"0","rid":"a"}`, "layer-unknown", 422},
		{"unknown media", "application/json", `{"mediaId":"7"}`, "layer-unknown", 422},
		{"media that is no number", "application/json", `{"mediaId":"video"}`, "layer-unknown", 422},
		{"limit below all layers", "application/json", `{"maxWidth":10}`, "layer-unknown", 422},
		{"no such spatial layer", "application/json", `{"spatialLayerId":1}`, "layer-unknown", 422},
		{"layer above the maximum", "application/json", `{"temporalLayerId":1,"maxTemporalLayerId":0}`, "layer-unknown", 422},
		{"keys without quotes", "application/json", `{mediaId:"0"}`, "json-malformed", 400},
		{"an array", "application/json", `["a"]`, "json-malformed", 400},
		{"null", "application/json", `null`, "json-malformed", 400},
		{"a number for a rid", "application/json", `{"rid":1}`, "json-malformed", 400},
		{"no body", "application/json", ``, "json-malformed", 400},
		{"the draft's own example", "application/sjon", `{"rid":"a"}`, "media-type", 415},
		{"no type", "", `{"rid":"a"}`, "media-type", 415},
	} {
		t.Run(c.name, func(t *testing.T) {
			var headers []string
			if c.media != "" {
				headers = []string{"Content-Type", c.media}
			}
			got := n.do(t, "POST", layer, headers, c.body)
			if got.StatusCode != c.status || c.problem != "" && !strings.Contains(got.Body, "/problems/"+c.problem) {
				t.Errorf("got %d %s, want %d %s", got.StatusCode, got.Body, c.status, c.problem)
			}
			if c.status == 415 && got.Header.Get("Accept-Post") != "application/json" {
				t.Errorf("Accept-Post is %q", got.Header.Get("Accept-Post"))
			}
		})
	}
	for _, method := range []string{"GET", "PATCH"} {
		if got := n.do(t, method, layer, nil, ""); got.StatusCode != http.StatusMethodNotAllowed || !strings.Contains(got.Header.Get("Allow"), "POST") {
			t.Errorf("%s: got %d, Allow %q", method, got.StatusCode, got.Header.Get("Allow"))
		}
	}
	publisher.Close(t)
	testwait.Eventually(t, "the publication is not live", func() bool {
		got := n.do(t, "POST", layer, []string{"Content-Type", "application/json"}, `{"rid":"a"}`)
		return got.StatusCode == http.StatusConflict && strings.Contains(got.Body, "/problems/not-live")
	})
	if got := n.do(t, "DELETE", layer, nil, ""); got.StatusCode != http.StatusOK {
		t.Errorf("DELETE: got %d", got.StatusCode)
	}
	n.do(t, "DELETE", session, nil, "")
	for _, method := range []string{"POST", "DELETE"} {
		if got := n.do(t, method, layer, []string{"Content-Type", "application/json"}, `{}`); got.StatusCode != http.StatusNotFound {
			t.Errorf("%s after the end: got %d, want 404", method, got.StatusCode)
		}
	}
}

// offerOf returns a viewer's offer with media sections of the given kinds, in order.
func offerOf(t *testing.T, kinds ...string) string {
	t.Helper()
	pc, err := sim.NewPeerConnection(t, webrtc.Configuration{})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := pc.Close(); err != nil {
			t.Error(err)
		}
	}()
	for _, kind := range kinds {
		if _, err := pc.AddTransceiverFromKind(webrtc.NewRTPCodecType(kind), webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionRecvonly}); err != nil {
			t.Fatal(err)
		}
	}
	o, err := pc.CreateOffer(nil)
	if err != nil {
		t.Fatal(err)
	}
	return o.SDP
}
