package cli

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// result is the outcome of a command.
type result struct {
	status         int
	stdout, stderr string
}

func sluice(t *testing.T, args ...string) result {
	t.Helper()
	var stdout, stderr strings.Builder
	status := Run(t.Context(), args, nil, &stdout, &stderr)
	return result{status, stdout.String(), stderr.String()}
}

// expect checks the exit status, and that the output contains every text in want.
func (r result) expect(t *testing.T, status int, want ...string) result {
	t.Helper()
	if r.status != status {
		t.Errorf("got %+v, want status %d", r, status)
	}
	for _, text := range want {
		if !strings.Contains(r.stdout+r.stderr, text) {
			t.Errorf("got %+v, want %q", r, text)
		}
	}
	return r
}

// serveHTTP runs a server until the test ends, and returns its URL.
func serveHTTP(t *testing.T, handler http.HandlerFunc) string {
	t.Helper()
	s := httptest.NewServer(handler)
	t.Cleanup(s.Close)
	return s.URL
}
