package whep

import (
	"net/http"

	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sse"
)

// EventType names an event of a session (WHEP events extension).
type EventType = sse.Type

// The event types of a viewer's session.
const (
	EventActive      EventType = "active"      // the publication went live
	EventInactive    EventType = "inactive"    // the publication is no longer live
	EventLayers      EventType = "layers"      // the available layers
	EventLayer       EventType = "layer"       // the layer that the viewer receives, and why
	EventViewerCount EventType = "viewercount" // the approximate number of viewers
	EventReconnect             = sse.Reconnect // open another session, then end this one
)

// advertisedEvents are the types listed in a session's Link header, in order.
var advertisedEvents = []EventType{EventActive, EventInactive, EventLayers, EventViewerCount, EventReconnect}

// knownEvents adds EventLayer, which is not advertised because the extension defines a
// closed list of types.
var knownEvents = append([]EventType{EventLayer}, advertisedEvents...)

// stateEvents are the types of which only the newest event matters.
var stateEvents = []EventType{EventLayers, EventLayer}

type viewerCount struct {
	ViewerCount int `json:"viewercount"`
}

// addLinks adds a Link header line for each extension of a session.
func (e *Endpoint) addLinks(h http.Header, id string) {
	sse.AddLink(h, e.Sessions.EventsURL(id), session.RelViewerEvents, advertisedEvents)
	session.AddLink(h, e.layerURL(id), relLayer)
}

// Events returns the event streams of a viewer's session, or session.ErrNotFound.
func (e *Endpoint) Events(id string) (*sse.Session, error) {
	v, err := e.viewers.Find(id)
	if err != nil {
		return nil, err
	}
	return &v.events, nil
}

// Reconnect asks a viewer to open a new session at url and then end this one. An empty
// url means the original endpoint. notified reports whether a client is reading the
// event now; if not, the next reader gets it. The error is session.ErrNotFound if there
// is no such viewer.
func (e *Endpoint) Reconnect(id, url string) (notified bool, err error) {
	v, err := e.viewers.Find(id)
	if err != nil {
		return false, err
	}
	return v.events.Reconnect(sse.Move{URL: url, Offsets: v.offsets()})
}

// Offsets returns the RTP timestamp offsets of a viewer, or the zero value if there is
// no such viewer.
func (e *Endpoint) Offsets(id string) sse.Offsets {
	v, err := e.viewers.Find(id)
	if err != nil {
		return sse.Offsets{}
	}
	return v.offsets()
}
