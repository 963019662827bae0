package httpx

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/internal/node/problem"
)

// FuzzPage checks that any query selects a page or is refused as malformed.
func FuzzPage(f *testing.F) {
	f.Add("limit=3&cursor=YQ", "a b c")
	f.Add("limit=0&cursor=%ff", "")
	f.Fuzz(func(t *testing.T, query, names string) {
		r := httptest.NewRequest(http.MethodGet, "/v1/rooms", nil)
		r.URL.RawQuery = query
		w := httptest.NewRecorder()
		items := strings.Fields(names)
		err := WritePage(w, r, items, func(s string) string { return s })
		var p *problem.Error
		if err != nil {
			if !errors.As(err, &p) || p.Type != "query-malformed" {
				t.Errorf("got %v", err)
			}
			return
		}
		var got Page[string]
		if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil || len(got.Items) > len(items) {
			t.Errorf("got %s, %v", w.Body, err)
		}
	})
}
