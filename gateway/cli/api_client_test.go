package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestRedirectsDoNotLeakSecrets(t *testing.T) {
	t.Parallel()
	respond := func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"name":"a"}`) }
	plain := serveHTTP(t, respond)
	secure := httptest.NewTLSServer(http.HandlerFunc(respond))
	defer secure.Close()
	otherHost := strings.Replace(plain, "127.0.0.1", "localhost", 1)
	token, password := "show a --token admin-key-1", "update a --password-file "+keyFile(t, "open sesame")
	for _, c := range []struct {
		start    func(http.Handler) *httptest.Server
		to, line string
		status   int
	}{
		{httptest.NewTLSServer, plain, token, 2},
		{httptest.NewTLSServer, plain, password, 2},
		{httptest.NewServer, otherHost, password, 2},
		{httptest.NewServer, otherHost, "show a", 0},
		{httptest.NewServer, secure.URL, token, 0},
		{httptest.NewServer, secure.URL, password, 0},
	} {
		from := c.start(http.RedirectHandler(c.to, http.StatusPermanentRedirect))
		if r := roomsOf(t, from.URL)(c.line, "--insecure"); r.status != c.status || strings.Contains(r.stderr, "redirects to "+c.to) != (c.status != 0) {
			t.Errorf("%s, from %s to %s: got %+v, want status %d", c.line, from.URL, c.to, r, c.status)
		}
		from.Close()
	}
}
