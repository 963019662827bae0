package httpx

import (
	"bufio"
	"context"
	"errors"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

// responseMargin is how long before its write deadline a request must have begun its response.
const responseMargin = 2 * time.Second

var errTimedOut = problem.New("timed-out")

// TimeoutErr returns the problem "timed-out" if RespondInTime has ended ctx, and otherwise nil.
func TimeoutErr(ctx context.Context) error {
	if ctx.Err() != nil && errors.Is(context.Cause(ctx), errTimedOut) {
		return errTimedOut
	}
	return nil
}

// RespondInTime keeps a server with the given WriteTimeout from closing a request without a response.
// If next has not begun one shortly before the write deadline, the request's context ends (see
// TimeoutErr), and the deadline starts again with the response. A handler that sets another
// write deadline moves that time too.
func RespondInTime(next http.Handler, writeTimeout time.Duration) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithCancelCause(r.Context())
		defer cancel(nil)
		out := &timeoutWriter{ResponseWriter: w, writeTimeout: writeTimeout, cancel: cancel}
		out.timer = time.AfterFunc(writeTimeout-responseMargin, out.expire)
		defer out.begin() // w must not be used after its handler has returned
		next.ServeHTTP(out, r.WithContext(ctx))
	})
}

type timeoutWriter struct {
	http.ResponseWriter
	writeTimeout time.Duration
	cancel       context.CancelCauseFunc
	timer        *time.Timer

	mu        sync.Mutex // guards the fields below, and orders the changes of the deadline
	begun     bool
	suspended bool // expire has removed the deadline
}

// expire interrupts the handler. It removes the deadline, at which HTTP/2 would reset the stream, for
// work that cannot be interrupted.
func (w *timeoutWriter) expire() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.begun {
		w.suspended = http.NewResponseController(w.ResponseWriter).SetWriteDeadline(time.Time{}) == nil
		w.cancel(errTimedOut)
	}
}

// begin notes that the response has begun.
func (w *timeoutWriter) begin() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.begun {
		return
	}
	w.begun = true
	w.timer.Stop()
	if w.suspended {
		_ = http.NewResponseController(w.ResponseWriter).SetWriteDeadline(time.Now().Add(w.writeTimeout)) // if it fails, so does the write
	}
}

// SetWriteDeadline supports http.ResponseController.
func (w *timeoutWriter) SetWriteDeadline(deadline time.Time) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.suspended = false
	// The zero deadline means no limit, and one that is near or past aborts the response.
	if left := time.Until(deadline); left > responseMargin && !w.begun {
		w.timer.Reset(left - responseMargin)
	} else {
		w.timer.Stop()
	}
	return http.NewResponseController(w.ResponseWriter).SetWriteDeadline(deadline)
}

func (w *timeoutWriter) WriteHeader(status int) {
	if status >= http.StatusOK {
		w.begin()
	}
	w.ResponseWriter.WriteHeader(status)
}

func (w *timeoutWriter) Write(b []byte) (int, error) {
	w.begin()
	return w.ResponseWriter.Write(b)
}

// FlushError supports http.ResponseController.
func (w *timeoutWriter) FlushError() error {
	w.begin()
	return http.NewResponseController(w.ResponseWriter).Flush()
}

// Hijack implements http.Hijacker.
func (w *timeoutWriter) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	w.begin()
	return http.NewResponseController(w.ResponseWriter).Hijack()
}

// Unwrap supports http.ResponseController.
func (w *timeoutWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
