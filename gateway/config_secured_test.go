package gateway_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// isRefused starts a node without authentication on data, and reports whether it is told to pass --open.
func isRefused(t *testing.T, data string, open bool) bool {
	t.Helper()
	cfg := fixture.LoopbackConfig(t)
	cfg.Data, cfg.Open = data, open
	_, refusals := cfg.Preflight(t.Context())
	g, err := gateway.New(cfg, slog.New(slog.DiscardHandler))
	if (err != nil) != (len(refusals) > 0) {
		t.Errorf("got %v from New, but %v from Preflight", err, refusals)
	}
	refused := err != nil
	if !refused {
		err = g.Close()
	}
	if err != nil && !strings.Contains(err.Error(), "--open") {
		t.Fatal(err)
	}
	return refused
}

func TestSecuredDataNeedsAuthentication(t *testing.T) {
	t.Parallel()
	data := t.TempDir()
	if isRefused(t, data, false) {
		t.Fatal("new data is refused")
	}
	if err := fixture.Start(t, fixture.WithTokens(t), func(c *gateway.Config) { c.Data = data }).Stop(); err != nil {
		t.Fatal(err)
	}
	for _, open := range []bool{false, true, false} {
		if got := isRefused(t, data, open); got == open {
			t.Errorf("open=%t: got refused=%t", open, got)
		}
	}
}

func TestReloadSecuresData(t *testing.T) {
	t.Parallel()
	cfg := fixture.LoopbackConfig(t)
	n, log, hangup, set := fixture.StartReloadable(t, cfg)
	fixture.WithTokens(t)(&cfg)
	set(cfg, nil)
	hangup <- syscall.SIGHUP
	testwait.Eventually(t, "the reload", func() bool { return log.Count("configuration reloaded") > 0 })
	if err := n.Stop(); err != nil {
		t.Fatal(err)
	}
	if !isRefused(t, cfg.Data, false) {
		t.Error("the data opens without authentication")
	}
}

// The data of sluice init and of 0.6.0 has no marker until a node with authentication starts on it.
func TestConfigFileSecuresItsData(t *testing.T) {
	t.Parallel()
	const secured = "auth-token-file: keys.txt\n"
	for name, tc := range map[string]struct {
		file, data string
		refused    bool
	}{
		"first start":        {secured, "sluice-data", true},
		"named data":         {secured + "data: ./stored/\n", "stored", true},
		"link to the data":   {secured + "data: stored\n", "links/link", true},
		"restored in place":  {secured + "data: .\n", ".", true},
		"incomplete webhook": {"auth-webhook: http://127.0.0.1:1/\n", "sluice-data", true},
		"other data":         {secured, "stored", false},
		"unsecured file":     {"max-rooms: 5\n", "sluice-data", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			fixture.WriteFile(t, filepath.Join(dir, "sluice.yaml"), tc.file)
			for _, err := range []error{
				os.Mkdir(filepath.Join(dir, "stored"), 0o700),
				os.Mkdir(filepath.Join(dir, "links"), 0o700),
				os.Symlink("../stored", filepath.Join(dir, "links", "link")),
			} {
				if err != nil {
					t.Fatal(err)
				}
			}
			if got := isRefused(t, filepath.Join(dir, tc.data), false); got != tc.refused {
				t.Errorf("got refused=%t, want %t", got, tc.refused)
			}
		})
	}
}
