package events

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coder/websocket"

	"github.com/sluicemedia/sluice/internal/base/eventstream"
)

const (
	// Subprotocol is the WebSocket subprotocol that the server selects if the client
	// offers it. Browsers offer it when they pass a token as another subprotocol.
	Subprotocol = "sluice.events"

	maxCommand    = 64 << 10 // bytes of a message from a client
	replyCapacity = 16       // when full, the client's next message is not read

	// closeTimeout is how long a client may take to respond to a close frame. A node
	// that shuts down waits this long.
	closeTimeout = 500 * time.Millisecond
)

// Socket holds the caller's hooks for ServeWebSocket and NewCommands.
type Socket struct {
	// Over is closed when the client may no longer listen. It may be nil.
	Over <-chan struct{}
	// Send publishes a message from the client.
	Send func(Draft) (Event, error)
	// SetState changes the state of the client's participant. It may be nil.
	SetState func(patch json.RawMessage) error
	// Problem converts an error to the JSON object that the client receives.
	Problem func(error) any
}

// IsWebSocket reports whether r requests a WebSocket upgrade.
func IsWebSocket(r *http.Request) bool {
	for _, value := range r.Header.Values("Upgrade") {
		for protocol := range strings.SplitSeq(value, ",") {
			if strings.EqualFold(strings.TrimSpace(protocol), "websocket") {
				return true
			}
		}
	}
	return false
}

// ServeWebSocket upgrades the connection and sends each of a listener's events as a
// text message, until the client leaves, the room ends, the hub is closed or s.Over is
// closed. It then closes the listener. The client's messages are passed to s.Send. If
// the upgrade fails, ServeWebSocket writes the error response.
func ServeWebSocket(w http.ResponseWriter, r *http.Request, l *Listener, s Socket) {
	defer l.Close()
	hijacker := &corkHijacker{ResponseWriter: w}
	conn, err := websocket.Accept(hijacker, r, &websocket.AcceptOptions{
		Subprotocols: []string{Subprotocol},
		// Skip the origin check. Access requires a token, which browsers do not attach
		// automatically, so a cross-origin page can do no more than any other client.
		InsecureSkipVerify: true,
	})
	if err != nil {
		return
	}
	conn.SetReadLimit(maxCommand)
	ctx, cancel := context.WithCancel(r.Context())
	l.setAbort(cancel)
	c := &socket{Socket: s, conn: conn, wire: hijacker.conn, replies: make(chan []byte, replyCapacity), cancel: cancel}
	defer c.running.Wait()
	defer cancel()
	c.running.Go(func() {
		if c.read(ctx) {
			l.leave(CauseLeft)
		}
	})
	p := pump{
		listener: l, gone: ctx.Done(), expired: s.Over, replies: c.replies, abort: cancel,
		send: func(frames []*frame) bool {
			texts := make([][]byte, len(frames))
			for i, f := range frames {
				texts[i] = f.json()
			}
			return c.write(ctx, texts...)
		},
		reply:     func(text []byte) bool { return c.write(ctx, text) },
		keepalive: func() bool { c.ping(ctx); return true },
	}
	c.end(p.run())
}

// socket is the server side of one WebSocket connection.
type socket struct {
	Socket
	conn    *websocket.Conn
	wire    *corkConn // the connection underlying conn
	replies chan []byte
	cancel  context.CancelFunc
	running sync.WaitGroup
	pinging sync.Mutex  // held while a ping is outstanding
	closing atomic.Bool // the server has sent a close frame, which the client echoes
}

// write sends texts within eventstream.WriteTimeout, batching them into as few writes
// as possible.
// It reports whether it succeeded.
func (c *socket) write(ctx context.Context, texts ...[]byte) bool {
	ctx, cancel := context.WithTimeout(ctx, eventstream.WriteTimeout)
	defer cancel()
	if len(texts) == 1 {
		return c.conn.Write(ctx, websocket.MessageText, texts[0]) == nil
	}
	stop := context.AfterFunc(ctx, func() { _ = c.wire.Close() }) // uncork does not observe ctx
	defer stop()
	c.wire.cork()
	failed := slices.ContainsFunc(texts, func(text []byte) bool {
		return c.conn.Write(ctx, websocket.MessageText, text) != nil
	})
	return c.wire.uncork() == nil && !failed
}

// ping checks in the background whether the client is still connected.
func (c *socket) ping(ctx context.Context) {
	if !c.pinging.TryLock() {
		return
	}
	c.running.Go(func() {
		defer c.pinging.Unlock()
		ctx, cancel := context.WithTimeout(ctx, eventstream.WriteTimeout)
		defer cancel()
		if c.conn.Ping(ctx) != nil {
			c.cancel()
		}
	})
}

// end closes the WebSocket with the status for reason.
func (c *socket) end(reason endReason) {
	switch reason {
	case endRoom:
		c.close(websocket.StatusNormalClosure, "room ended")
	case endExpired:
		c.close(websocket.StatusPolicyViolation, "token expired or revoked")
	case endClosed:
		c.close(websocket.StatusGoingAway, "node stopping")
	case endMoved:
		c.close(websocket.StatusServiceRestart, "room moved: reconnect")
	case endDismissed:
		c.close(websocket.StatusNormalClosure, "participant left or connected again")
	case endLost:
		_ = c.conn.CloseNow() // the client is gone
	}
}

func (c *socket) close(code websocket.StatusCode, reason string) {
	c.closing.Store(true)
	timer := time.AfterFunc(closeTimeout, func() {
		c.cancel()
		_ = c.wire.Close() // Close would otherwise keep waiting for the client's close frame
	})
	defer timer.Stop()
	_ = c.conn.Close(code, reason) // the client may be gone
}

// read handles the client's commands until it disconnects. It reports whether the client
// closed the connection for good, as a browser does when its page closes.
func (c *socket) read(ctx context.Context) (left bool) {
	defer c.cancel()
	commands := NewCommands(c.Socket)
	for {
		kind, text, err := c.conn.Read(ctx)
		if err != nil {
			status := websocket.CloseStatus(err)
			return !c.closing.Load() && (status == websocket.StatusNormalClosure || status == websocket.StatusGoingAway)
		}
		response, err := commands.Execute(text, kind == websocket.MessageText)
		if err != nil {
			c.close(websocket.StatusPolicyViolation, "too many messages")
			return false
		}
		select {
		case c.replies <- response:
		case <-ctx.Done():
			return false
		}
	}
}
