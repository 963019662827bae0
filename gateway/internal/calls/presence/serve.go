package presence

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/coder/websocket"
	"golang.org/x/time/rate"

	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/internal/base/eventstream"
)

const (
	// A client that vanishes is offline after the sum of these two at most.
	heartbeatInterval = 8 * time.Second
	heartbeatTimeout  = 8 * time.Second

	// closeTimeout is how long a WebSocket may take to close. A stopping node waits for it.
	closeTimeout = 500 * time.Millisecond

	writeBuffer  = 512 // bytes; most events fit
	maxCommand   = 256 // bytes of a message from a client
	commandRate  = 1   // per second
	commandBurst = 20
)

// ending is the reason why a stream ends, as a WebSocket reports it. It is zero if the
// client is gone.
type ending struct {
	code   websocket.StatusCode
	reason string
}

// Serve sends the stream's events as server-sent events or over a WebSocket, until the
// client is gone, the hub is closed or revoked is closed. It then calls release and
// closes the stream.
//
// With HTTP/1 it takes over the connection and returns at once. That frees the server's
// buffers and the handler's grown stack, which are most of the cost of an idle client.
// Hub.Wait waits for the goroutine that continues.
func (s *Stream) Serve(w http.ResponseWriter, r *http.Request, revoked <-chan struct{}, release func()) {
	// The other nodes learn of the stream first. A client that has received an event
	// can then be called through any of them.
	s.hub.awaitPeers(r.Context())
	start := s.startSSE
	if events.IsWebSocket(r) {
		start = s.startWebSocket
	}
	finish := func() {
		release()
		s.Close()
	}
	run := start(w, r, revoked)
	if run == nil {
		finish()
		return
	}
	ctx := context.WithoutCancel(r.Context())
	go func() {
		defer finish()
		run(ctx)
	}()
}

// pump sends events and heartbeats until the stream ends. send and heartbeat return
// false if the client is unreachable.
func (s *Stream) pump(ctx context.Context, revoked <-chan struct{}, send func(Event) bool, heartbeat func() bool) ending {
	ticker := time.NewTicker(heartbeatInterval)
	defer ticker.Stop()
	for {
		select {
		case <-s.wake:
			queued, ok := s.Take()
			if !ok {
				return ending{websocket.StatusTryAgainLater, "too slow: reconnect"}
			}
			for _, e := range queued {
				if e.Room != "" && s.IsBarred != nil && s.IsBarred(e.Room) {
					continue
				}
				if !send(e) {
					return ending{}
				}
			}
		case <-ticker.C:
			if !heartbeat() {
				return ending{}
			}
		case <-revoked:
			return ending{websocket.StatusPolicyViolation, "token expired or revoked"}
		case <-s.hub.closing:
			return ending{websocket.StatusGoingAway, "node stopping"}
		case <-ctx.Done():
			return ending{}
		}
	}
}

// startSSE responds with an event stream. It returns the function that continues on the
// hijacked connection, or nil if the stream has ended.
func (s *Stream) startSSE(w http.ResponseWriter, r *http.Request, revoked <-chan struct{}) func(context.Context) {
	// Such a client sends nothing, so only TCP can tell that a heartbeat did not arrive.
	httpx.SetAckTimeout(r, heartbeatTimeout)
	if r.ProtoMajor == 1 {
		w.Header().Set("Transfer-Encoding", "identity") // net/http then ends the body by closing, without chunks
	}
	if !eventstream.Start(w) {
		return nil
	}
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil { // HTTP/2
		s.pumpSSE(r.Context(), revoked, func(text []byte) bool { return eventstream.Send(w, text) })
		return nil
	}
	return func(ctx context.Context) {
		ctx, cancel := context.WithCancel(ctx)
		var reading sync.WaitGroup
		reading.Go(func() {
			defer cancel()
			_, _ = conn.Read(make([]byte, 1)) // returns when the client closes
		})
		s.pumpSSE(ctx, revoked, func(text []byte) bool {
			_ = conn.SetWriteDeadline(time.Now().Add(heartbeatTimeout)) // if it fails, so does Write
			_, err := conn.Write(text)
			return err == nil
		})
		_ = conn.Close() // the client may be gone
		reading.Wait()
	}
}

func (s *Stream) pumpSSE(ctx context.Context, revoked <-chan struct{}, write func([]byte) bool) {
	comment := []byte(":\n\n")
	send := func(e Event) bool { return write(fmt.Appendf(nil, "event: %s\ndata: %s\n\n", e.Type, e.JSON)) }
	s.pump(ctx, revoked, send, func() bool { return write(comment) })
}

// startWebSocket is startSSE for an upgrade request.
func (s *Stream) startWebSocket(w http.ResponseWriter, r *http.Request, revoked <-chan struct{}) func(context.Context) {
	h := &hijacker{ResponseWriter: w}
	// Any origin may connect: browsers do not attach the token by themselves.
	conn, err := websocket.Accept(h, r, &websocket.AcceptOptions{Subprotocols: []string{events.Subprotocol}, InsecureSkipVerify: true})
	if err != nil {
		return nil // Accept has responded
	}
	wire := h.conn
	return func(ctx context.Context) { s.runWebSocket(ctx, conn, wire, revoked) }
}

func (s *Stream) runWebSocket(ctx context.Context, conn *websocket.Conn, wire net.Conn, revoked <-chan struct{}) {
	conn.SetReadLimit(maxCommand)
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	running.Go(func() {
		defer cancel()
		answerPings(ctx, conn)
	})
	end := s.pump(ctx, revoked, func(e Event) bool { return write(ctx, conn, e.JSON) }, func() bool {
		running.Go(func() { // events do not wait for the pong
			pingCtx, stop := context.WithTimeout(ctx, heartbeatTimeout)
			defer stop()
			if conn.Ping(pingCtx) != nil {
				cancel()
			}
		})
		return true
	})
	// Close waits for the close frame of the client.
	timer := time.AfterFunc(closeTimeout, func() { _ = wire.Close() })
	defer timer.Stop()
	if end.code != 0 {
		_ = conn.Close(end.code, end.reason) // the client may be gone
	}
	_ = conn.CloseNow()
}

// answerPings reads until the connection ends. Browsers cannot send WebSocket pings, so
// they check the connection with a message.
func answerPings(ctx context.Context, conn *websocket.Conn) {
	limiter := rate.NewLimiter(commandRate, commandBurst)
	for {
		_, text, err := conn.Read(ctx)
		if err != nil {
			return
		}
		var command struct {
			Type string `json:"type"`
		}
		switch {
		case json.Unmarshal(text, &command) != nil || command.Type != "ping":
			_ = conn.Close(websocket.StatusUnsupportedData, `the only message is {"type":"ping"}`)
		case !limiter.Allow():
			_ = conn.Close(websocket.StatusPolicyViolation, "too many messages")
		case write(ctx, conn, []byte(`{"type":"pong"}`)):
			continue
		}
		return
	}
}

func write(ctx context.Context, conn *websocket.Conn, text []byte) bool {
	ctx, cancel := context.WithTimeout(ctx, heartbeatTimeout)
	defer cancel()
	return conn.Write(ctx, websocket.MessageText, text) == nil
}

// hijacker gives a WebSocket small buffers, and keeps its connection, because the library
// cannot interrupt a close.
type hijacker struct {
	http.ResponseWriter
	conn net.Conn
}

// Hijack implements http.Hijacker. The server's buffers hold nothing: a client must wait
// for the response before it sends frames (RFC 6455 section 4.1).
func (h *hijacker) Hijack() (_ net.Conn, _ *bufio.ReadWriter, err error) {
	h.conn, _, err = http.NewResponseController(h.ResponseWriter).Hijack()
	if err != nil {
		return nil, nil, err
	}
	return h.conn, bufio.NewReadWriter(bufio.NewReaderSize(h.conn, maxCommand), bufio.NewWriterSize(h.conn, writeBuffer)), nil
}
