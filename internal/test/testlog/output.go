package testlog

import (
	"io"
	"sync"
	"testing"
)

// Output is tb.Output for a log that may outlive the test: net/http does not wait for the handlers
// of a closed connection, nor pion for its callbacks. It drops the late lines, which the race
// detector would report as a failure of the tests that run next.
func Output(tb testing.TB) io.Writer {
	tb.Helper()
	o := &output{w: tb.Output()}
	tb.Cleanup(func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.w = io.Discard
	})
	return o
}

type output struct {
	mu sync.Mutex // guards w
	w  io.Writer
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.w.Write(p)
}
