package media_test

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

const relLayer = "urn:ietf:params:whep:ext:core:layer"

// TestLayers checks automatic selection of the best layer, manual selection, and the
// fallback when a layer stops.
func TestLayers(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t)
		p := gatewaytest.PublishLayers(t, n.LocalURL(), "sim", fixture.Layers()...)
		fixture.WaitLive(t, n.LocalURL(), "sim")
		v := fixture.ViewLayers(t, n, "sim")
		v.WaitFrames(1, 30)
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
			v.SelectLayer(n, c.body)
			v.WaitFrames(c.layer, 1)
			t.Logf("%s took %v", c.body, time.Since(before).Round(time.Millisecond))
			if took := time.Since(before); took > time.Second {
				t.Errorf("%s: the change took %v", c.body, took)
			}
			v.WaitFrames(c.layer, 10)
		}
		_, path, _ := strings.Cut(v.Session.Location(), "/s/")
		if got := n.Do(t, "DELETE", "/s/"+path+"/layer", nil, ""); got.StatusCode != http.StatusOK {
			t.Errorf("DELETE: got %d", got.StatusCode)
		}
		v.WaitFrames(1, 10)

		p.Pause("b")
		v.WaitFrames(0, 10)
		p.Resume("b")
		v.WaitFrames(1, 10)
		t.Logf("the longest step between two frames was %v", v.Longest)
		for _, rid := range []string{"a", "b", "c"} {
			t.Logf("%d keyframe requests for %s", p.Requests(rid), rid)
		}
	})
}

// TestLayersAreReported checks that the control API and a session's events list the
// layers (spec row WHEP-SSE-16).
func TestLayersAreReported(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t)
		p := gatewaytest.PublishLayers(t, n.LocalURL(), "listed", fixture.Layers()...)
		fixture.WaitLive(t, n.LocalURL(), "listed")
		v := fixture.ViewLayers(t, n, "listed")
		v.WaitFrames(1, 45)
		var list struct {
			Items []struct {
				Tracks []struct {
					Kind, Codec string
					Layers      []fixture.LayerItem
				}
			}
		}
		read := func(text string, out any) {
			t.Helper()
			if err := json.Unmarshal([]byte(text), out); err != nil {
				t.Fatalf("%v: %s", err, text)
			}
		}
		read(n.Do(t, "GET", "/v1/rooms/listed/publications", nil, "").Body, &list)
		if len(list.Items) != 1 || len(list.Items[0].Tracks) != 1 || list.Items[0].Tracks[0].Codec != "VP8" {
			t.Fatalf("got %+v", list)
		}
		wantLayers(t, "publications", list.Items[0].Tracks[0].Layers, "b", "")

		_, id, _ := strings.Cut(v.Session.Location(), "/s/")
		events := n.Subscribe(t, "/s/"+id+"/events", `["layers"]`)
		stream := fixture.OpenStream(t, fixture.HTTP1.Client(t), n.LocalURL()+events)
		nextLayers := func() []fixture.LayerItem {
			t.Helper()
			var media map[string][]fixture.LayerItem
			read(stream.Want(t, "layers").Data, &media)
			if len(media) != 1 {
				t.Fatalf("got %+v", media)
			}
			return media["0"]
		}
		// Bit rate changes also cause events, so skip those that do not match.
		waitLayers := func(what string, ok func(fixture.LayerItem) bool) []fixture.LayerItem {
			t.Helper()
			for limit := time.Now().Add(fixture.WaitTimeout); ; {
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
		v.SelectLayer(n, `{"rid":"c"}`)
		v.WaitFrames(2, 10)
		wantLayers(t, "after a choice", waitLayers("after a choice", func(l fixture.LayerItem) bool { return l.RID == "c" && l.Selected }), "b", "c")
		p.Pause("a")
		items := waitLayers("a stopped", func(l fixture.LayerItem) bool { return l.RID == "a" && !l.Active })
		i := slices.IndexFunc(items, func(l fixture.LayerItem) bool { return l.RID == "a" })
		if items[i].Bitrate != 0 || !items[0].Active {
			t.Errorf("a stopped: got %+v", items)
		}
	})
}

// wantLayers checks that all three layers are listed as active with their sizes, the
// best first.
func wantLayers(t *testing.T, what string, got []fixture.LayerItem, best, selected string) {
	t.Helper()
	if len(got) != 3 || got[0].RID != best {
		t.Fatalf("%s: got %+v", what, got)
	}
	for _, l := range fixture.Layers() {
		i := slices.IndexFunc(got, func(g fixture.LayerItem) bool { return g.RID == l.RID })
		if i < 0 || got[i].Width != l.Width || got[i].Height != l.Height || !got[i].Active || got[i].Bitrate == 0 || got[i].FPS <= 0 || got[i].Selected != (l.RID == selected) {
			t.Errorf("%s: layer %s is not in %+v", what, l.RID, got)
		}
	}
}

// TestLayerRefusals covers spec rows WHEP-LAY-01, -02 and -07.
func TestLayerRefusals(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t)
		publisher := gatewaytest.PublishLayers(t, n.LocalURL(), "refuse", fixture.Layers()...)
		fixture.WaitLive(t, n.LocalURL(), "refuse")
		testwait.Eventually(t, "three layers", func() bool {
			return strings.Count(n.Do(t, "GET", "/v1/rooms/refuse/publications", nil, "").Body, `"active":true`) == 3
		})
		session, resp := n.Post(t, "/whep/refuse", "", fixture.OfferOf(t, "audio", "video"))
		got := fixture.ParseLinks(t, resp.Header)
		if got[relLayer] != n.URL()+session+"/layer" || got[fixture.RelEvents] == "" {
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
			var headers []string
			if c.media != "" {
				headers = []string{"Content-Type", c.media}
			}
			got := n.Do(t, "POST", layer, headers, c.body)
			if got.StatusCode != c.status || c.problem != "" && !strings.Contains(got.Body, "/problems/"+c.problem) {
				t.Errorf("%s: got %d %s, want %d %s", c.name, got.StatusCode, got.Body, c.status, c.problem)
			}
			if c.status == 415 && got.Header.Get("Accept-Post") != "application/json" {
				t.Errorf("%s: Accept-Post is %q", c.name, got.Header.Get("Accept-Post"))
			}
		}
		for _, method := range []string{"GET", "PATCH"} {
			if got := n.Do(t, method, layer, nil, ""); got.StatusCode != http.StatusMethodNotAllowed || !strings.Contains(got.Header.Get("Allow"), "POST") {
				t.Errorf("%s: got %d, Allow %q", method, got.StatusCode, got.Header.Get("Allow"))
			}
		}
		publisher.Close(t)
		testwait.Eventually(t, "the publication is not live", func() bool {
			got := n.Do(t, "POST", layer, []string{"Content-Type", "application/json"}, `{"rid":"a"}`)
			return got.StatusCode == http.StatusConflict && strings.Contains(got.Body, "/problems/not-live")
		})
		if got := n.Do(t, "DELETE", layer, nil, ""); got.StatusCode != http.StatusOK {
			t.Errorf("DELETE: got %d", got.StatusCode)
		}
		n.Do(t, "DELETE", session, nil, "")
		for _, method := range []string{"POST", "DELETE"} {
			if got := n.Do(t, method, layer, []string{"Content-Type", "application/json"}, `{}`); got.StatusCode != http.StatusNotFound {
				t.Errorf("%s after the end: got %d, want 404", method, got.StatusCode)
			}
		}
	})
}
