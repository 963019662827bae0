//go:build e2e && linux

package compat

import (
	"log/slog"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/testlog"
)

// TestRemotes checks the URLs and secrets of sources and destinations. No response shows them,
// so the node has to connect, in real time.
func TestRemotes(t *testing.T) {
	t.Parallel()
	eachRelease(t, func(t *testing.T, release string) {
		t.Helper()
		want := readExpected(t, release).Remotes
		if want == nil {
			return // the release had none
		}
		server := serveRemotes(t)
		cfg := nodeConfig(t, unpack(t, release))
		cfg.DialAllow = []string{remoteAddress}
		server.await(t, gatewaytest.Run(t, cfg, slog.New(slog.NewTextHandler(testlog.Output(t), nil))).LocalURL(), want)
	})
}
