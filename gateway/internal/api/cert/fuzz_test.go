package cert

import (
	"crypto/x509"
	"encoding/json"
	"net/http"
	"testing"
	"time"
)

// FuzzRenewalInfo checks that no response delays a renewal or sets an unbounded wait.
func FuzzRenewalInfo(f *testing.F) {
	f.Add([]byte(`{"suggestedWindow":{"start":"2026-01-02T00:00:00Z","end":"2026-01-03T00:00:00+02:00"}}`), "21600")
	f.Add([]byte(`{"suggestedWindow":{"start":"0001-01-01T00:00:01Z","end":"2026-01-03T00:00:00Z"}}`), "Fri, 31 Dec 9999 23:59:59 GMT")
	f.Add([]byte(`{"suggestedWindow":null,"explanationURL":""}`), "-1")
	issued := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	f.Fuzz(func(t *testing.T, body []byte, header string) {
		if wait := retryAfter(http.Header{"Retry-After": {header}}); wait < 0 || wait > maxRetryAfter {
			t.Errorf("got a wait of %v", wait)
		}
		var info renewalInfo
		if json.Unmarshal(body, &info) != nil {
			return
		}
		leaf := &x509.Certificate{Raw: body, NotBefore: issued, NotAfter: issued.AddDate(0, 3, 0)}
		at, _ := info.early(leaf)
		if w := info.SuggestedWindow; !at.IsZero() && (at.Before(w.Start) || at.After(w.End) || at.After(scheduled(leaf))) {
			t.Errorf("got %v for the window %v", at, w)
		}
	})
}
