//go:build e2e && linux

package doctest

import "testing"

// TestManualInstalling fails if the page has a block without a reason why it cannot run.
func TestManualInstalling(t *testing.T) {
	p := openPage(t, "docs/install.md")
	for _, part := range []string{"go install", "make install", "make dist", "port-443.conf"} {
		p.skip(part, "it installs files on the machine")
	}
	for _, part := range []string{"docker build", "docker run", "compose.https.yaml", "compose.yaml"} {
		p.skip(part, "it needs a container engine")
	}
}
