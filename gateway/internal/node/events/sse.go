package events

import (
	"net/http"
	"time"

	"github.com/sluicemedia/sluice/internal/base/eventstream"
)

const (
	// retrySoon sets the client's reconnection delay, in ms, after a move, when the log
	// is already available at its new node.
	retrySoon = "retry: 50\n\n"
	// minWriteInterval is the shortest time between two writes to a client. Events that
	// arrive faster share a write, so a room with a thousand messages per second costs
	// each client at most a hundred writes.
	minWriteInterval = 10 * time.Millisecond
	// backlogInterval replaces minWriteInterval while the events do not fit into one batch.
	backlogInterval = time.Millisecond
)

// WriteSSEHeader writes the header of an event stream response.
func WriteSSEHeader(w http.ResponseWriter) { eventstream.WriteHeader(w) }

// ServeSSE sends a listener's events until the client leaves, the room ends, the hub is
// closed or over is closed. It then closes the listener.
func ServeSSE(w http.ResponseWriter, r *http.Request, l *Listener, over <-chan struct{}) {
	defer l.Close()
	if !eventstream.Start(w) {
		return
	}
	p := pump{
		listener: l, gone: r.Context().Done(), expired: over,
		keepalive: func() bool { return eventstream.Keepalive(w) },
		abort:     func() { _ = http.NewResponseController(w).SetWriteDeadline(time.Unix(1, 0)) }, // fails only if w has no deadlines
		send: func(frames []*frame) bool {
			texts := make([][]byte, len(frames))
			for i, f := range frames {
				texts[i] = f.text
			}
			return eventstream.Send(w, texts...)
		},
	}
	if p.run() == endMoved {
		eventstream.Send(w, []byte(retrySoon))
	}
}
