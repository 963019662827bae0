package eventstream_test

import (
	"io"
	"net/http/httptest"
	"testing"

	"github.com/sluicemedia/sluice/internal/base/eventstream"
)

func TestStream(t *testing.T) {
	w := httptest.NewRecorder()
	if !eventstream.Start(w) || !eventstream.Send(w, []byte("data: 1\n\n"), []byte("data: 2\n\n")) || !eventstream.Keepalive(w) {
		t.Fatal("a write failed")
	}
	if got, want := w.Body.String(), "retry: 2000\n\ndata: 1\n\ndata: 2\n\n:\n\n"; got != want || !w.Flushed {
		t.Errorf("got %q (flushed: %t), want %q, flushed", got, w.Flushed, want)
	}
	for name, want := range map[string]string{"Content-Type": "text/event-stream", "Cache-Control": "private, no-store", "X-Accel-Buffering": "no"} {
		if got := w.Header().Get(name); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

type brokenWriter struct{ *httptest.ResponseRecorder }

func (brokenWriter) Write([]byte) (int, error) { return 0, io.ErrClosedPipe }

func TestStartReportsFailedWrite(t *testing.T) {
	if eventstream.Start(brokenWriter{httptest.NewRecorder()}) {
		t.Error("got true, want false")
	}
}
