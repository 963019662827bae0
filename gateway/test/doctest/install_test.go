//go:build e2e && linux

package doctest

import "testing"

// TestManualInstalling fails if the page has a block without a reason why it cannot run.
func TestManualInstalling(t *testing.T) {
	p := openPage(t, "docs/install.md")
	for _, part := range []string{"go install", "make install", "make dist", "port-443.conf"} {
		p.skip(part, "it installs files on the machine")
	}
	for _, part := range []string{"docker build", "docker run"} {
		p.skip(part, "it needs a container engine")
	}
}

// TestManualCompose does the same. Package deploy runs the files' services.
func TestManualCompose(t *testing.T) {
	p := openPage(t, "docs/compose.md")
	for _, part := range []string{"compose.https.yaml", "compose.yaml"} {
		p.skip(part, "it needs a container engine")
	}
}
