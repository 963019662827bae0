//go:build e2e

package kubernetes

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The chart's tests use a real API server. These cover the responses that it does not give there.
func TestErrorsNameTheirCause(t *testing.T) {
	for want, response := range map[string]struct {
		status int
		body   string
	}{
		"ClusterRole":   {http.StatusForbidden, "{}"},
		"302 Found":     {http.StatusFound, ""},
		"404 Not Found": {http.StatusNotFound, "{}"},
		"no ExternalIP": {http.StatusOK, `{"status":{"addresses":[{"type":"InternalIP","address":"10.0.0.1"},{"type":"ExternalIP","address":"x"}]}}`},
		"response":      {http.StatusOK, "<html>"},
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			plain := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the client followed a redirect") }))
			defer plain.Close()
			first := make(chan struct{}, 1)
			first <- struct{}{}
			server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				select {
				case <-first:
					w.Header().Set("Location", plain.URL)
					w.WriteHeader(response.status)
					_, _ = io.WriteString(w, response.body)
				default: // the deadline passes during the second attempt
					cancel()
					<-r.Context().Done()
				}
			}))
			defer server.Close()
			dir, ca := t.TempDir(), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
			if err := errors.Join(os.WriteFile(filepath.Join(dir, "ca.crt"), ca, 0o600), os.WriteFile(filepath.Join(dir, "token"), []byte("t\n"), 0o600)); err != nil {
				t.Fatal(err)
			}
			client, err := newClient(server.URL, dir)
			if err != nil {
				t.Fatal(err)
			}
			if got, err := client.ExternalIPs(ctx, "worker"); !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("got %v and %v, want an error with %q", got, err, want)
			}
		})
	}
}
