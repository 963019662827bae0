package conformance

import (
	"fmt"
	"net/http"
	"time"
)

// whepLayerChecks returns the checks of layer selection.
func whepLayerChecks() []Check {
	return []Check{
		{
			ID: "WHEP-LAY-01", Section: "WHEP layers", Level: Must, Stage: Live,
			What: "the 201 links to the layer selection resource",
			Run: func(t *T) {
				if s := t.openViewer(playOffer()); len(s.Created.linksOf(relLayer)) == 0 {
					t.strictErrorf("expected a Link of the type %s in the 201, got %q", relLayer, s.Created.Header.Values("Link"))
				}
			},
		},
		{
			ID: "WHEP-LAY-02", Section: "WHEP layers", Level: Must, Stage: Live,
			What: "a server that supports layer selection also sends layers events",
			Run: func(t *T) {
				s := t.openViewer(playOffer())
				if len(s.Created.linksOf(relLayer)) == 0 {
					t.Skipf("the server does not offer layer selection")
				}
				events := s.Created.linksOf(relEvents)
				if len(events) == 0 || !events[0].sends("layers") {
					t.Errorf("expected a link to events with layers among them, got %q", s.Created.Header.Values("Link"))
				}
			},
		},
		{
			ID: "WHEP-LAY-03", Section: "WHEP layers", Level: Must, Stage: Alone,
			What: "POST of an existing layer returns 200",
			Run: func(t *T) {
				l := t.withLayers()
				for _, rid := range []string{"h", "m", "l"} {
					t.wantSelected(l, fmt.Sprintf(`{"mediaId":"1","rid":%q}`, rid))
				}
			},
		},
		{
			ID: "WHEP-LAY-04", Section: "WHEP layers", Level: Must, Stage: Alone,
			What: "mediaId is the section's index in the SDP and defaults to the first video section",
			Run: func(t *T) {
				l := t.withLayers()
				t.wantSelected(l, `{"rid":"l"}`)
				t.wantSelected(l, `{"mediaId":"1","rid":"m"}`)
				t.Want(t.selectLayer(l, `{"mediaId":"0","rid":"l"}`), "4xx to a layer of the audio section", ClientError)
			},
		},
		{
			ID: "WHEP-LAY-05", Section: "WHEP layers", Level: Must, Stage: Alone,
			What: "an object without constraints restores automatic selection",
			Run: func(t *T) {
				l := t.withLayers()
				t.wantSelected(l, `{"mediaId":"1","rid":"l"}`)
				t.wantSelected(l, `{"mediaId":"1"}`)
				t.wantSelected(l, `{}`)
			},
		},
		{
			ID: "WHEP-LAY-07", Section: "Sluice", Level: Choice, Stage: Alone,
			What: "an unknown layer or section gets 422, malformed JSON 400, another media type 415, and a room without a publisher 409",
			Run:  whepLayerErrors,
		},
		{
			ID: "WHEP-LAY-08", Section: "Sluice", Level: Choice, Stage: Alone,
			What: "encodingId is an alias of rid, as in older drafts, and DELETE removes the constraints",
			Run: func(t *T) {
				l := t.withLayers()
				t.wantSelected(l, `{"mediaId":"1","rid":"m"}`) // waits until the layer exists
				if r := t.selectLayer(l, `{"mediaId":"1","encodingId":"m"}`); r.Status != http.StatusOK {
					t.strictErrorf("encodingId: expected 200, got %v", r)
				}
				if r := t.selectLayer(l, `{"mediaId":"1","encodingId":"nope"}`); r.Status == http.StatusOK {
					t.strictErrorf("unknown encodingId: expected 422, got %v", r)
				}
				if r := t.Do(Request{Method: http.MethodDelete, URL: l.URL}); r.Status != http.StatusOK {
					t.strictErrorf("DELETE: expected 200, got %v", r)
				}
			},
		},
	}
}

// withLayers starts a publisher with three layers and returns a viewer's layer
// selection link.
func (t *T) withLayers() *Link {
	_, l := t.simulcastViewer()
	return l
}

func (t *T) simulcastViewer() (*Publisher, *Link) {
	p := t.startSimulcastPublisher()
	v := t.viewVP8(func(a *Agent) { a.optional = true }) // a server may have no layers to select before the viewer connects
	links := v.Session.Created.linksOf(relLayer)
	if len(links) == 0 {
		t.Skipf("the server does not offer layer selection")
	}
	return p, &links[0]
}

func (t *T) selectLayer(l *Link, body string) *Response {
	return t.Do(Request{Method: http.MethodPost, URL: l.URL, Type: "application/json", Body: body})
}

// wantSelected checks that a layer selection succeeds. It retries, because the layer
// may not have arrived yet.
func (t *T) wantSelected(l *Link, body string) {
	var r *Response
	t.Until(5*time.Second, func() bool {
		r = t.selectLayer(l, body)
		return r.Status == http.StatusOK
	})
	t.Want(r, "200 to "+body, Is(http.StatusOK))
}

func whepLayerErrors(t *T) {
	p, l := t.simulcastViewer()
	t.wantSelected(l, `{"mediaId":"1","rid":"l"}`)
	for _, c := range []struct {
		name, body, kind string
		code             int
	}{
		{"an unknown rid", `{"mediaId":"1","rid":"nope"}`, "application/json", http.StatusUnprocessableEntity},
		{"an unknown section", `{"mediaId":"9","rid":"l"}`, "application/json", http.StatusUnprocessableEntity},
		{"keys without quotes", `{mediaId:"1",rid:"l"}`, "application/json", http.StatusBadRequest},
		{"broken JSON", `{"mediaId":"1"`, "application/json", http.StatusBadRequest},
		{"another type", `{"mediaId":"1","rid":"l"}`, "text/plain", http.StatusUnsupportedMediaType},
	} {
		r := t.Do(Request{Method: http.MethodPost, URL: l.URL, Type: c.kind, Body: c.body})
		t.wantChoice(r, c.code, "4xx to "+c.name, ClientError)
	}
	p.Close()
	var r *Response
	t.Until(5*time.Second, func() bool { // the room may take a moment to notice
		r = t.selectLayer(l, `{"mediaId":"1","rid":"l"}`)
		return r.Status != http.StatusOK
	})
	t.wantChoice(r, http.StatusConflict, "4xx to a selection without a publisher", ClientError)
}

// startSimulcastPublisher publishes three VP8 layers to the check's room.
func (t *T) startSimulcastPublisher() *Publisher {
	if t.Room.WHIP == "" {
		t.Skipf("cannot start a publisher: no WHIP endpoint was given")
	}
	p, err := PublishSimulcast(t.ctx, t.Room.WHIP, t.suite.target)
	if err != nil {
		t.Skipf("the server does not accept a simulcast publisher: %v", err)
	}
	t.Cleanup(p.Close)
	t.waitRoomLive()
	return p
}
