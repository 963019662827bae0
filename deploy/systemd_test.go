//go:build e2e && linux

package deploy_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

// TestUnit validates the unit with systemd-analyze. That requires the executable to
// exist, so the test substitutes /bin/true.
func TestUnit(t *testing.T) {
	text, err := os.ReadFile("systemd/sluice.service")
	if err != nil {
		t.Fatal(err)
	}
	const program = "/usr/local/bin/sluice"
	if !strings.Contains(string(text), "\nExecStart="+program+" serve\n") {
		t.Fatalf("the unit does not run %s", program)
	}
	file := filepath.Join(t.TempDir(), "sluice.service")
	if err := os.WriteFile(file, []byte(strings.ReplaceAll(string(text), "="+program, "=/bin/true")), 0o600); err != nil {
		t.Fatal(err)
	}
	analyze := gatewaytest.Tool(t, "systemd-analyze")
	if out, err := exec.CommandContext(t.Context(), analyze, "verify", "--man=no", file).CombinedOutput(); err != nil || len(out) > 0 {
		t.Errorf("systemd-analyze verify: %v\n%s", err, out)
	}
	// The threshold is an exposure score out of 100; a unit without hardening scores
	// 96.
	out, err := exec.CommandContext(t.Context(), analyze, "security", "--offline=true", "--threshold=15", "--no-pager", file).CombinedOutput()
	if err != nil {
		t.Errorf("systemd-analyze security: %v\n%s", err, out)
	}
}
