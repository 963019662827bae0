package noderpc

import (
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// earlyResponder sends its response headers before it has read the request body, as a
// node does that refuses a token. It echoes the request body once resume is closed.
type earlyResponder struct{ resume chan struct{} }

func (e earlyResponder) RoundTrip(r *http.Request) (*http.Response, error) {
	body, w := io.Pipe()
	go func() {
		<-e.resume
		_, err := io.Copy(w, r.Body)
		w.CloseWithError(err)
	}()
	return &http.Response{StatusCode: http.StatusUnauthorized, Header: http.Header{}, Body: body, ContentLength: -1}, nil
}

// An HTTP/1 server closes the request body when the response begins. The transport must
// still be able to read it, or it aborts the response.
func TestForwardSurvivesEarlyResponse(t *testing.T) {
	remote := earlyResponder{make(chan struct{})}
	proxy := &Proxy{Transport: remote, Log: slog.New(slog.DiscardHandler)}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := proxy.Forward(w, r, "n2"); err != nil {
			t.Errorf("Forward: %v", err)
		}
	}))
	defer server.Close()
	resp, err := server.Client().Post(server.URL, "application/json", strings.NewReader(`{"a":1}`))
	close(remote.resume)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if got, err := io.ReadAll(resp.Body); err != nil || string(got) != `{"a":1}` {
		t.Errorf("got %q, %v, want the request body", got, err)
	}
}

// sizedResponder announces a body of some length, and records the request's Accept header.
type sizedResponder struct {
	length int64
	accept string
}

func (s *sizedResponder) RoundTrip(r *http.Request) (*http.Response, error) {
	s.accept = r.Header.Get("Accept")
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: http.NoBody, ContentLength: s.length}, nil
}

var errShort = errors.New("short of memory")

// refusingWriter records a charge and refuses it.
type refusingWriter struct {
	http.ResponseWriter
	size int
}

func (w *refusingWriter) ChargeBody(size int) error {
	w.size = size
	return errShort
}

func TestForwardChargesWhatItMayBuffer(t *testing.T) {
	for _, c := range []struct {
		path, upgrade string
		length        int64
		size          int
		accept        string
	}{
		{"/v1/rooms/a/events", "", -1, 64 << 10, "text/event-stream"},
		{"/v1/rooms/a/events", "websocket", -1, 64 << 10, "text/event-stream"},
		{"/s/a/events/b", "", -1, 64 << 10, "text/event-stream"},
		{"/v1/rooms/a/participants", "", 512 << 10, 512 << 10, ""},
		{"/v1/recordings/a/file", "", 1 << 30, 1 << 20, ""},
	} {
		remote, w := &sizedResponder{length: c.length}, &refusingWriter{ResponseWriter: httptest.NewRecorder()}
		r := httptest.NewRequest(http.MethodGet, c.path, nil)
		r.Header = http.Header{"Connection": {"Upgrade"}, "Upgrade": {c.upgrade}}
		err := (&Proxy{Transport: remote, Log: slog.New(slog.DiscardHandler)}).Forward(w, r, "n2")
		if !errors.Is(err, errShort) || errors.Is(err, ErrUnreachable) || w.size != c.size || remote.accept != c.accept {
			t.Errorf("%+v: got a charge of %d bytes, Accept %q and %v", c, w.size, remote.accept, err)
		}
	}
}
