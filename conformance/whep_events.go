package conformance

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"time"
)

// eventTimeout limits the wait for an event that should be sent immediately.
const eventTimeout = 8 * time.Second

// knownEvents are the types of the events extension.
var knownEvents = []string{"active", "inactive", "layers", "viewercount", "reconnect", "scte35"}

// whepEventChecks returns the checks of event subscription.
func whepEventChecks() []Check {
	return []Check{
		{
			ID: "WHEP-SSE-01", Section: "WHEP events", Level: Must, Stage: Live,
			What: "the 201 links to the events of the session",
			Run: func(t *T) {
				s := t.openViewer(playOffer())
				if len(s.Created.linksOf(relEvents)) == 0 {
					t.strictErrorf("expected a Link of the type %s in the 201, got %q", relEvents, s.Created.Header.Values("Link"))
				}
			},
		},
		{
			ID: "WHEP-SSE-02", Section: "WHEP events", Level: May, Stage: Live,
			What: "the link lists the event types in one comma-separated parameter",
			Run: func(t *T) {
				_, link := t.withEvents()
				list, ok := link.Params["events"]
				if !ok {
					t.Skipf("the link has no events parameter")
				}
				for name := range strings.SplitSeq(list, ",") {
					if !slices.Contains(knownEvents, strings.TrimSpace(name)) {
						t.Errorf("expected a comma-separated list of known event types, got %q", list)
					}
				}
			},
		},
		{
			ID: "WHEP-SSE-03", Section: "WHEP events", Level: Must, Stage: Live,
			What: "POST of a list of types returns 201 and the Location of a stream",
			Run: func(t *T) {
				_, link := t.withEvents()
				t.subscribe(link, `["active","inactive"]`)
			},
		},
		{
			ID: "WHEP-SSE-04", Section: "WHEP events", Level: May, Stage: Live,
			What: "POST without a body subscribes to all types",
			Run:  eventsWithoutBody,
		},
		{
			ID: "WHEP-SSE-05", Section: "WHEP events", Level: Must, Stage: Live,
			What: "a list with an unsupported type gets 400 and creates no stream",
			Run: func(t *T) {
				_, link := t.withEvents()
				r := t.postEvents(link, `["active","bogus"]`)
				t.Want(r, "400", Is(http.StatusBadRequest))
				if at := r.Header.Get("Location"); at != "" {
					t.Errorf("expected no Location, got one")
				}
			},
		},
		{
			ID: "WHEP-SSE-06", Section: "WHEP events", Level: May, Stage: Live,
			What: "the body of that 400 names the unsupported type",
			Run: func(t *T) {
				_, link := t.withEvents()
				r := t.postEvents(link, `["active","bogus"]`)
				if !strings.Contains(r.Body, "bogus") {
					t.strictErrorf("expected a body that names bogus, got %q", r.Body)
				}
				if problemType(r) == "" {
					t.strictErrorf("expected application/problem+json, got %q", r.Header.Get("Content-Type"))
				}
			},
		},
	}
}

func eventsWithoutBody(t *T) {
	_, link := t.withEvents()
	r := t.Do(Request{Method: http.MethodPost, URL: link.URL})
	if ClientError(r.Status) {
		t.Skipf("the server requires a body: %v", r)
	}
	t.Want(r, "201", Is(http.StatusCreated))
	if r.Location() == "" {
		t.Fatalf("expected a Location, got none")
	}
	s, _ := t.mustOpenStream(r.Location())
	if _, ok := s.next(eventTimeout, "active"); !ok {
		t.Errorf("expected an active event, since a publisher is live, got none within %v", eventTimeout)
	}
}

// withEvents opens a viewer session in a live room and returns it with its events link.
// It skips the check if there is no such link.
func (t *T) withEvents() (*Session, *Link) {
	s := t.openViewer(playOffer())
	return s, t.eventsOf(s)
}

// eventsOf returns the events link of a session, or skips the check.
func (t *T) eventsOf(s *Session) *Link {
	links := s.Created.linksOf(relEvents)
	if len(links) == 0 {
		t.Skipf("the server announces no events")
	}
	return &links[0]
}

// sends reports whether the link lists the event type. A link without a list may send
// any type.
func (l *Link) sends(kind string) bool {
	list, ok := l.Params["events"]
	return !ok || slices.Contains(strings.Split(strings.ReplaceAll(list, " ", ""), ","), kind)
}

// postEvents requests an event stream.
func (t *T) postEvents(l *Link, types string) *Response {
	return t.Do(Request{Method: http.MethodPost, URL: l.URL, Type: "application/json", Body: types})
}

// subscribe creates an event stream and returns its URL.
func (t *T) subscribe(l *Link, types string) string {
	r := t.postEvents(l, types)
	if !t.Want(r, "201", Is(http.StatusCreated)) {
		t.Skipf("no stream was created")
	}
	at := r.Location()
	if at == "" {
		t.Fatalf("expected the Location of the stream, got none")
	}
	return at
}

// mustOpenStream is like openStream but ends the check with a failure unless the status
// is 200.
func (t *T) mustOpenStream(at string, change ...func(*Request)) (*eventStream, *Response) {
	s, r := t.openStream(at, change...)
	if s == nil {
		t.Fatalf("GET of the event stream: expected 200, got %v", r)
	}
	return s, r
}

// whepStreamChecks returns the checks of event streams.
func whepStreamChecks() []Check {
	return []Check{
		{
			ID: "WHEP-SSE-07", Section: "HTML 9.2", Level: Must, Stage: Live,
			What: "the stream is text/event-stream, is not cacheable and is not buffered",
			Run:  whepStreamResponse,
		},
		{
			ID: "WHEP-SSE-08", Section: "WHEP events", Level: Must, Stage: Live,
			What: "an event has its type in the event field and one line of JSON as data",
			Run:  whepEventForm,
		},
		{
			ID: "WHEP-SSE-09", Section: "WHEP events", Level: Must, Stage: Live,
			What: "a stream carries only the subscribed types",
			Run:  whepChosenTypes,
		},
		{
			ID: "WHEP-SSE-10", Section: "WHEP events", Level: Must, Stage: Live,
			What: "events are queued until the client opens the stream",
			Run: func(t *T) {
				_, link := t.withEvents()
				at := t.subscribe(link, `["active"]`)
				t.Sleep(1500 * time.Millisecond) // open the stream late on purpose
				s, _ := t.mustOpenStream(at)
				if _, ok := s.next(eventTimeout, "active"); !ok {
					t.Errorf("expected an active event, queued since the POST, got none within %v", eventTimeout)
				}
			},
		},
		{
			ID: "WHEP-SSE-11", Section: "WHEP events", Level: May, Stage: Live,
			What: "DELETE ends a stream",
			Run: func(t *T) {
				t.deletedStream()
			},
		},
		{
			ID: "WHEP-SSE-12", Section: "WHEP events", Level: Must, Stage: Live,
			What: "a deleted stream returns 404",
			Run: func(t *T) {
				at := t.deletedStream()
				s, r := t.openStream(at)
				if s != nil || r.Status != http.StatusNotFound {
					t.Errorf("expected 404, got %v", r)
				}
			},
		},
		{
			ID: "WHEP-SSE-13", Section: "WHEP events", Level: Must, Stage: Live,
			What: "the streams end with the session",
			Run:  whepStreamsEnd,
		},
		{
			ID: "WHEP-SSE-14", Section: "WHEP events", Level: MustNot, Stage: Alone,
			What: "a stream does not begin with inactive when no publisher is live",
			Run:  whepNoInactiveFirst,
		},
	}
}

func whepStreamResponse(t *T) {
	_, link := t.withEvents()
	s, r := t.mustOpenStream(t.subscribe(link, `["active","inactive"]`))
	if got := r.Header.Get("Content-Type"); mediaType(got) != "text/event-stream" {
		t.Errorf("expected Content-Type text/event-stream, got %q", got)
	}
	if cacheControl := listed(r, "Cache-Control"); !slices.Contains(cacheControl, "no-store") {
		if t.Strict() || !slices.Contains(cacheControl, "no-cache") {
			t.Errorf("expected Cache-Control: no-store, got %q", cacheControl)
		}
	}
	if _, ok := s.next(eventTimeout); !ok {
		t.Errorf("expected an event while the stream is open, since a publisher is live, got none within %v", eventTimeout)
	}
}

func whepEventForm(t *T) {
	_, link := t.withEvents()
	s, _ := t.mustOpenStream(t.subscribe(link, `["active","inactive"]`))
	e, ok := s.next(eventTimeout)
	if !ok {
		t.Fatalf("expected an event, since a publisher is live, got none within %v", eventTimeout)
	}
	t.wantEventForm(e)
}

// wantEventForm checks that an event has a known type and one line of JSON.
func (t *T) wantEventForm(e sseEvent) {
	if !slices.Contains(knownEvents, e.Type) {
		t.Errorf("expected a known event type, got %q", e.Type)
	}
	if e.DataLines != 1 {
		t.Errorf("%s: expected one data line, got %d", e.Type, e.DataLines)
	}
	if !json.Valid([]byte(e.Data)) && e.Type != "scte35" {
		t.Errorf("%s: expected JSON, got %q", e.Type, e.Data)
	}
}

// whepChosenTypes opens two streams of one session and checks that an event on one does
// not appear on the other, which did not subscribe to it.
func whepChosenTypes(t *T) {
	_, link := t.withEvents()
	chosen, _ := t.mustOpenStream(t.subscribe(link, `["inactive"]`))
	all, _ := t.mustOpenStream(t.subscribe(link, `["active","inactive"]`))
	if _, ok := all.next(eventTimeout, "active"); !ok {
		t.Fatalf("expected an active event, since a publisher is live, got none within %v", eventTimeout)
	}
	if e, ok := chosen.next(time.Second); ok && e.Type != "inactive" {
		t.Errorf("expected only inactive events, got %s", e.Type)
	}
}

// deletedStream creates and deletes a stream and returns its URL.
func (t *T) deletedStream() string {
	_, link := t.withEvents()
	at := t.subscribe(link, `["active"]`)
	r := t.Do(Request{Method: http.MethodDelete, URL: at})
	if r.Status == http.StatusMethodNotAllowed || r.Status == http.StatusNotImplemented {
		t.Skipf("the server does not support DELETE of streams: %v", r)
	}
	t.wantChoice(r, http.StatusOK, "2xx", Success)
	return at
}

func whepStreamsEnd(t *T) {
	session, link := t.withEvents()
	open := t.subscribe(link, `["active"]`)
	late := t.subscribe(link, `["inactive"]`)
	s, _ := t.mustOpenStream(open)
	t.Delete(session)
	if !s.ended(eventTimeout) {
		t.Errorf("expected the stream to end with the session, but it was still open after %v", eventTimeout)
	}
	for _, at := range []string{open, late} {
		if s, r := t.openStream(at); s != nil || r.Status != http.StatusNotFound && r.Status != http.StatusGone {
			t.Errorf("GET of a stream afterwards: expected 404, got %v", r)
		}
	}
}

// whepNoInactiveFirst subscribes while no publisher is live: before one starts if the
// server lets viewers wait, otherwise after one has left.
func whepNoInactiveFirst(t *T) {
	const types = `["active","inactive"]`
	r := t.postOffer(t.Room.WHEP, playOffer())
	var link *Link
	if r.Status == http.StatusCreated {
		link = t.eventsOf(t.sessionOf(r, ""))
	} else {
		p := t.startPublisher()
		_, link = t.withEvents()
		before, _ := t.mustOpenStream(t.subscribe(link, types))
		if _, ok := before.next(eventTimeout, "active"); !ok {
			t.Fatalf("expected an active event, since a publisher is live, got none within %v", eventTimeout)
		}
		p.Close()
		if _, ok := before.next(eventTimeout, "inactive"); !ok {
			t.Skipf("viewers are not notified within %v that the publisher has left", eventTimeout)
		}
	}
	s, _ := t.mustOpenStream(t.subscribe(link, types))
	if e, ok := s.next(2 * time.Second); ok && e.Type == "inactive" {
		t.Errorf("expected no event, since no publisher was live at the POST, got inactive")
	}
}
