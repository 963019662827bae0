//go:build e2e && linux

package gatewaytest_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

func TestToolPrefersToolFolder(t *testing.T) {
	installed, tools := t.TempDir(), t.TempDir()
	t.Setenv("PATH", installed)
	t.Setenv("SLUICE_TOOLS", tools)
	// Each copy hides the ones before it.
	for _, dir := range []string{installed, filepath.Join(tools, "bin"), filepath.Join(tools, "clients")} {
		want := filepath.Join(dir, "ffmpeg")
		if err := os.MkdirAll(dir, 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(want, nil, 0o755); err != nil {
			t.Fatal(err)
		}
		if got := gatewaytest.Tool(t, "ffmpeg"); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
