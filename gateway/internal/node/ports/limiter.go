package ports

import (
	"container/list"
	"net"
	"net/http"
	"sync"

	"github.com/sluicemedia/sluice/internal/base/pending"
)

// limiter caps the open connections of all ports. A connection is idle until
// it is admitted, and an HTTP connection also between requests.
type limiter struct {
	limit int

	mu   sync.Mutex              // guards the fields below; no other lock is taken under it
	open map[*conn]*list.Element // the element in idle, or nil while the connection is in use
	idle list.List               // of *conn, longest idle first
}

// admit counts a new connection. At the limit it closes the one that has been
// idle longest, which is the new one if all others are in use, and returns it.
func (l *limiter) admit(c *conn) (evicted *conn) {
	l.mu.Lock()
	l.open[c] = l.idle.PushBack(c)
	if len(l.open) > l.limit {
		evicted = l.idle.Remove(l.idle.Front()).(*conn)
		delete(l.open, evicted)
	}
	l.mu.Unlock()
	if evicted != nil {
		_ = evicted.Close() // its reader sees the error
	}
	return evicted
}

func (l *limiter) setIdle(c *conn, idle bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch element, open := l.open[c]; {
	case open && idle && element == nil:
		l.open[c] = l.idle.PushBack(c)
	case !idle && element != nil:
		l.idle.Remove(element)
		l.open[c] = nil
	}
}

func (l *limiter) release(c *conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if element := l.open[c]; element != nil {
		l.idle.Remove(element)
	}
	delete(l.open, c)
}

// ConnState is the [http.Server.ConnState] hook for servers on these ports. It
// lets idle HTTP connections be closed to make room for new ones.
func ConnState(c net.Conn, state http.ConnState) {
	pending.Of(c).Admit() // the server has limits of its own
	if c := unwrap(c); c != nil {
		c.limiter.setIdle(c, state == http.StateNew || state == http.StateIdle)
	}
}
