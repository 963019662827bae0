package pages

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"
)

func TestRedirectToRecordingsKeepsPathPrefix(t *testing.T) {
	for _, path := range []string{"/recordings", "/recordings/"} {
		w := httptest.NewRecorder()
		redirectToRecordings(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, path, nil))
		requested := url.URL{Path: "/video" + path}
		got, err := requested.Parse(w.Header().Get("Location"))
		if want := "/video/admin?view=recordings"; err != nil || w.Code != http.StatusFound || got.String() != want {
			t.Errorf("%s: got %d to %v (%v), want 302 to %s", path, w.Code, got, err, want)
		}
	}
}
