package api

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

func TestErrorFormatFollowsAccept(t *testing.T) {
	const page, document = "text/html; charset=utf-8", "application/problem+json"
	route := Route{Method: "GET", Path: "/x", Auth: Public, Handler: func(http.ResponseWriter, *Request) error {
		return problem.InvalidField("<b>bold</b> is not a grant")
	}}
	for _, tc := range []struct{ accept, agent, want string }{
		{"text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8", "Mozilla/5.0", page},
		{"TEXT/HTML", "curl/8", page},
		{"application/json;q=0.5, text/html", "", page},
		{"", "", document},
		{"*/*", "Mozilla/5.0", document},
		{"text/*", "", document},
		{"text/event-stream", "Mozilla/5.0", document},
		{"text/html;q=0", "", document},
		{"text/html;q=x", "", document},
		{"text/html;q=NaN", "", document},
		{"text/html, application/json", "", document},
		{"application/problem+json, text/html;q=0.9", "", document},
		{"text/html, image/gif, image/jpeg, *; q=.2, */*; q=.2", "Java/1.8.0", document},
	} {
		r := httptest.NewRequest(http.MethodGet, "/x", nil)
		r.Header.Set("Accept", tc.accept)
		r.Header.Set("User-Agent", tc.agent)
		_, w, _ := serveOnce(t, route, r)
		if got := w.Header().Get("Content-Type"); got != tc.want || w.Code != http.StatusUnprocessableEntity || w.Header().Get("Vary") != "Accept" {
			t.Errorf("Accept %q: got %d %v, want 422 %s that varies by Accept", tc.accept, w.Code, w.Header(), tc.want)
		}
		if body := w.Body.String(); strings.Contains(body, "<b>") || !strings.Contains(body, "is not a grant") {
			t.Errorf("Accept %q: got %s, want the detail as text", tc.accept, body)
		}
	}
}
