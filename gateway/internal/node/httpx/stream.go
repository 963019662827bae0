package httpx

import (
	"context"
	"net/http"
	"time"
)

// StreamTimeout limits each write of a long response, and the pause between two of
// them. Event streams send a keepalive every 15 seconds.
const StreamTimeout = 25 * time.Second

// Stream exempts a response from the server's total timeouts. The returned writer
// extends the write deadline by StreamTimeout with each write instead.
func Stream(w http.ResponseWriter) http.ResponseWriter {
	s := &streamWriter{w, http.NewResponseController(w)}
	_ = s.control.SetReadDeadline(time.Time{}) // fails only if w has no deadlines
	s.extend()
	return s
}

type streamWriter struct {
	http.ResponseWriter
	control *http.ResponseController
}

func (s *streamWriter) Write(b []byte) (int, error) {
	s.extend()
	return s.ResponseWriter.Write(b)
}

func (s *streamWriter) extend() { _ = s.control.SetWriteDeadline(time.Now().Add(StreamTimeout)) }

// Unwrap supports http.ResponseController.
func (s *streamWriter) Unwrap() http.ResponseWriter { return s.ResponseWriter }

// AbortWrites makes the writes to w fail when ctx is done, also one that is blocked. The caller calls
// stop after the last write.
func AbortWrites(ctx context.Context, w http.ResponseWriter) (stop func()) {
	aborted := make(chan struct{})
	cancel := context.AfterFunc(ctx, func() {
		defer close(aborted)
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now()) // fails only if w has no deadlines
	})
	return func() {
		if !cancel() {
			<-aborted // w must not be used after its handler has returned
		}
	}
}
