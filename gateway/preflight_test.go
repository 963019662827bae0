package gateway_test

import (
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testlog"
)

// TestPreflightWarnings checks that a starting node logs a warning with advice for each
// failed check, and none otherwise.
func TestPreflightWarnings(t *testing.T) {
	run := func(change func(*gateway.Config)) *testlog.Buffer {
		cfg := fixture.DefaultConfig(t)
		cfg.HTTP, cfg.Media, cfg.TURN, cfg.Admin, cfg.Data = "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0", "off", t.TempDir()
		cfg.FFmpeg, cfg.RTMP = "off", "off" // or the result would depend on whether ffmpeg is installed
		change(&cfg)
		log := new(testlog.Buffer)
		n := gatewaytest.Run(t, cfg, slog.New(slog.NewTextHandler(log, nil)))
		if err := n.Stop(); err != nil { // Stop waits for the checks
			t.Fatal(err)
		}
		return log
	}
	if text := run(func(*gateway.Config) {}).String(); strings.Contains(text, "WARN") {
		t.Errorf("got warnings from a healthy node:\n%s", text)
	}
	cert, key := filepath.Join(t.TempDir(), "cert"), filepath.Join(t.TempDir(), "key")
	fixture.WriteCertificate(t, cert, key)
	text := run(func(c *gateway.Config) { c.TLSCert, c.TLSKey = cert, key }).String()
	for _, want := range []string{"host check found a problem", "check=certificate", "do not trust it by default", "certbot certonly"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is not in\n%s", want, text)
		}
	}
}
