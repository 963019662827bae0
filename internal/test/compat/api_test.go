//go:build e2e && linux

package compat

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/testenv"
)

const module = "github.com/sluicemedia/sluice"

func TestGoAPI(t *testing.T) {
	t.Parallel()
	root := gatewaytest.Root(t)
	readSources(t, root) // the test cache does not see the files that apidiff reads
	apidiff, current := buildAPIDiff(t), filepath.Join(t.TempDir(), "api.zip")
	run(t, root, apidiff, "-m", "-w", current, module)
	eachRelease(t, func(t *testing.T, dir string) {
		t.Helper()
		// apidiff exits 0 even when it finds changes.
		if out := run(t, root, apidiff, "-m", "-incompatible", filepath.Join(dir, "api.zip"), current); out != "" {
			t.Errorf("incompatible changes:\n%s", out)
		}
	})
}

// buildAPIDiff returns the path of the apidiff that the module in the folder apidiff pins.
func buildAPIDiff(t *testing.T) string {
	t.Helper()
	const command = "golang.org/x/exp/cmd/apidiff"
	if out, err := exec.CommandContext(t.Context(), "go", "-C", "apidiff", "list", "-deps", command).CombinedOutput(); err != nil {
		testenv.Missing(t, "the source of apidiff from a Go module proxy: "+string(out))
	}
	program := filepath.Join(t.TempDir(), "apidiff")
	run(t, "apidiff", "go", "build", "-buildvcs=false", "-ldflags=-s", "-o", program, command)
	return program
}
