package problem

import (
	"net/http"
	"regexp"
	"testing"
)

func TestTypes(t *testing.T) {
	seen := map[string]bool{}
	for _, p := range Types() {
		if seen[p.Name] || !regexp.MustCompile(`^[a-z-]+$`).MatchString(p.Name) {
			t.Errorf("%q: want a unique, lower-case name", p.Name)
		}
		seen[p.Name] = true
		if p.Status < 400 || p.Title == "" || p.Remedy == "" {
			t.Errorf("%s: %+v is incomplete", p.Name, p)
		}
		if retry := p.Status == http.StatusServiceUnavailable || p.Status == http.StatusTooManyRequests; retry && p.RetryAfter == 0 {
			t.Errorf("%s: status %d has no Retry-After", p.Name, p.Status)
		}
	}
	if got, known := Lookup("no such type"); known || got.Name != "internal" {
		t.Errorf("unknown name: got %q, %t, want internal, false", got.Name, known)
	}
}
