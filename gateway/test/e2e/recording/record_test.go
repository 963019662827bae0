//go:build e2e && linux

package recording_test

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

// resumeDownload checks that curl can resume an interrupted download.
func resumeDownload(t *testing.T, url string) {
	t.Helper()
	want, file := harness.Request(t, 200, "GET", url, ""), filepath.Join(t.TempDir(), "half")
	fixture.WriteFile(t, file, string(want[:len(want)/2]))
	status, err := exec.CommandContext(t.Context(), gatewaytest.Tool(t, "curl"), "-sS", "-C", "-", "-o", file, "-w", "%{http_code}", url).CombinedOutput()
	if got, readErr := os.ReadFile(file); err != nil || readErr != nil || string(status) != "206" || !bytes.Equal(got, want) {
		t.Errorf("curl -C - returned %s (%v, %v) and has %d bytes of %d", status, err, readErr, len(got), len(want))
	}
}
