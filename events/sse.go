package events

import (
	"net/http"
	"time"
)

const (
	retry             = "retry: 2000\n\n" // reconnection delay in ms
	retrySoon         = "retry: 50\n\n"   // the same after a move, when the log is already available at its new node
	keepalive         = ":\n\n"
	keepaliveInterval = 15 * time.Second
	// writeTimeout is how long a client may block the stream. SSE adds it to
	// keepaliveInterval, because HTTP/2 has one deadline per stream instead of one per
	// write.
	writeTimeout = 10 * time.Second
	// minWriteInterval is the shortest time between two writes to a client. Events that
	// arrive faster share a write, so a room with a thousand messages per second costs
	// each client at most a hundred writes.
	minWriteInterval = 10 * time.Millisecond
)

// WriteSSEHeader writes the header of an event stream response.
func WriteSSEHeader(w http.ResponseWriter) {
	h := w.Header()
	h.Set("Content-Type", "text/event-stream")
	h.Set("Cache-Control", "no-store")
	h.Set("X-Accel-Buffering", "no") // otherwise nginx buffers the events
	w.WriteHeader(http.StatusOK)
}

// ServeSSE sends a listener's events until the client leaves, the room ends, the hub is
// closed or over is closed. It then closes the listener.
func ServeSSE(w http.ResponseWriter, r *http.Request, l *Listener, over <-chan struct{}) {
	defer l.Close()
	control := http.NewResponseController(w)
	// The server's read timeout is meant for ordinary requests. Left in place, it would
	// end the stream of a client that sends nothing.
	_ = control.SetReadDeadline(time.Time{}) // fails only if the writer has no deadlines
	send := func(texts ...[]byte) bool {
		_ = control.SetWriteDeadline(time.Now().Add(keepaliveInterval + writeTimeout)) // as above
		for _, text := range texts {
			if _, err := w.Write(text); err != nil {
				return false
			}
		}
		return control.Flush() == nil
	}
	WriteSSEHeader(w)
	if !send([]byte(retry)) {
		return
	}
	p := pump{
		listener: l, gone: r.Context().Done(), expired: over,
		keepalive: func() bool { return send([]byte(keepalive)) },
		send: func(frames []*frame) bool {
			texts := make([][]byte, len(frames))
			for i, f := range frames {
				texts[i] = f.text
			}
			return send(texts...)
		},
	}
	if p.run() == endMoved {
		send([]byte(retrySoon))
	}
}
