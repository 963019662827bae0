//go:build e2e

package events_test

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coder/websocket"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// TestRoomEvents reads a room's server-sent events over HTTP/1.1 and HTTP/2.
func TestRoomEvents(t *testing.T) {
	t.Parallel()
	for name, version := range map[string]fixture.HTTPVersion{"HTTP/1.1": fixture.HTTP1, "HTTP/2": fixture.HTTP2} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T) {
				n := fixture.Start(t)
				client := version.Client(t)
				s := fixture.OpenStream(t, client, n.LocalURL()+"/v1/rooms/demo/events")
				if got := s.Response.Header.Get("Content-Type"); got != "text/event-stream" {
					t.Fatalf("got %d %q", s.Response.StatusCode, got)
				}
				s.RoomEvent(t, events.Snapshot)
				posted := n.Do(t, "POST", "/v1/rooms/demo/messages", []string{"Content-Type", "application/json"}, `{"text":"hello"}`)
				if posted.StatusCode != http.StatusCreated {
					t.Fatalf("got %d %s", posted.StatusCode, posted.Body)
				}
				first := s.Next(t)
				if first.Kind != string(events.MessageSent) || first.Data != posted.Body {
					t.Errorf("got the event %+v, want %s", first, posted.Body)
				}
				s.Close()

				n.Do(t, "POST", "/v1/rooms/demo/messages", []string{"Content-Type", "application/json"}, `{"kind":"wave","body":{"n":1}}`)
				again := fixture.OpenStream(t, client, n.LocalURL()+"/v1/rooms/demo/events", "Last-Event-ID", first.ID)
				second := again.Next(t)
				var e events.Event
				var m events.Message
				if err := json.Unmarshal([]byte(second.Data), &e); err != nil {
					t.Fatal(err)
				}
				if err := json.Unmarshal(e.Data, &m); err != nil {
					t.Fatal(err)
				}
				if e.Seq != 2 || m.Kind != "wave" || string(m.Body) != `{"n":1}` {
					t.Errorf("got %+v after the first event, want the second", second)
				}

				listed := n.Do(t, "GET", "/v1/rooms/demo/messages", nil, "")
				if listed.StatusCode != http.StatusOK || strings.Count(listed.Body, `"type":"message"`) != 2 {
					t.Errorf("got %d %s, want both messages", listed.StatusCode, listed.Body)
				}
			})
		})
	}
}

// TestRoomEventsWebSocket sends messages and receives events over one WebSocket.
func TestRoomEventsWebSocket(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t)
		ctx, cancel := context.WithTimeout(t.Context(), fixture.WaitTimeout)
		defer cancel()
		conn, _, err := websocket.Dial(ctx, n.LocalURL()+"/v1/rooms/demo/events", &websocket.DialOptions{HTTPClient: sim.Client(t)})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = conn.CloseNow() }() // it may have ended
		read := func() (got struct {
			events.Event
			Ref, ID string
			Problem struct{ Type string }
		},
		) {
			t.Helper()
			_, text, err := conn.Read(ctx)
			if err != nil {
				t.Fatal(err)
			}
			if err := json.Unmarshal(text, &got); err != nil {
				t.Fatalf("%s: %v", text, err)
			}
			return got
		}
		send := func(text string) {
			t.Helper()
			if err := conn.Write(ctx, websocket.MessageText, []byte(text)); err != nil {
				t.Fatal(err)
			}
		}
		if got := read(); got.Type != events.Snapshot {
			t.Fatalf("got %+v first, want a snapshot", got)
		}
		send(`{"type":"message","text":"hello","ref":"7"}`)
		var seen []events.Type
		for range 2 {
			got := read()
			seen = append(seen, got.Type)
			if got.Seq != 1 || got.Type == "ack" && (got.Ref != "7" || got.ID == "") {
				t.Errorf("got %+v", got)
			}
		}
		if seen[0] == seen[1] {
			t.Errorf("got %v, want the event and its acknowledgement", seen)
		}
		for text, want := range map[string]string{
			`{"type":"dance","ref":"8"}`:   "/problems/json-malformed",
			`{"type":"message","text":""}`: "/problems/field-invalid",
			`no`:                           "/problems/json-malformed",
		} {
			send(text)
			if got := read(); got.Type != "error" || got.Problem.Type != want {
				t.Errorf("%s: got %+v, want %s", text, got, want)
			}
		}
		startTime := time.Now()
		if err := n.Stop(); err != nil {
			t.Error(err)
		}
		if took := time.Since(startTime); took > 2*time.Second {
			t.Errorf("the node took %v to stop", took)
		}
		if _, _, err := conn.Read(ctx); websocket.CloseStatus(err) != websocket.StatusGoingAway {
			t.Errorf("got %v after the node stopped, want 1001", err)
		}
	})
}

// TestRoomEventsAreGuarded checks which tokens may read events and send messages.
func TestRoomEventsAreGuarded(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithTokens(t))
		for _, c := range []struct {
			headers []string
			want    int
		}{
			{nil, http.StatusUnauthorized},
			{[]string{"Authorization", "Bearer wrong-token"}, http.StatusUnauthorized},
			{[]string{"Authorization", "Bearer other-room-key"}, http.StatusForbidden},
			{[]string{"Authorization", "Bearer record-key-1"}, http.StatusForbidden},
			{[]string{"Authorization", "Bearer moderate-key"}, http.StatusOK},
			{[]string{"Authorization", "Bearer watch-key-1"}, http.StatusOK},
			{[]string{"Sec-WebSocket-Protocol", events.Subprotocol + ", bearer.watch-key-1"}, http.StatusOK},
		} {
			if got := n.Do(t, "HEAD", "/v1/rooms/demo/events", c.headers, ""); got.StatusCode != c.want {
				t.Errorf("events with %v: got %d, want %d", c.headers, got.StatusCode, c.want)
			}
			want := c.want
			if want == http.StatusOK {
				want = http.StatusCreated
			}
			got := n.Do(t, "POST", "/v1/rooms/demo/messages", append(c.headers, "Content-Type", "application/json"), `{"text":"hello"}`)
			if got.StatusCode != want {
				t.Errorf("messages with %v: got %d, want %d", c.headers, got.StatusCode, want)
			}
		}
	})
}

// TestMessageRateLimit checks that a flooding participant gets 429 with Retry-After and
// that others are unaffected.
func TestMessageRateLimit(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithTokens(t))
		post := func(token string) fixture.Response {
			return n.Do(t, "POST", "/v1/rooms/demo/messages", append([]string{"Authorization", "Bearer " + token}, fixture.AsJSON...), `{"text":"hello"}`)
		}
		const flood, workers = 240, 16 // nine seconds' worth
		responses := make(chan fixture.Response, flood)
		// Validating each response against openapi.yaml would slow the flood to the allowed rate.
		validating := n.Client.Transport.(*fixture.ValidatingTransport)
		n.Client.Transport = validating.Next
		var sending sync.WaitGroup
		for range workers {
			sending.Go(func() {
				for range flood / workers {
					responses <- post("watch-key-1")
				}
			})
		}
		sending.Wait()
		n.Client.Transport = validating
		close(responses)
		sent, refused := 0, 0
		for a := range responses {
			switch {
			case a.StatusCode == http.StatusCreated:
				sent++
			case fixture.ProblemName(t, a) != "too-many-messages" || a.StatusCode != http.StatusTooManyRequests || a.Header.Get("Retry-After") == "":
				t.Fatalf("got %d %v %s", a.StatusCode, a.Header, a.Body)
			default:
				refused++
			}
		}
		if sent < 60 || refused == 0 {
			t.Errorf("%d messages were sent and %d refused, want 60 at once and no more than 20 a second", sent, refused)
		}
		if got := post("moderate-key"); got.StatusCode != http.StatusCreated {
			t.Errorf("another participant: got %d %s", got.StatusCode, got.Body)
		}
		testwait.Eventually(t, "the flooder may send again", func() bool { return post("watch-key-1").StatusCode == http.StatusCreated })
	})
}

// TestMessageRateLimitOverWebSocket checks that the limit is reported as an error
// message.
func TestMessageRateLimitOverWebSocket(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithTokens(t))
		ctx, cancel := context.WithTimeout(t.Context(), fixture.WaitTimeout)
		defer cancel()
		conn, _, err := websocket.Dial(ctx, n.LocalURL()+"/v1/rooms/demo/events", &websocket.DialOptions{
			HTTPClient:   sim.Client(t),
			Subprotocols: []string{events.Subprotocol, "bearer.watch-key-1"},
		})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = conn.CloseNow() }() // it may have ended
		conn.SetReadLimit(1 << 20)             // the snapshot has messages
		var writing sync.WaitGroup
		writing.Go(func() {
			for range 200 { // a burst above 300 would close the WebSocket
				if conn.Write(ctx, websocket.MessageText, []byte(`{"type":"message","text":"hello"}`)) != nil {
					return
				}
			}
		})
		defer writing.Wait()
		for {
			_, text, err := conn.Read(ctx)
			if err != nil {
				t.Fatal(err)
			}
			var got struct {
				Type    string
				Problem struct {
					Type   string
					Status int
				}
			}
			if err := json.Unmarshal(text, &got); err != nil {
				t.Fatal(err)
			}
			if got.Type == "error" {
				if got.Problem.Type != "/problems/too-many-messages" || got.Problem.Status != http.StatusTooManyRequests {
					t.Errorf("got %s", text)
				}
				return
			}
		}
	})
}

// TestRoomEventsReportSessions checks the events as a publisher and a viewer join and
// leave and the room is deleted.
func TestRoomEventsReportSessions(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t)
		if resp := n.Do(t, "POST", "/v1/rooms", fixture.AsJSON, `{"name":"demo","wait":true}`); resp.StatusCode != http.StatusCreated {
			t.Fatalf("got %d", resp.StatusCode)
		}
		s := fixture.OpenStream(t, fixture.HTTP1.Client(t), n.LocalURL()+"/v1/rooms/demo/events")
		s.RoomEvent(t, events.Snapshot)

		vp8, opus := fixture.CodecNamed(t, "VP8"), fixture.CodecNamed(t, "opus")
		publisher := gatewaytest.Publish(t, n.LocalURL(), "demo", 30, vp8, opus)
		got := s.WantOrder(t, events.SessionJoined, events.PublicationStarted, events.ProgramChanged)
		joined, started := fixture.DataOf[events.Session](t, got[0]), fixture.DataOf[events.Publication](t, got[1])
		if joined.Role != "publisher" || joined.Publication != "main" || joined.Session == "" {
			t.Errorf("joined: got %+v", joined)
		}
		if started.Session != joined.Session || started.Publication != "main" || started.WHEP != n.URL()+"/whep/demo/main" {
			t.Errorf("started: got %+v, want that of %+v", started, joined)
		}
		viewer := gatewaytest.View(t, n.LocalURL(), "demo", vp8, opus)
		watching := fixture.DataOf[events.Session](t, s.RoomEvent(t, events.SessionJoined))
		if watching.Role != "viewer" {
			t.Errorf("joined: got %+v, want the viewer", watching)
		}

		late := fixture.OpenStream(t, fixture.HTTP1.Client(t), n.LocalURL()+"/v1/rooms/demo/events")
		room := fixture.DataOf[events.Beginning](t, late.RoomEvent(t, events.Snapshot))
		if len(room.Sessions) != 2 || room.Sessions[0] != joined || room.Sessions[1] != watching ||
			len(room.Publications) != 1 || room.Publications[0] != started || room.Program == nil || *room.Program != "main" {
			t.Errorf("got the snapshot %+v", room)
		}

		viewer.Close(t)
		if left := fixture.DataOf[events.Session](t, s.RoomEvent(t, events.SessionLeft)); left.Session != watching.Session || left.Cause == "" {
			t.Errorf("left: got %+v, want the viewer and a cause", left)
		}
		publisher.Close(t)
		got = s.WantOrder(t, events.PublicationStopped, events.SessionLeft)
		if left := fixture.DataOf[events.Session](t, got[1]); left.Session != joined.Session {
			t.Errorf("left: got %+v, want the publisher", left)
		}

		gatewaytest.Publish(t, n.LocalURL(), "demo", 30, vp8)
		s.RoomEvent(t, events.PublicationStarted)
		if resp := n.Do(t, "DELETE", "/v1/rooms/demo", nil, ""); resp.StatusCode != http.StatusNoContent {
			t.Fatalf("got %d", resp.StatusCode)
		}
		s.WantOrder(t, events.PublicationStopped, events.SessionLeft, events.RoomEnded)
		s.WaitEnd(t)
	})
}

// TestRoomEventsReportShutdown checks that subscribers get the publisher's departure
// and its cause before a stopping node ends the stream.
func TestRoomEventsReportShutdown(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t)
		s := fixture.OpenStream(t, fixture.HTTP1.Client(t), n.LocalURL()+"/v1/rooms/demo/events")
		s.RoomEvent(t, events.Snapshot)
		gatewaytest.Publish(t, n.LocalURL(), "demo", 30, fixture.CodecNamed(t, "VP8"))
		s.RoomEvent(t, events.PublicationStarted)
		if err := n.Stop(); err != nil {
			t.Error(err)
		}
		got := s.WantOrder(t, events.PublicationStopped, events.SessionLeft)
		if left := fixture.DataOf[events.Session](t, got[1]); left.Cause != "drained" {
			t.Errorf("got %+v, want the cause drained", left)
		}
		s.WaitEnd(t)
	})
}

// TestShutdownDoesNotEndStoredRoom checks that a stopping node sends no room-ended
// event for a stored room, which survives the restart.
func TestShutdownDoesNotEndStoredRoom(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t)
		n.CreateRoom(t, "", `{"name":"demo","locked":true}`)
		s := fixture.OpenStream(t, fixture.HTTP1.Client(t), n.LocalURL()+"/v1/rooms/demo/events")
		s.RoomEvent(t, events.Snapshot)
		if err := n.Stop(); err != nil {
			t.Error(err)
		}
		limit := time.After(fixture.WaitTimeout)
		for {
			select {
			case got, more := <-s.Events:
				if !more {
					return
				}
				if got.Kind == string(events.RoomEnded) {
					t.Error("got a room-ended event on shutdown")
				}
			case <-limit:
				t.Fatal("the stream did not end")
			}
		}
	})
}

// TestDeleteImplicitRoom deletes a room that its publisher created implicitly.
func TestDeleteImplicitRoom(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t)
		s := fixture.OpenStream(t, fixture.HTTP1.Client(t), n.LocalURL()+"/v1/rooms/demo/events")
		s.RoomEvent(t, events.Snapshot)
		gatewaytest.Publish(t, n.LocalURL(), "demo", 30, fixture.CodecNamed(t, "VP8"))
		s.RoomEvent(t, events.PublicationStarted)
		if resp := n.Do(t, "DELETE", "/v1/rooms/demo", nil, ""); resp.StatusCode != http.StatusNoContent {
			t.Fatalf("got %d", resp.StatusCode)
		}
		s.WantOrder(t, events.PublicationStopped, events.SessionLeft, events.RoomEnded)
		s.WaitEnd(t)
	})
}
