package gateway_test

import (
	"bufio"
	"context"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/whep"
)

// sseEvent is one event of a stream.
type sseEvent struct{ id, kind, data string }

// sseStream is an open event stream.
type sseStream struct {
	response *http.Response
	events   chan sseEvent // closed when the stream has ended
	stop     context.CancelFunc
	reading  sync.WaitGroup
	err      error // nil after a clean end; valid once events is closed

	mu    sync.Mutex // guards lines
	lines []string   // every line received
}

// httpVersion selects the HTTP version of a test client.
type httpVersion int

const (
	http1 httpVersion = iota
	http2
)

// client returns a client for that HTTP version. Its connections close with the test.
func (v httpVersion) client(t *testing.T) *http.Client {
	t.Helper()
	protocols := new(http.Protocols)
	protocols.SetHTTP1(v == http1)
	protocols.SetUnencryptedHTTP2(v == http2)
	transport := sim.Transport(t)
	transport.Protocols = protocols
	return &http.Client{Transport: transport}
}

// openStream reads an event stream until the test or the stream ends.
func openStream(t *testing.T, client *http.Client, url string, headers ...string) *sseStream {
	t.Helper()
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < len(headers); i += 2 {
		request.Header.Set(headers[i], headers[i+1])
	}
	s := &sseStream{events: make(chan sseEvent, 256), stop: cancel}
	if s.response, err = client.Do(request); err != nil {
		cancel()
		t.Fatal(err)
	}
	s.reading.Go(s.read)
	t.Cleanup(s.close)
	return s
}

func (s *sseStream) close() {
	s.stop()
	s.reading.Wait()
}

func (s *sseStream) read() {
	defer close(s.events)
	defer s.response.Body.Close()
	lines := bufio.NewScanner(s.response.Body)
	var e sseEvent
	for lines.Scan() {
		line := lines.Text()
		s.mu.Lock()
		s.lines = append(s.lines, line)
		s.mu.Unlock()
		field, value, _ := strings.Cut(line, ": ")
		switch {
		case line == "" && e.kind != "":
			s.events <- e
			e = sseEvent{}
		case field == "id":
			e.id = value
		case field == "event":
			e.kind = value
		case field == "data":
			e.data += value
		}
	}
	s.err = lines.Err()
}

// next waits for an event.
func (s *sseStream) next(t *testing.T) sseEvent {
	t.Helper()
	select {
	case e, ok := <-s.events:
		if !ok {
			t.Fatal("the stream has ended")
		}
		return e
	case <-time.After(waitTimeout):
		t.Fatal("timed out waiting for an event")
	}
	return sseEvent{}
}

// want returns the next event other than a viewer count and requires it to have the
// given type.
func (s *sseStream) want(t *testing.T, kind whep.EventType) sseEvent {
	t.Helper()
	for {
		e := s.next(t)
		if e.kind == string(kind) {
			return e
		}
		if e.kind != string(whep.EventViewerCount) {
			t.Fatalf("got the event %+v, want %s", e, kind)
		}
	}
}

// waitEnd discards events until the stream ends.
func (s *sseStream) waitEnd(t *testing.T) {
	t.Helper()
	limit := time.After(waitTimeout)
	for {
		select {
		case _, ok := <-s.events:
			if !ok {
				return
			}
		case <-limit:
			t.Fatal("the stream did not end")
		}
	}
}

// parseLinks returns the URLs of the Link headers by relation, and by relation with
// parameters.
func parseLinks(t *testing.T, h http.Header) map[string]string {
	t.Helper()
	out := map[string]string{}
	for _, line := range h.Values("Link") {
		url, rest, ok := strings.Cut(strings.TrimPrefix(line, "<"), `>; rel="`)
		rel, parameters, quoted := strings.Cut(rest, `"`)
		if !ok || !quoted || strings.Contains(parameters, "<") {
			t.Fatalf("Link %q is not one link", line)
		}
		out[rel] = url
		out[rel+parameters] = url
	}
	return out
}

const relEvents = "urn:ietf:params:whep:ext:core:server-sent-events"

// watch opens a viewer's session and returns its path and its events URL.
func (n node) watch(t *testing.T, path string) (session, events string) {
	t.Helper()
	session, resp := n.post(t, path, "", offer(t, webrtc.RTPTransceiverDirectionRecvonly))
	got := parseLinks(t, resp.Header)
	if events = got[relEvents]; events != n.URL()+session+"/events" {
		t.Fatalf("the Link of the events is %q", events)
	}
	if _, ok := got[relEvents+`; events="active,inactive,layers,viewercount,reconnect"`]; !ok {
		t.Errorf("the Links are %q", got)
	}
	for rel := range got {
		if strings.HasPrefix(rel, "urn:ietf:params:whep:ext:") && !strings.HasPrefix(rel, "urn:ietf:params:whep:ext:core:") {
			t.Errorf("the relation %q is not registered", rel)
		}
	}
	return session, strings.TrimPrefix(events, n.URL())
}

// subscribe opens a stream and returns its path.
func (n node) subscribe(t *testing.T, events, body string) string {
	t.Helper()
	var headers []string
	if body != "" {
		headers = []string{"Content-Type", "application/json"}
	}
	resp := n.do(t, "POST", events, headers, body)
	if resp.StatusCode != http.StatusCreated || resp.Body != "" {
		t.Fatalf("POST %s %s: got %d %q, want 201", events, body, resp.StatusCode, resp.Body)
	}
	stream, ok := strings.CutPrefix(resp.Header.Get("Location"), n.URL())
	if !ok || !strings.HasPrefix(stream, events+"/") || len(stream)-len(events) < 40 {
		t.Fatalf("Location is %q", resp.Header.Get("Location"))
	}
	return stream
}

// TestEvents follows a viewer's events from before the publisher starts until the
// session ends.
func TestEvents(t *testing.T) {
	t.Parallel()
	for name, version := range map[string]httpVersion{"HTTP/1.1": http1, "HTTP/2": http2} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T) {
				n := start(t)
				client := version.client(t)
				if _, err := n.Rooms().Create("demo", gatewaytest.Waiting()); err != nil {
					t.Fatal(err)
				}
				session, events := n.watch(t, "/whep/demo")
				chosen := openStream(t, client, n.URL()+n.subscribe(t, events, `["active","inactive"]`))
				all := openStream(t, client, n.URL()+n.subscribe(t, events, ""))
				if r := chosen.response; r.StatusCode != http.StatusOK || r.ProtoMajor != int(version)+1 || r.Header.Get("Content-Type") != "text/event-stream" || r.Header.Get("Cache-Control") != "private, no-store" {
					t.Errorf("got %s %d %v", r.Proto, r.StatusCode, r.Header)
				}
				if e := all.next(t); e.kind != "viewercount" || e.data != `{"viewercount":1}` {
					t.Errorf("got %+v, want a count of one viewer and no inactive event", e)
				}
				publisher := gatewaytest.Publish(t, n.URL(), "demo", 30, codecNamed(t, "VP8"))
				for _, s := range []*sseStream{chosen, all} {
					if e := s.want(t, whep.EventActive); e.data != "{}" || e.id == "" {
						t.Errorf("got %+v", e)
					}
				}
				late := openStream(t, client, n.URL()+n.subscribe(t, events, `["active","active"]`))
				if e := late.next(t); e.kind != "active" {
					t.Errorf("a late stream begins with %+v", e)
				}
				publisher.Close(t)
				for _, s := range []*sseStream{chosen, all} {
					if e := s.want(t, whep.EventInactive); e.data != "{}" {
						t.Errorf("got %+v", e)
					}
				}
				if delivered, err := n.Reconnect(session, "https://other.example/whep/demo"); err != nil || !delivered {
					t.Fatal(delivered, err)
				}
				if e := all.want(t, whep.EventReconnect); e.data != `{"url":"https://other.example/whep/demo"}` {
					t.Errorf("got %+v", e)
				}
				n.do(t, "DELETE", session, nil, "")
				for _, s := range []*sseStream{chosen, all, late} {
					s.waitEnd(t)
				}
				if resp := n.do(t, "GET", strings.TrimPrefix(chosen.response.Request.URL.String(), n.URL()), nil, ""); resp.StatusCode != http.StatusNotFound {
					t.Errorf("a stream of a session that has ended: got %d", resp.StatusCode)
				}
				if chosen.lines[0] != "retry: 2000" {
					t.Errorf("the stream begins with %q", chosen.lines[0])
				}
			})
		})
	}
}

// TestEventsOutliveTheWriteTimeout checks that the server's write timeout does not
// apply to event streams.
func TestEventsOutliveTheWriteTimeout(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := start(t)
		if _, err := n.Rooms().Create("demo", gatewaytest.Waiting()); err != nil {
			t.Fatal(err)
		}
		session, events := n.watch(t, "/whep/demo")
		var streams []*sseStream
		for _, version := range []httpVersion{http1, http2} {
			streams = append(streams, openStream(t, version.client(t), n.URL()+n.subscribe(t, events, `["reconnect"]`)))
		}
		for _, s := range streams {
			limit := time.After(waitTimeout)
			for quiet := true; quiet; {
				select {
				case e, ok := <-s.events:
					t.Fatalf("got %+v, %t", e, ok)
				case <-limit:
					t.Fatal("timed out waiting for a keepalive")
				case <-time.After(100 * time.Millisecond):
					s.mu.Lock()
					quiet = s.lines[len(s.lines)-1] == "" && len(s.lines) < 4
					s.mu.Unlock()
				}
			}
			if s.lines[2] != ":" {
				t.Errorf("got %q, want a comment", s.lines)
			}
		}
		if delivered, err := n.Reconnect(session, ""); err != nil || !delivered {
			t.Fatal(delivered, err)
		}
		for _, s := range streams {
			if e := s.next(t); e.kind != "reconnect" || e.data != "{}" {
				t.Errorf("got %+v", e)
			}
		}
	})
}

// TestEventRequests checks the refusals of the events routes and the deletion of a
// stream.
func TestEventRequests(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := start(t)
		if _, err := n.Rooms().Create("demo", gatewaytest.Waiting()); err != nil {
			t.Fatal(err)
		}
		session, events := n.watch(t, "/whep/demo")
		publisher, created := n.post(t, "/whip/demo", "", offer(t, webrtc.RTPTransceiverDirectionSendonly))
		announced := parseLinks(t, created.Header)
		for rel := range announced {
			if strings.HasPrefix(rel, "urn:ietf:params:whip:ext") {
				t.Errorf("the relation %q is not registered", rel)
			}
		}
		if got := announced[`https://github.com/sluicemedia/sluice#session-events; events="reconnect,demand"`]; got != n.URL()+publisher+"/events" {
			t.Errorf("the Links of a publisher are %q", announced)
		}
		stream := n.subscribe(t, events, `["active"]`)
		asJSON := []string{"Content-Type", "application/json"}
		for _, tc := range []struct {
			name, method, path string
			headers            []string
			body               string
			status             int
			problem, detail    string
		}{
			{"an unknown type", "POST", events, asJSON, `["active","bogus","scte35"]`, 400, "events-unknown", `"bogus", "scte35"`},
			{"an object", "POST", events, asJSON, `{}`, 400, "json-malformed", "array"},
			{"no types", "POST", events, asJSON, `[]`, 400, "json-malformed", "array"},
			{"no JSON", "POST", events, asJSON, `[`, 400, "json-malformed", "array"},
			{"numbers", "POST", events, asJSON, `[1]`, 400, "json-malformed", "array"},
			{"another media type", "POST", events, []string{"Content-Type", "text/plain"}, `["active"]`, 415, "media-type", ""},
			{"too large", "POST", events, asJSON, strings.Repeat(" ", 65<<10), 413, "too-large", ""},
			{"no such session", "POST", "/s/n1.nothing/events", asJSON, `["active"]`, 404, "session-not-found", ""},
			{"a type that publishers do not get", "POST", publisher + "/events", asJSON, `["active"]`, 400, "events-unknown", "The supported types are reconnect, demand."},
			{"no such stream", "GET", events + "/nothing", nil, "", 404, "stream-not-found", ""},
			{"deleting no such stream", "DELETE", events + "/nothing", nil, "", 404, "stream-not-found", ""},
			{"wrong method", "PATCH", stream, nil, "", 405, "method-not-allowed", ""},
		} {
			resp := n.do(t, tc.method, tc.path, tc.headers, tc.body)
			got := decode[problem](t, resp)
			if resp.StatusCode != tc.status || got.Type != "/problems/"+tc.problem || !strings.Contains(got.Detail, tc.detail) {
				t.Errorf("%s: got %d %+v, want %d %s", tc.name, resp.StatusCode, got, tc.status, tc.problem)
			}
		}
		if resp := n.do(t, "HEAD", stream, nil, ""); resp.StatusCode != http.StatusOK || resp.Header.Get("Content-Type") != "text/event-stream" {
			t.Errorf("HEAD: got %d %v", resp.StatusCode, resp.Header)
		}
		if resp := n.do(t, "HEAD", events, nil, ""); resp.StatusCode != http.StatusOK {
			t.Errorf("HEAD of the Link URL: got %d", resp.StatusCode)
		}
		if resp := n.do(t, "OPTIONS", events, []string{"Origin", "https://player.example"}, ""); resp.StatusCode != http.StatusOK || resp.Header.Get("Accept-Post") != "application/json" || resp.Header.Get("Access-Control-Allow-Origin") != "*" {
			t.Errorf("OPTIONS: got %d %v", resp.StatusCode, resp.Header)
		}
		open := openStream(t, http1.client(t), n.URL()+stream)
		if resp := n.do(t, "DELETE", stream, nil, ""); resp.StatusCode != http.StatusOK {
			t.Errorf("DELETE: got %d", resp.StatusCode)
		}
		open.waitEnd(t)
		for _, method := range []string{"GET", "DELETE"} {
			if resp := n.do(t, method, stream, nil, ""); resp.StatusCode != http.StatusNotFound {
				t.Errorf("%s after DELETE: got %d", method, resp.StatusCode)
			}
		}
		for range 4 {
			n.subscribe(t, events, "")
		}
		if resp := n.do(t, "POST", events, nil, ""); resp.StatusCode != http.StatusTooManyRequests || resp.Header.Get("Retry-After") == "" {
			t.Errorf("the fifth stream: got %d", resp.StatusCode)
		}
		if resp := n.do(t, "GET", session, nil, ""); resp.StatusCode != http.StatusNoContent {
			t.Errorf("the session: got %d", resp.StatusCode)
		}
	})
}

// TestEventsNeedNoToken checks that a stream opens without a token, which EventSource
// cannot send, and that a wrong token is refused.
func TestEventsNeedNoToken(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := start(t, withTokens(t))
		if _, err := n.Rooms().Create("demo", gatewaytest.Waiting()); err != nil {
			t.Fatal(err)
		}
		session, _ := n.post(t, "/whep/demo", "watch-key-1", offer(t, webrtc.RTPTransceiverDirectionRecvonly))
		stream := n.subscribe(t, session+"/events", "")
		s := openStream(t, http1.client(t), n.URL()+stream)
		if s.response.StatusCode != http.StatusOK {
			t.Errorf("without a token: got %d", s.response.StatusCode)
		}
		for _, path := range []string{stream, session + "/events"} {
			if resp := n.do(t, "GET", path, []string{"Authorization", "Bearer wrong-token"}, ""); resp.StatusCode != http.StatusUnauthorized {
				t.Errorf("with a wrong token: got %d", resp.StatusCode)
			}
		}
	})
}

// TestLinkURLStreams checks that a GET of the Link URL opens the session's single
// default stream, and that a client resumes it with Last-Event-ID.
func TestLinkURLStreams(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := start(t)
		if _, err := n.Rooms().Create("demo", gatewaytest.Waiting()); err != nil {
			t.Fatal(err)
		}
		session, events := n.watch(t, "/whep/demo")
		client := http1.client(t)
		emit := func(url string) {
			t.Helper()
			if _, err := n.Reconnect(session, url); err != nil {
				t.Fatal(err)
			}
		}
		first := openStream(t, client, n.URL()+events)
		emit("1")
		last := first.want(t, whep.EventReconnect)
		second := openStream(t, client, n.URL()+events)
		first.waitEnd(t)
		second.close()
		emit("2")
		again := openStream(t, client, n.URL()+events, "Last-Event-ID", last.id)
		if e := again.want(t, whep.EventReconnect); e.data != `{"url":"2"}` {
			t.Errorf("after Last-Event-ID %s: got %+v", last.id, e)
		}
	})
}

// TestPublisherReceivesReconnect checks that publishers get reconnect events like
// viewers, and that the stream ends with the session.
func TestPublisherReceivesReconnect(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := start(t)
		session, _ := n.post(t, "/whip/demo", "", offer(t, webrtc.RTPTransceiverDirectionSendonly))
		if delivered, err := n.Reconnect(session, "https://other.example/whip/demo"); err != nil || delivered {
			t.Errorf("without a reader: got %t, %v", delivered, err)
		}
		s := openStream(t, http1.client(t), n.URL()+n.subscribe(t, session+"/events", `["reconnect"]`))
		if e := s.next(t); e.kind != "reconnect" || e.data != `{"url":"https://other.example/whip/demo"}` {
			t.Errorf("a late reader: got %+v", e)
		}
		if delivered, err := n.Reconnect(session, ""); err != nil || !delivered {
			t.Errorf("with a reader: got %t, %v", delivered, err)
		}
		if e := s.next(t); e.kind != "reconnect" || e.data != `{}` {
			t.Errorf("got %+v", e)
		}
		n.do(t, "DELETE", session, nil, "")
		s.waitEnd(t)
		if _, err := n.Reconnect(session, ""); err == nil {
			t.Error("got no error for a session that has ended")
		}
	})
}

// TestEventStreamsDoNotDelayStop checks that Stop ends event streams, which never end
// by themselves.
func TestEventStreamsDoNotDelayStop(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := start(t)
		if _, err := n.Rooms().Create("demo", gatewaytest.Waiting()); err != nil {
			t.Fatal(err)
		}
		_, events := n.watch(t, "/whep/demo")
		var streams []*sseStream
		for _, version := range []httpVersion{http1, http2} {
			streams = append(streams, openStream(t, version.client(t), n.URL()+n.subscribe(t, events, "")))
		}
		startTime := time.Now()
		if err := n.Stop(); err != nil {
			t.Error(err)
		}
		// Closing an idle HTTP/2 connection takes an extra second.
		if took := time.Since(startTime); took > 2*time.Second {
			t.Errorf("the stop took %v", took)
		}
		for _, s := range streams {
			s.waitEnd(t)
			if s.err != nil { // the stream was aborted, so Stop waited for it
				t.Errorf("%s: the stream ended with %v", s.response.Proto, s.err)
			}
		}
	})
}
