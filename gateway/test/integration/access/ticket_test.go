//go:build e2e

package access_test

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/coder/websocket"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// TestEventsURLOfJoin reads a room's events with only the URL that join returned, on a
// node with authentication and on an open node with a password-protected room.
func TestEventsURLOfJoin(t *testing.T) {
	t.Parallel()
	for name, node := range map[string]struct {
		options []func(*gateway.Config)
		token   string
	}{
		"with authentication": {[]func(*gateway.Config){fixture.WithTokens(t)}, "all-admin-key"},
		"without":             {nil, ""},
	} {
		t.Run(name, func(t *testing.T) {
			n := fixture.Start(t, node.options...)
			n.CreateRoom(t, node.token, `{"name":"demo","password":"correct horse"}`)
			n.CreateRoom(t, node.token, `{"name":"other","password":"correct horse"}`)
			guest := n.Join(t, "demo", "", `{"identity":"bob","name":"Bob","password":"correct horse"}`)
			at, ticket, found := strings.Cut(guest.Events, "?ticket=")
			if !found || strings.Contains(guest.Events, guest.Token) {
				t.Fatalf("the events are at %s", guest.Events)
			}
			s := fixture.OpenStream(t, fixture.HTTP1.Client(t), guest.Events)
			s.RoomEvent(t, events.Snapshot)

			ctx, cancel := context.WithTimeout(t.Context(), fixture.WaitTimeout)
			defer cancel()
			conn, _, err := websocket.Dial(ctx, guest.Events, &websocket.DialOptions{HTTPClient: sim.Client(t)})
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = conn.CloseNow() }() // it has ended
			if err := conn.Write(ctx, websocket.MessageText, []byte(`{"type":"message","text":"hello"}`)); err != nil {
				t.Fatal(err)
			}
			if m := fixture.DataOf[events.Message](t, s.RoomEvent(t, events.MessageSent)); m.Identity != "bob" || m.Name != "Bob" || m.Text != "hello" {
				t.Errorf("got %+v, want it from Bob", m)
			}

			for what, c := range map[string]struct {
				method, path, token string
				want                int
			}{
				"no ticket":               {"HEAD", "/v1/rooms/demo/events", "", 401},
				"an empty ticket":         {"HEAD", "/v1/rooms/demo/events?ticket=", "", 401},
				"another ticket":          {"HEAD", "/v1/rooms/demo/events?ticket=" + ticket[:len(ticket)-4] + "AAAA", "", 401},
				"the token as a ticket":   {"HEAD", "/v1/rooms/demo/events?ticket=" + guest.Token, "", 401},
				"the ticket as a token":   {"HEAD", "/v1/rooms/demo/events", ticket, 401},
				"the ticket to play":      {"POST", "/whep/demo?ticket=" + ticket, "", 401},
				"another room's ticket":   {"HEAD", "/v1/rooms/other/events?ticket=" + ticket, "", 403},
				"a wrong token beside it": {"HEAD", "/v1/rooms/demo/events?ticket=" + ticket, "wrong-token", 401},
				"the token":               {"HEAD", "/v1/rooms/demo/events", guest.Token, 200},
				"the ticket":              {"HEAD", strings.TrimPrefix(at, n.URL()) + "?ticket=" + ticket, "", 200},
				"the ticket for messages": {"GET", "/v1/rooms/demo/messages?ticket=" + ticket, "", 200},
			} {
				headers := []string{"Content-Type", "application/sdp"}
				if c.token != "" {
					headers = append(headers, "Authorization", "Bearer "+c.token)
				}
				if got := n.Do(t, c.method, c.path, headers, ""); got.StatusCode != c.want {
					t.Errorf("%s: got %d, want %d", what, got.StatusCode, c.want)
				}
			}

			if a := n.Do(t, "DELETE", "/v1/rooms/demo", fixture.JSONHeaders(node.token), ""); a.StatusCode != http.StatusNoContent {
				t.Fatalf("got %d", a.StatusCode)
			}
			s.RoomEvent(t, events.RoomEnded)
			s.WaitEnd(t)
			for {
				if _, _, err = conn.Read(ctx); err != nil {
					break
				}
			}
			if websocket.CloseStatus(err) != websocket.StatusNormalClosure {
				t.Errorf("the WebSocket ended with %v, want 1000", err)
			}
			n.CreateRoom(t, node.token, `{"name":"demo","password":"correct horse"}`)
			if got := n.Do(t, "HEAD", "/v1/rooms/demo/events?ticket="+ticket, nil, ""); got.StatusCode != http.StatusUnauthorized {
				t.Errorf("the ticket in the next room of that name: got %d, want 401", got.StatusCode)
			}
		})
	}
}

// TestTicketsOfOpenRooms checks that an open room ignores a stale ticket, such as one
// from a page opened before a restart.
func TestTicketsOfOpenRooms(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t)
	guest := n.Join(t, "demo", "", `{"identity":"bob","name":"Bob"}`)
	for path, want := range map[string]string{
		strings.TrimPrefix(guest.Events, n.URL()):     "bob",
		"/v1/rooms/demo/messages?ticket=of-yesterday": "",
		"/v1/rooms/demo/messages":                     "",
	} {
		path = strings.Replace(path, "/events", "/messages", 1)
		got := n.Do(t, "POST", path, fixture.AsJSON, `{"text":"hello"}`)
		if got.StatusCode != http.StatusCreated {
			t.Fatalf("%s: got %d %s", path, got.StatusCode, got.Body)
		}
		if m := fixture.DataOf[events.Message](t, fixture.Decode[events.Event](t, got)); m.Identity != want {
			t.Errorf("%s: the message is from %q, want %q", path, m.Identity, want)
		}
	}
}

// TestRoomSettingsReachEventLog checks the events for a room's lock and the effect of
// its history limit.
func TestRoomSettingsReachEventLog(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t)
	n.CreateRoom(t, "", `{"name":"demo","history":2}`)
	s := fixture.OpenStream(t, fixture.HTTP1.Client(t), n.LocalURL()+"/v1/rooms/demo/events")
	s.RoomEvent(t, events.Snapshot)
	for _, locked := range []string{"true", "true", "false", "true"} {
		if got := n.Do(t, "PATCH", "/v1/rooms/demo", fixture.AsJSON, `{"locked":`+locked+`}`); got.StatusCode != http.StatusOK {
			t.Fatalf("got %d %s", got.StatusCode, got.Body)
		}
	}
	for _, want := range []bool{true, false, true} {
		if got := fixture.DataOf[events.Settings](t, s.RoomEvent(t, events.RoomChanged)); got.Locked != want {
			t.Errorf("got locked %t, want %t", got.Locked, want)
		}
	}
	for range 3 {
		n.Do(t, "POST", "/v1/rooms/demo/messages", fixture.AsJSON, `{"text":"hello"}`)
	}
	late := fixture.OpenStream(t, fixture.HTTP1.Client(t), n.LocalURL()+"/v1/rooms/demo/events")
	if got := fixture.DataOf[events.Beginning](t, late.RoomEvent(t, events.Snapshot)); !got.Locked || len(got.Messages) != 2 {
		t.Errorf("got the snapshot %+v, want it locked, with 2 messages", got)
	}
	n.Do(t, "PATCH", "/v1/rooms/demo", fixture.AsJSON, `{"history":-1}`)
	n.Do(t, "POST", "/v1/rooms/demo/messages", fixture.AsJSON, `{"text":"hello"}`)
	if got := n.Do(t, "GET", "/v1/rooms/demo/messages", nil, ""); !strings.HasPrefix(got.Body, `{"items":[]`) {
		t.Errorf("a room that keeps no messages shows %s", got.Body)
	}
}
