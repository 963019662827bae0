//go:build e2e

package events_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/whep"
)

// TestEvents follows a viewer's events from before the publisher starts until the
// session ends.
func TestEvents(t *testing.T) {
	t.Parallel()
	for name, version := range map[string]fixture.HTTPVersion{"HTTP/1.1": fixture.HTTP1, "HTTP/2": fixture.HTTP2} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T) {
				n := fixture.Start(t)
				client := version.Client(t)
				if _, err := n.Rooms().Create("demo", gatewaytest.Waiting()); err != nil {
					t.Fatal(err)
				}
				session, events := n.OpenViewerSession(t, "/whep/demo")
				chosen := fixture.OpenStream(t, client, n.URL()+n.Subscribe(t, events, `["active","inactive"]`))
				all := fixture.OpenStream(t, client, n.URL()+n.Subscribe(t, events, ""))
				if r := chosen.Response; r.StatusCode != http.StatusOK || r.ProtoMajor != int(version)+1 || r.Header.Get("Content-Type") != "text/event-stream" || r.Header.Get("Cache-Control") != "private, no-store" {
					t.Errorf("got %s %d %v", r.Proto, r.StatusCode, r.Header)
				}
				if e := all.Next(t); e.Kind != "viewercount" || e.Data != `{"viewercount":1}` {
					t.Errorf("got %+v, want a count of one viewer and no inactive event", e)
				}
				publisher := gatewaytest.Publish(t, n.URL(), "demo", 30, fixture.CodecNamed(t, "VP8"))
				for _, s := range []*fixture.SSEStream{chosen, all} {
					if e := s.Want(t, whep.EventActive); e.Data != "{}" || e.ID == "" {
						t.Errorf("got %+v", e)
					}
				}
				late := fixture.OpenStream(t, client, n.URL()+n.Subscribe(t, events, `["active","active"]`))
				if e := late.Next(t); e.Kind != "active" {
					t.Errorf("a late stream begins with %+v", e)
				}
				publisher.Close(t)
				for _, s := range []*fixture.SSEStream{chosen, all} {
					if e := s.Want(t, whep.EventInactive); e.Data != "{}" {
						t.Errorf("got %+v", e)
					}
				}
				if delivered, err := n.Reconnect(session, "https://other.example/whep/demo"); err != nil || !delivered {
					t.Fatal(delivered, err)
				}
				if e := all.Want(t, whep.EventReconnect); e.Data != `{"url":"https://other.example/whep/demo"}` {
					t.Errorf("got %+v", e)
				}
				n.Do(t, "DELETE", session, nil, "")
				for _, s := range []*fixture.SSEStream{chosen, all, late} {
					s.WaitEnd(t)
				}
				if resp := n.Do(t, "GET", strings.TrimPrefix(chosen.Response.Request.URL.String(), n.URL()), nil, ""); resp.StatusCode != http.StatusNotFound {
					t.Errorf("a stream of a session that has ended: got %d", resp.StatusCode)
				}
				if chosen.Lines[0] != "retry: 2000" {
					t.Errorf("the stream begins with %q", chosen.Lines[0])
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
		n := fixture.Start(t)
		if _, err := n.Rooms().Create("demo", gatewaytest.Waiting()); err != nil {
			t.Fatal(err)
		}
		session, events := n.OpenViewerSession(t, "/whep/demo")
		var streams []*fixture.SSEStream
		for _, version := range []fixture.HTTPVersion{fixture.HTTP1, fixture.HTTP2} {
			streams = append(streams, fixture.OpenStream(t, version.Client(t), n.URL()+n.Subscribe(t, events, `["reconnect"]`)))
		}
		for _, s := range streams {
			limit := time.After(fixture.WaitTimeout)
			for quiet := true; quiet; {
				select {
				case e, ok := <-s.Events:
					t.Fatalf("got %+v, %t", e, ok)
				case <-limit:
					t.Fatal("timed out waiting for a keepalive")
				case <-time.After(100 * time.Millisecond):
					s.Mu.Lock()
					quiet = s.Lines[len(s.Lines)-1] == "" && len(s.Lines) < 4
					s.Mu.Unlock()
				}
			}
			if s.Lines[2] != ":" {
				t.Errorf("got %q, want a comment", s.Lines)
			}
		}
		if delivered, err := n.Reconnect(session, ""); err != nil || !delivered {
			t.Fatal(delivered, err)
		}
		for _, s := range streams {
			if e := s.Next(t); e.Kind != "reconnect" || e.Data != "{}" {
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
		n := fixture.Start(t)
		if _, err := n.Rooms().Create("demo", gatewaytest.Waiting()); err != nil {
			t.Fatal(err)
		}
		session, events := n.OpenViewerSession(t, "/whep/demo")
		publisher, created := n.Post(t, "/whip/demo", "", fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly))
		announced := fixture.ParseLinks(t, created.Header)
		for rel := range announced {
			if strings.HasPrefix(rel, "urn:ietf:params:whip:ext") {
				t.Errorf("the relation %q is not registered", rel)
			}
		}
		if got := announced[`https://github.com/sluicemedia/sluice#session-events; events="reconnect,demand"`]; got != n.URL()+publisher+"/events" {
			t.Errorf("the Links of a publisher are %q", announced)
		}
		stream := n.Subscribe(t, events, `["active"]`)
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
			resp := n.Do(t, tc.method, tc.path, tc.headers, tc.body)
			got := fixture.Decode[fixture.Problem](t, resp)
			if resp.StatusCode != tc.status || got.Type != "/problems/"+tc.problem || !strings.Contains(got.Detail, tc.detail) {
				t.Errorf("%s: got %d %+v, want %d %s", tc.name, resp.StatusCode, got, tc.status, tc.problem)
			}
		}
		_, otherEvents := n.OpenViewerSession(t, "/whep/demo")
		for _, utf16 := range []string{"\xff\xfe", "\xff\xfe" + strings.Join(strings.Split(`["active"]`, ""), "\x00") + "\x00"} {
			if resp := n.Do(t, "POST", otherEvents, asJSON, utf16); resp.StatusCode != http.StatusCreated {
				t.Errorf("%q: got %d %s, want 201", utf16, resp.StatusCode, resp.Body)
			}
		}
		if resp := n.Do(t, "HEAD", stream, nil, ""); resp.StatusCode != http.StatusOK || resp.Header.Get("Content-Type") != "text/event-stream" {
			t.Errorf("HEAD: got %d %v", resp.StatusCode, resp.Header)
		}
		if resp := n.Do(t, "HEAD", events, nil, ""); resp.StatusCode != http.StatusOK {
			t.Errorf("HEAD of the Link URL: got %d", resp.StatusCode)
		}
		if resp := n.Do(t, "OPTIONS", events, []string{"Origin", "https://player.example"}, ""); resp.StatusCode != http.StatusOK || resp.Header.Get("Accept-Post") != "application/json" || resp.Header.Get("Access-Control-Allow-Origin") != "*" {
			t.Errorf("OPTIONS: got %d %v", resp.StatusCode, resp.Header)
		}
		open := fixture.OpenStream(t, fixture.HTTP1.Client(t), n.URL()+stream)
		if resp := n.Do(t, "DELETE", stream, nil, ""); resp.StatusCode != http.StatusOK {
			t.Errorf("DELETE: got %d", resp.StatusCode)
		}
		open.WaitEnd(t)
		for _, method := range []string{"GET", "DELETE"} {
			if resp := n.Do(t, method, stream, nil, ""); resp.StatusCode != http.StatusNotFound {
				t.Errorf("%s after DELETE: got %d", method, resp.StatusCode)
			}
		}
		for range 4 {
			n.Subscribe(t, events, "")
		}
		if resp := n.Do(t, "POST", events, nil, ""); resp.StatusCode != http.StatusTooManyRequests || resp.Header.Get("Retry-After") == "" {
			t.Errorf("the fifth stream: got %d", resp.StatusCode)
		}
		if resp := n.Do(t, "GET", session, nil, ""); resp.StatusCode != http.StatusNoContent {
			t.Errorf("the session: got %d", resp.StatusCode)
		}
	})
}

// TestEventsNeedNoToken checks that a stream opens without a token, which EventSource
// cannot send, and that a wrong token is refused.
func TestEventsNeedNoToken(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithTokens(t))
		if _, err := n.Rooms().Create("demo", gatewaytest.Waiting()); err != nil {
			t.Fatal(err)
		}
		session, _ := n.Post(t, "/whep/demo", "watch-key-1", fixture.Offer(t, webrtc.RTPTransceiverDirectionRecvonly))
		stream := n.Subscribe(t, session+"/events", "")
		s := fixture.OpenStream(t, fixture.HTTP1.Client(t), n.URL()+stream)
		if s.Response.StatusCode != http.StatusOK {
			t.Errorf("without a token: got %d", s.Response.StatusCode)
		}
		for _, path := range []string{stream, session + "/events"} {
			if resp := n.Do(t, "GET", path, []string{"Authorization", "Bearer wrong-token"}, ""); resp.StatusCode != http.StatusUnauthorized {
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
		n := fixture.Start(t)
		if _, err := n.Rooms().Create("demo", gatewaytest.Waiting()); err != nil {
			t.Fatal(err)
		}
		session, events := n.OpenViewerSession(t, "/whep/demo")
		client := fixture.HTTP1.Client(t)
		emit := func(url string) {
			t.Helper()
			if _, err := n.Reconnect(session, url); err != nil {
				t.Fatal(err)
			}
		}
		first := fixture.OpenStream(t, client, n.URL()+events)
		emit("1")
		last := first.Want(t, whep.EventReconnect)
		second := fixture.OpenStream(t, client, n.URL()+events)
		first.WaitEnd(t)
		second.Close()
		emit("2")
		again := fixture.OpenStream(t, client, n.URL()+events, "Last-Event-ID", last.ID)
		if e := again.Want(t, whep.EventReconnect); e.Data != `{"url":"2"}` {
			t.Errorf("after Last-Event-ID %s: got %+v", last.ID, e)
		}
	})
}

// TestPublisherReceivesReconnect checks that publishers get reconnect events like
// viewers, and that the stream ends with the session.
func TestPublisherReceivesReconnect(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t)
		session, _ := n.Post(t, "/whip/demo", "", fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly))
		if delivered, err := n.Reconnect(session, "https://other.example/whip/demo"); err != nil || delivered {
			t.Errorf("without a reader: got %t, %v", delivered, err)
		}
		s := fixture.OpenStream(t, fixture.HTTP1.Client(t), n.URL()+n.Subscribe(t, session+"/events", `["reconnect"]`))
		if e := s.Next(t); e.Kind != "reconnect" || e.Data != `{"url":"https://other.example/whip/demo"}` {
			t.Errorf("a late reader: got %+v", e)
		}
		if delivered, err := n.Reconnect(session, ""); err != nil || !delivered {
			t.Errorf("with a reader: got %t, %v", delivered, err)
		}
		if e := s.Next(t); e.Kind != "reconnect" || e.Data != `{}` {
			t.Errorf("got %+v", e)
		}
		n.Do(t, "DELETE", session, nil, "")
		s.WaitEnd(t)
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
		n := fixture.Start(t)
		if _, err := n.Rooms().Create("demo", gatewaytest.Waiting()); err != nil {
			t.Fatal(err)
		}
		_, events := n.OpenViewerSession(t, "/whep/demo")
		var streams []*fixture.SSEStream
		for _, version := range []fixture.HTTPVersion{fixture.HTTP1, fixture.HTTP2} {
			streams = append(streams, fixture.OpenStream(t, version.Client(t), n.URL()+n.Subscribe(t, events, "")))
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
			s.WaitEnd(t)
			if s.Err != nil { // the stream was aborted, so Stop waited for it
				t.Errorf("%s: the stream ended with %v", s.Response.Proto, s.Err)
			}
		}
	})
}
