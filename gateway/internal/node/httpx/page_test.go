package httpx

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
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

// limitedWriter refuses charges beyond a number of bytes.
type limitedWriter struct {
	*httptest.ResponseRecorder
	left int
}

func (w *limitedWriter) ChargeBody(size int) error {
	w.left -= size
	if w.left < 0 {
		return problem.New("overloaded")
	}
	return nil
}

func TestLargePageIsChargedWhileItIsEncoded(t *testing.T) {
	r := httptest.NewRequest(http.MethodGet, "/v1/rooms", nil)
	names := strings.Split("abcdefghijklmnopqrstuvwxyz", "")
	var views []string
	write := func(w http.ResponseWriter) error {
		views = nil
		return WritePageAs(w, r, names, strings.Clone, func(name string) string {
			views = append(views, strings.Repeat(name, 20_000))
			return views[len(views)-1]
		}, "n2")
	}
	short := &limitedWriter{httptest.NewRecorder(), 100_000}
	if err := write(short); err == nil || len(views) > 6 || short.Body.Len() > 0 {
		t.Errorf("got %v after %d items, want a refusal after at most 6, and no response", err, len(views))
	}
	enough := &limitedWriter{httptest.NewRecorder(), 1 << 20}
	err := write(enough)
	if want, _ := json.Marshal(Page[string]{Items: views, Unreachable: []string{"n2"}}); err != nil || enough.Body.String() != string(want) {
		t.Errorf("got %d bytes (%v), want the %d of the whole page", enough.Body.Len(), err, len(want))
	}
}
