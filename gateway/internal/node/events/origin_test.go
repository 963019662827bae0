package events_test

import (
	"testing"

	"github.com/sluicemedia/sluice/gateway/internal/node/events"
)

func TestOriginOfARoomThatAViewerStarts(t *testing.T) {
	t.Parallel()
	for room, wantGrouped := range map[string]bool{"implicit": true, "registered": false} {
		var got []events.Event
		h := events.NewHub(events.Config{
			Keep: func(room string) bool { return room == "registered" },
			Sink: func(e events.Event) { got = append(got, e) },
		})
		viewer := events.Session{Session: "v", Role: "viewer"}
		h.Publish(room, events.SessionJoined, viewer)
		h.Publish(room, events.QualityChanged, events.Quality{Session: "v", Role: "viewer"})
		h.Publish(room, events.LayerChanged, events.Layer{Session: "v"})
		h.Publish(room, events.SessionLeft, viewer)
		h.Publish(room, events.SessionJoined, events.Session{Session: "p", Role: "publisher"})
		if len(got) != 5 || got[4].Origin != "" {
			t.Fatalf("%s: got %+v, want 5 events, and no origin for the publisher's", room, got)
		}
		for _, e := range got[:4] {
			if (e.Origin != "") != wantGrouped {
				t.Errorf("%s: %s has the origin %q, want one: %t", room, e.Type, e.Origin, wantGrouped)
			}
		}
	}
}
