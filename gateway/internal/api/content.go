package api

import (
	"io"
	"net/http"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

// ServeContent is http.ServeContent, but returns a problem for an invalid range or a
// failed precondition. The caller sets Content-Type.
func ServeContent(w http.ResponseWriter, r *Request, modified time.Time, content io.ReadSeeker) error {
	out := &contentWriter{ResponseWriter: w}
	http.ServeContent(out, r.Request, "", modified, content)
	return out.err
}

// contentWriter turns the plain-text errors of http.ServeContent into problems.
type contentWriter struct {
	http.ResponseWriter
	err error
}

func (c *contentWriter) WriteHeader(status int) {
	switch status {
	case http.StatusRequestedRangeNotSatisfiable:
		c.err = problem.New("range-invalid")
	case http.StatusPreconditionFailed:
		c.err = problem.New("file-differs")
	default:
		c.ResponseWriter.WriteHeader(status)
	}
}

func (c *contentWriter) Write(b []byte) (int, error) {
	if c.err != nil {
		return 0, c.err
	}
	return c.ResponseWriter.Write(b)
}

// Unwrap supports http.ResponseController.
func (c *contentWriter) Unwrap() http.ResponseWriter { return c.ResponseWriter }
