// Package eventstream writes responses that consist of server-sent events (HTML
// standard, section 9.2).
package eventstream

import (
	"net/http"
	"time"
)

const (
	// MediaType is the Content-Type of an event stream.
	MediaType = "text/event-stream"
	// ProxyWindow is how many bytes of a stream a node takes from another for a client that does not read.
	ProxyWindow = 64 << 10
	// KeepaliveInterval is the longest time that the caller may leave between writes.
	KeepaliveInterval = 15 * time.Second
	// WriteTimeout is how long a client may block a write. Send adds it to
	// KeepaliveInterval, because HTTP/2 has one deadline per stream, not per write.
	WriteTimeout = 10 * time.Second
)

// WriteHeader writes the header of an event stream response.
func WriteHeader(w http.ResponseWriter) {
	h := w.Header()
	h.Set("Content-Type", MediaType)
	h.Set("Cache-Control", "private, no-store")
	h.Set("X-Accel-Buffering", "no") // otherwise nginx buffers the events
	w.WriteHeader(http.StatusOK)
}

// Start writes the header and a reconnection delay of 2 s. Like Send, it reports
// whether the write succeeded.
func Start(w http.ResponseWriter) bool {
	// The server's read timeout is meant for ordinary requests. Left in place, it would
	// end the stream of a client that sends nothing.
	_ = http.NewResponseController(w).SetReadDeadline(time.Time{}) // fails only if w has no deadlines
	WriteHeader(w)
	return Send(w, []byte("retry: 2000\n\n"))
}

// Send writes and flushes encoded events. It reports whether the write succeeded.
func Send(w http.ResponseWriter, events ...[]byte) bool {
	control := http.NewResponseController(w)
	_ = control.SetWriteDeadline(time.Now().Add(KeepaliveInterval + WriteTimeout)) // fails only if w has no deadlines
	for _, event := range events {
		if _, err := w.Write(event); err != nil {
			return false
		}
	}
	return control.Flush() == nil
}

// Keepalive sends an empty comment, which clients ignore.
func Keepalive(w http.ResponseWriter) bool { return Send(w, []byte(":\n\n")) }
