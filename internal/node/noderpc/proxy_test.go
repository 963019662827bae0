package noderpc

import (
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
