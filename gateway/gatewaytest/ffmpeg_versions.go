package gatewaytest

import (
	"os"
	"testing"

	"github.com/sluicemedia/sluice/internal/test/testenv"
)

// FFmpegs returns the paths of the distribution's ffmpeg and of the newer one that
// scripts/deps unpacks, in that order. It fails the test if either is missing.
func FFmpegs(t testing.TB) []string {
	t.Helper()
	const system = "/usr/bin/ffmpeg"
	if _, err := os.Stat(system); err != nil {
		t.Fatalf("%v: run scripts/deps", err)
	}
	return []string{system, testenv.Tool(t, "ffmpeg")}
}
