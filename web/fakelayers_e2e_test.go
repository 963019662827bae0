//go:build e2e

package web_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

const threeLayers = `{"1":[{"rid":"h","width":1280,"height":720,"active":true},` +
	`{"rid":"m","width":640,"height":360,"active":true},{"rid":"l","width":320,"height":180,"active":true}]}`

// fakeLayers is the layer state that a fakeGateway reports. It does not affect the
// forwarded media. The fakeGateway's mutex guards it.
type fakeLayers struct {
	paused   bool
	leaving  string        // ID of the session that gets a reconnect event
	changed  chan struct{} // closed when either changes
	requests chan string   // requests to layer URLs
}

// current returns the layer that every viewer is reported to receive.
func (l *fakeLayers) current() map[string]any {
	if l == nil {
		return nil
	}
	return map[string]any{"rid": "m", "width": 640, "height": 360, "paused": l.paused, "auto": true, "cause": "congestion", "estimate": 800000}
}

// enableLayers gives new sessions layer events and a layer URL.
func (f *fakeGateway) enableLayers() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.layers = &fakeLayers{changed: make(chan struct{}), requests: make(chan string, 64)}
}

func (f *fakeGateway) changeLayers(change func(*fakeLayers)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change(f.layers)
	close(f.layers.changed)
	f.layers.changed = make(chan struct{})
}

// layerEvents sends the full layer state on every change, to viewers and publishers.
func (f *fakeGateway) layerEvents(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/event-stream")
	for {
		f.mu.Lock()
		l := *f.layers
		f.mu.Unlock()
		layer, err := json.Marshal(l.current())
		if err != nil {
			return
		}
		text := fmt.Sprintf("event: layers\ndata: %s\n\nevent: layer\ndata: %s\n\nevent: demand\ndata: {\"rid\":\"l\"}\n\n", threeLayers, layer)
		if l.leaving == r.PathValue("id") {
			text += "event: reconnect\ndata: {}\n\n"
		}
		_, _ = io.WriteString(w, text) // the flush fails, too
		if err := http.NewResponseController(w).Flush(); err != nil {
			return
		}
		select {
		case <-l.changed:
		case <-r.Context().Done():
			return
		}
	}
}

func (f *fakeGateway) selectLayer(_ http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(io.LimitReader(r.Body, 1<<10)) // a short one fails the comparison
	f.mu.Lock()
	requests := f.layers.requests
	f.mu.Unlock()
	select {
	case requests <- strings.TrimSpace(fmt.Sprintf("%s %s %s", r.Method, r.PathValue("id"), body)):
	case <-r.Context().Done():
	}
}

// expectLayerRequest checks the method, session and body of the next request to a layer
// URL.
func (f *fakeGateway) expectLayerRequest(t *testing.T, want string) {
	t.Helper()
	testwait.Eventually(t, want, func() bool { return len(f.layers.requests) > 0 })
	if got := <-f.layers.requests; got != want {
		t.Fatalf("got request %s, want %s", got, want)
	}
}
