package gateway_test

import (
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestOnlySIGHUPRetriesAnOrder(t *testing.T) {
	t.Parallel()
	authority := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Retry-After", "7200")
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	t.Cleanup(authority.Close)
	cfg, dir := fixture.LoopbackConfig(t), t.TempDir()
	cfg.ACMEDomains, cfg.ACMEDirectory = []string{"localhost"}, authority.URL
	cfg.ACMECA, cfg.AuthTokenFile = filepath.Join(dir, "ca.pem"), filepath.Join(dir, "tokens")
	fixture.WriteFile(t, cfg.ACMECA, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: authority.Certificate().Raw})))
	fixture.WriteFile(t, cfg.AuthTokenFile, "first-key * all\n")
	_, log, hangup, _ := fixture.StartReloadable(t, cfg)
	testwait.Eventually(t, "the first order fails", func() bool { return log.Count("certificate not received") == 1 })
	for i := range 2 { // the second change leaves time for an order after the first
		reloads := log.Count("configuration reloaded")
		fixture.WriteFile(t, cfg.AuthTokenFile, strings.Repeat("first-key * all\n", i+2))
		testwait.Eventually(t, "a reload", func() bool { return log.Count("configuration reloaded") > reloads })
	}
	if got := log.Count("certificate ordered"); got != 1 {
		t.Fatalf("got %d orders after two changes of a file, want 1", got)
	}
	hangup <- syscall.SIGHUP
	testwait.Eventually(t, "another order", func() bool { return log.Count("certificate ordered") == 2 })
}
