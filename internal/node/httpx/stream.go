package httpx

import (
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
