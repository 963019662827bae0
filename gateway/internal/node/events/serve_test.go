package events_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coder/websocket"

	"github.com/sluicemedia/sluice/gateway/internal/node/events"
)

// TestStreamsEndWithTheRoom reads a room to its end over every transport.
func TestStreamsEndWithTheRoom(t *testing.T) {
	for _, tr := range clientTransports {
		t.Run(tr.name, func(t *testing.T) {
			h := events.NewHub(events.Config{})
			srv := serve(t, h)
			ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
			defer cancel()
			r, err := tr.open(ctx, srv.url, "", (&net.Dialer{}).DialContext)
			if err != nil {
				t.Fatal(err)
			}
			defer r.close()
			if e, err := r.next(); err != nil || e.Type != events.Snapshot {
				t.Fatalf("got %+v, %v", e, err)
			}
			h.End("demo")
			if e, err := r.next(); err != nil || e.Type != events.RoomEnded {
				t.Fatalf("got %+v, %v, want the end of the room", e, err)
			}
			if e, err := r.next(); err == nil {
				t.Errorf("got %+v after the end", e)
			} else if c := websocket.CloseStatus(err); c != -1 && c != websocket.StatusNormalClosure {
				t.Errorf("the WebSocket ended with %v, want 1000", c)
			}
		})
	}
}

// TestStreamsEndOnExpiry closes the over channel. A WebSocket must receive the matching
// status.
func TestStreamsEndOnExpiry(t *testing.T) {
	for _, tr := range clientTransports {
		t.Run(tr.name, func(t *testing.T) {
			h := events.NewHub(events.Config{})
			srv := serve(t, h)
			ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
			defer cancel()
			r, err := tr.open(ctx, srv.url, "", (&net.Dialer{}).DialContext)
			if err != nil {
				t.Fatal(err)
			}
			defer r.close()
			if e, err := r.next(); err != nil || e.Type != events.Snapshot {
				t.Fatalf("got %+v, %v", e, err)
			}
			h.Publish("demo", events.MessageSent, events.Message{Text: "hello"})
			if e, err := r.next(); err != nil || e.Type != events.MessageSent {
				t.Fatalf("got %+v, %v", e, err)
			}
			close(srv.over)
			e, err := r.next()
			if err == nil {
				t.Fatalf("got %+v after the end", e)
			}
			if c := websocket.CloseStatus(err); c != -1 && c != websocket.StatusPolicyViolation || errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("the stream ended with %v, want 1008 of a WebSocket", err)
			}
			if h.Publish("demo", events.MessageSent, events.Message{Text: "hello"}).Seq != 2 {
				t.Error("the room has ended with its reader")
			}
		})
	}
}

// TestStreamsFlushOnClose closes the hub right after the last events, as a stopping
// node does. Clients must receive them all.
func TestStreamsFlushOnClose(t *testing.T) {
	for _, tr := range clientTransports {
		t.Run(tr.name, func(t *testing.T) {
			h := events.NewHub(events.Config{})
			srv := serve(t, h)
			ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
			defer cancel()
			r, err := tr.open(ctx, srv.url, "", (&net.Dialer{}).DialContext)
			if err != nil {
				t.Fatal(err)
			}
			defer r.close()
			if e, err := r.next(); err != nil || e.Type != events.Snapshot {
				t.Fatalf("got %+v, %v", e, err)
			}
			const last = 600 // more than one batch
			for range last {
				h.Publish("demo", events.MessageSent, events.Message{Text: "bye"})
			}
			h.Close()
			for i := range last {
				if e, err := r.next(); err != nil || e.Seq != uint64(i+1) {
					t.Fatalf("got %+v, %v, want event %d", e, err, i+1)
				}
			}
			if e, err := r.next(); err == nil {
				t.Errorf("got %+v after the end", e)
			} else if c := websocket.CloseStatus(err); c != -1 && c != websocket.StatusGoingAway {
				t.Errorf("the WebSocket ended with %v, want 1001", c)
			}
		})
	}
}

// TestStalledClientsDoNotBlockOthers connects clients that never read. Events must keep
// flowing, and closing the hub must not wait for them.
func TestStalledClientsDoNotBlockOthers(t *testing.T) {
	h := events.NewHub(events.Config{MaxEvents: 5000, MaxBytes: 64 << 20, History: func(string) int { return 1 }})
	srv := serve(t, h)
	for _, request := range []string{
		"GET / HTTP/1.1\r\nHost: x\r\n\r\n",
		"GET / HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n",
	} {
		conn, err := net.Dial("tcp", strings.TrimPrefix(srv.url, "http://"))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if err := conn.(*net.TCPConn).SetReadBuffer(4096); err != nil {
			t.Fatal(err)
		}
		if _, err := conn.Write([]byte(request)); err != nil {
			t.Fatal(err)
		}
	}
	deadline := time.Now().Add(testTimeout)
	for h.Stats().Listeners < 2 {
		if time.Now().After(deadline) {
			t.Fatal("the clients did not connect")
		}
		time.Sleep(time.Millisecond)
	}
	long := strings.Repeat("x", events.MaxText)
	for range 4000 { // more than the socket buffers hold
		h.Publish("demo", events.MessageSent, events.Message{Text: long})
	}
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	r, err := clientTransports[0].open(ctx, srv.url, "", (&net.Dialer{}).DialContext)
	if err != nil {
		t.Fatal(err)
	}
	defer r.close()
	if e, err := r.next(); err != nil || e.Type != events.Snapshot {
		t.Errorf("a client next to stalled ones: got %v, %v", e.Type, err)
	}
	// The cleanup in serve disconnects them before their write deadlines.
}

// TestKeepalives waits in an idle room.
func TestKeepalives(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := events.NewHub(events.Config{})
		l, err := h.Listen("demo", "")
		if err != nil {
			t.Fatal(err)
		}
		over := make(chan struct{})
		w := httptest.NewRecorder()
		done := make(chan struct{})
		go func() {
			defer close(done)
			events.ServeSSE(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil), l, over)
		}()
		time.Sleep(46 * time.Second)
		close(over) // the token has expired
		<-done
		if got := strings.Count(w.Body.String(), ":\n\n"); got != 3 {
			t.Errorf("got %d keepalives in 46 s, want one every 15 s: %q", got, w.Body)
		}
		if h.Stats().Listeners != 0 {
			t.Error("the listener was not closed")
		}
	})
}

// TestEventsShareWrites publishes many events at once.
func TestEventsShareWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := events.NewHub(events.Config{})
		l, err := h.Listen("demo", "")
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		w := &flushCounter{ResponseRecorder: httptest.NewRecorder()}
		done := make(chan struct{})
		go func() {
			defer close(done)
			events.ServeSSE(w, httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil), l, nil)
		}()
		synctest.Wait()
		for range 1000 { // in one second
			h.Publish("demo", events.MessageSent, events.Message{Text: "x"})
			time.Sleep(time.Millisecond)
		}
		time.Sleep(time.Second)
		cancel()
		<-done
		if got := strings.Count(w.Body.String(), "event: message"); got != 1000 {
			t.Errorf("got %d events, want 1000", got)
		}
		if w.n > 110 {
			t.Errorf("1000 events in a second took %d writes, want about 100", w.n)
		}
	})
}

// flushCounter counts the calls to Flush.
type flushCounter struct {
	*httptest.ResponseRecorder
	n int
}

func (w *flushCounter) Flush() {
	w.n++
	w.ResponseRecorder.Flush()
}

// TestFloodOverAWebSocket exceeds the command rate limit.
func TestFloodOverAWebSocket(t *testing.T) {
	h := events.NewHub(events.Config{})
	srv := serve(t, h)
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	conn, _, err := websocket.Dial(ctx, srv.url, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.CloseNow() }() // it may already be closed
	writing := make(chan struct{})
	go func() {
		defer close(writing)
		for i := range 100_000 {
			if conn.Write(ctx, websocket.MessageText, fmt.Appendf(nil, `{"type":"ping","ref":"%d"}`, i)) != nil {
				return
			}
		}
	}()
	pongs := 0
	for {
		_, text, err := conn.Read(ctx)
		if err != nil {
			// The close may appear as a reset, because the server left data unread.
			if c := websocket.CloseStatus(err); c != websocket.StatusPolicyViolation && c != -1 || errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("got %v", err)
			}
			break
		}
		var reply struct{ Type, Ref string }
		if err := json.Unmarshal(text, &reply); err != nil {
			t.Fatal(err)
		}
		if reply.Type == "pong" {
			if reply.Ref != fmt.Sprint(pongs) {
				t.Fatalf("got %s, want the reply to %d", text, pongs)
			}
			pongs++
		}
	}
	<-writing
	if pongs < 100 || pongs > 2000 {
		t.Errorf("%d commands were answered before the end", pongs)
	}
}
