package conformance

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"time"
)

// whepEventDataChecks returns the checks of event payloads and stream access.
func whepEventDataChecks() []Check {
	return []Check{
		{
			ID: "WHEP-SSE-16", Section: "WHEP events", Level: Must, Stage: Alone,
			What: "the layers event is an object that maps each section to an array of layers",
			Run:  whepLayersData,
		},
		{
			ID: "WHEP-SSE-19", Section: "WHEP events", Level: May, Stage: Live,
			What: "the viewercount event is an object with the number of viewers",
			Run:  whepViewerCount,
		},
		{
			ID: "WHEP-SSE-21", Section: "Sluice", Level: Choice, Stage: Live,
			What: "the stream URL needs no token, because browsers cannot send one with it",
			Run: func(t *T) {
				_, link := t.withEvents()
				s, r := t.openStream(t.subscribe(link, `["active"]`), anonymous)
				if s == nil {
					t.strictErrorf("expected 200 without a token, got %v", r)
					return
				}
				if _, ok := s.next(eventTimeout, "active"); !ok {
					t.Errorf("expected an active event, got none within %v", eventTimeout)
				}
			},
		},
		{
			ID: "WHEP-SSE-22", Section: "Sluice", Level: Choice, Stage: Live, Patient: true,
			What: "an idle stream sends a comment every 15 s, events have IDs, and Last-Event-ID resumes the stream",
			Run:  whepStreamKeepalive,
		},
		{
			ID: "WHEP-SSE-23", Section: "Sluice", Level: Choice, Stage: Live,
			What: "GET on the link streams all events, because some players support nothing else",
			Run: func(t *T) {
				_, link := t.withEvents()
				s, r := t.openStream(link.URL)
				if s == nil {
					t.strictErrorf("expected a stream, got %v", r)
					return
				}
				if _, ok := s.next(eventTimeout, "active"); !ok {
					t.Errorf("expected an active event, since a publisher is live, got none within %v", eventTimeout)
				}
			},
		},
	}
}

// whepLayersData checks the layers event of a simulcast publisher. The viewer connects
// first, because a server may report no layers before that.
func whepLayersData(t *T) {
	t.startSimulcastPublisher()
	link := t.eventsOf(t.viewVP8(func(a *Agent) { a.optional = true }).Session)
	if !link.sends("layers") {
		t.Skipf("the server does not announce the layers event")
	}
	r := t.postEvents(link, `["layers"]`)
	if r.Status == http.StatusBadRequest {
		t.Skipf("the server does not support the layers event: %v", r)
	}
	s, _ := t.mustOpenStream(r.Location())
	e, ok := s.next(eventTimeout, "layers")
	if !ok {
		t.Fatalf("expected a layers event for a simulcast publisher, got none within %v", eventTimeout)
	}
	t.wantEventForm(e)
	if err := checkLayers(e.Data); err != nil {
		t.Errorf("expected layers in the format of the extension, got %q: %v", e.Data, err)
	}
}

// layer is an item of the layers event. Absent fields are nil.
type layer struct {
	RID      *string  `json:"rid"`
	Encoding *string  `json:"encodingId"`
	Spatial  *int     `json:"spatialLayerId"`
	Temporal *int     `json:"temporalLayerId"`
	Bitrate  *float64 `json:"bitrate"`
	Width    *int     `json:"width"`
	Height   *int     `json:"height"`
}

// checkLayers validates the data of a layers event.
func checkLayers(data string) error {
	var sections map[string][]layer
	if err := json.Unmarshal([]byte(data), &sections); err != nil {
		return fmt.Errorf("not an object of arrays: %w", err)
	}
	if len(sections) == 0 {
		return fmt.Errorf("no section has layers")
	}
	for at, layers := range sections {
		if n, err := strconv.Atoi(at); err != nil || n < 0 {
			return fmt.Errorf("%q is not a section index", at)
		}
		for i, l := range layers {
			if l.RID == nil && l.Spatial == nil && l.Temporal == nil {
				return fmt.Errorf("item %d of section %s has neither rid nor spatialLayerId nor temporalLayerId", i, at)
			}
			if l.Bitrate != nil && *l.Bitrate < 0 {
				return fmt.Errorf("item %d of section %s has a bitrate below zero", i, at)
			}
		}
	}
	return nil
}

func whepViewerCount(t *T) {
	_, link := t.withEvents()
	if !link.sends("viewercount") {
		t.Skipf("the server does not announce the viewercount event")
	}
	r := t.postEvents(link, `["viewercount"]`)
	if r.Status == http.StatusBadRequest {
		t.Skipf("the server does not support the viewercount event: %v", r)
	}
	s, _ := t.mustOpenStream(r.Location())
	e, ok := s.next(15*time.Second, "viewercount")
	if !ok {
		t.Skipf("no viewercount event arrived within 15 s")
	}
	t.wantEventForm(e)
	var data struct {
		ViewerCount *int `json:"viewercount"`
	}
	if err := json.Unmarshal([]byte(e.Data), &data); err != nil || data.ViewerCount == nil || *data.ViewerCount < 0 {
		t.Errorf(`expected {"viewercount":n}, got %q`, e.Data)
	}
}

func whepStreamKeepalive(t *T) {
	_, link := t.withEvents()
	at := t.subscribe(link, `["active","inactive"]`)
	s, _ := t.mustOpenStream(at)
	var retry, id string
	quiet := s.until(22*time.Second, func(e sseEvent) bool { // 15 s plus a margin for slow machines
		if e.Retry != "" {
			retry = e.Retry
		}
		if e.Type == "active" {
			id = e.ID
		}
		return e.Comment && id != ""
	})
	if !quiet {
		t.strictErrorf("expected a comment within 22 s of silence, got none")
	}
	if retry != "2000" {
		t.strictErrorf("expected retry: 2000, got %q", retry)
	}
	if id == "" {
		t.strictErrorf("expected an id on the active event, got none")
		return
	}
	s.Close()
	resumed, _ := t.mustOpenStream(at, header("Last-Event-ID", id))
	if e, ok := resumed.next(2 * time.Second); ok && e.ID == id {
		t.strictErrorf("expected no replay up to event %s, got %s", id, e.Type)
	}
}
