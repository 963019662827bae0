package inflight

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/node/ratelimit"
)

// Estimates of a request's memory, in bytes.
const (
	requestSize = 32 << 10 // a goroutine, a response buffer and an HTTP/2 stream
	fieldSize   = 64       // of a header field, besides its text
	smallBody   = 4 << 10  // fits into the response buffer
	// MaxBuffered is how much of a request's body the server may buffer.
	MaxBuffered = 128 << 10
)

// grace is the time that an evicted request has to end by itself. Then its reads and writes
// fail, and after the same time again its connection is closed.
const grace = 2 * time.Second

// ErrEvicted is the error for a request that had to give way.
var ErrEvicted = problem.Newf("overloaded", "The node is short of memory for HTTP requests, and this address or room has the most in progress.")

// Err returns ErrEvicted if that has ended the context of a request, and otherwise nil.
func Err(ctx context.Context) error {
	if ctx.Err() != nil && errors.Is(context.Cause(ctx), ErrEvicted) {
		return ErrEvicted
	}
	return nil
}

type requestKey struct{}

type request struct {
	hold
	cancel context.CancelCauseFunc

	mu    sync.Mutex          // guards the fields below; never held with Budget.mu
	w     http.ResponseWriter // nil once the handler may have returned
	timer *time.Timer         // nil unless it was evicted
}

// Hold charges a request to its address and to a room, which may be "". The handler uses the
// returned request, and calls release after its last write. If the request has to give way,
// at once or later, its context ends; see Err. A nil Budget has no limit.
func (b *Budget) Hold(w http.ResponseWriter, r *http.Request, room string) (_ *http.Request, release func()) {
	if b == nil {
		return r, func() {}
	}
	c, _ := r.Context().Value(connKey{}).(*conn)
	ctx, cancel := context.WithCancelCause(r.Context())
	q := &request{cancel: cancel, w: w}
	q.hold = hold{key: key{ratelimit.Subnet(httpx.RemoteAddr(r)), b.rooms.accountOf(room)}, size: sizeOf(r), conn: c, request: q}

	b.mu.Lock()
	if c != nil {
		c.requests++
		b.discharge(&c.idle)
	}
	b.used += q.size
	evictions := b.admit(&q.hold)
	b.unlock()
	run(evictions)

	return r.WithContext(context.WithValue(ctx, requestKey{}, q)), func() {
		// The server would send the end of the response after the handler has returned, where
		// a client that does not read could hold 100 streams on each connection uncounted.
		if c != nil && r.ProtoMajor == 2 {
			_ = http.NewResponseController(w).Flush() // fails only if the client has gone
		}
		q.end()
		b.release(&q.hold)
	}
}

// ChargeBody adds bytes of a response body to a request from Hold. If a GET or HEAD request
// has to give way, it returns ErrEvicted, and the caller drops the body. Other requests have made
// their change by now, so they get the grace period to report it.
func (b *Budget) ChargeBody(r *http.Request, size int64) (err error) {
	if b == nil || size <= smallBody {
		return nil
	}
	q, ok := r.Context().Value(requestKey{}).(*request)
	if !ok {
		return nil
	}
	var evictions []func()
	b.mu.Lock()
	size = min(size, max(b.limit()/2-q.size, 0)) // an idle node can send a body of any size
	q.size += size
	if q.element == nil {
		b.leaving += size
	} else {
		b.used += size
		b.add(q.key, size)
		evictions = b.makeSpace(&q.hold)
	}
	if q.element == nil && (r.Method == http.MethodGet || r.Method == http.MethodHead) {
		q.size, b.leaving, err = q.size-size, b.leaving-size, ErrEvicted
	}
	b.unlock()
	run(evictions)
	return err
}

func sizeOf(r *http.Request) int64 {
	size := requestSize + len(r.RequestURI)
	for field, values := range r.Header {
		for _, value := range values {
			size += fieldSize + len(field) + len(value)
		}
	}
	if r.ContentLength < 0 {
		return int64(size) + MaxBuffered
	}
	return int64(size) + min(r.ContentLength, MaxBuffered)
}

func (b *Budget) release(h *hold) {
	b.mu.Lock()
	defer b.unlock()
	evicted := h.element == nil
	if evicted {
		b.leaving -= h.size
	} else {
		b.discharge(h)
		b.used -= h.size
	}
	if c := h.conn; c != nil {
		c.failures++
		if !evicted {
			c.failures = 0
		}
		c.requests--
		if c.hijacked && c.requests == 0 {
			b.forget(c)
		}
		b.chargeIdle(c)
	}
}

// evict ends the request's context, and applies force if that is not enough.
func (q *request) evict() {
	q.cancel(ErrEvicted)
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.w != nil {
		q.timer = time.AfterFunc(grace, q.abort)
	}
}

// abort fails the request's reads and writes. An HTTP/2 stream outlasts even that if its
// connection is stalled.
func (q *request) abort() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.w == nil {
		return
	}
	control, past := http.NewResponseController(q.w), time.Unix(1, 0)
	_, _ = control.SetReadDeadline(past), control.SetWriteDeadline(past) // fail only if the connection is closed
	if q.conn != nil {
		q.timer = time.AfterFunc(grace, q.conn.close)
	}
}

func (q *request) end() {
	q.cancel(nil)
	q.mu.Lock()
	defer q.mu.Unlock()
	q.w = nil
	if q.timer != nil {
		q.timer.Stop()
	}
}
