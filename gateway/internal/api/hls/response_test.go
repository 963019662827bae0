package hls

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"

	"github.com/sluicemedia/sluice/gateway/internal/api"
)

type abortedWriter struct{ http.ResponseWriter }

func (abortedWriter) Write([]byte) (int, error) { return 10, io.ErrClosedPipe }

func TestAbortedResponseCountsWhatWasSent(t *testing.T) {
	for _, header := range []http.Header{{}, {"Range": {"bytes=0-"}}} {
		got := 0
		h := &Handlers{OnSent: func(_ netip.Addr, n int) { got += n }}
		r := &api.Request{Request: &http.Request{Method: http.MethodGet, Header: header}}
		err := h.send(abortedWriter{httptest.NewRecorder()}, r, make([]byte, 1<<20), mediaType, cacheMedia)
		if err != nil || got != 10 || h.sent.Load() != 10 {
			t.Errorf("%v: got %d and %d bytes and %v, want 10", header, got, h.sent.Load(), err)
		}
	}
}
