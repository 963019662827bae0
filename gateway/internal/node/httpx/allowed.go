package httpx

import (
	"errors"
	"net/http"
	"time"
)

// allowedInterval is the time between two checks of a long response.
const allowedInterval = 500 * time.Millisecond

var errNoLongerAllowed = errors.New("the client has lost its access to this download, or the video was deleted")

// WhileAllowed returns a writer for a download that may outlast its client's right to it. Before a
// write it calls isAllowed, unless it has just done so, and fails if that returns false.
func WhileAllowed(w http.ResponseWriter, isAllowed func() bool) http.ResponseWriter {
	return &allowedWriter{w, isAllowed, time.Now()}
}

type allowedWriter struct {
	http.ResponseWriter
	isAllowed func() bool
	checked   time.Time
}

func (w *allowedWriter) Write(b []byte) (int, error) {
	if time.Since(w.checked) >= allowedInterval {
		if !w.isAllowed() {
			return 0, errNoLongerAllowed
		}
		w.checked = time.Now()
	}
	return w.ResponseWriter.Write(b)
}

// Unwrap supports http.ResponseController.
func (w *allowedWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
