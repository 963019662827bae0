//go:build long

package main

import (
	"path/filepath"
	"testing"
)

// TestSmallBufferOverlayOfReleases needs the git history.
func TestSmallBufferOverlayOfReleases(t *testing.T) {
	for _, release := range []string{"77cc350", "15cfd28b", "5ba011f2", "ed8f56ca", "5956c6bd", "e2c85941"} {
		b := builder{root: "../../..", base: release, dir: t.TempDir()}
		tree, err := b.exportBase(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if _, err := smallBufferOverlay(tree, filepath.Join(b.dir, "server")); err != nil {
			t.Errorf("%s: %v", release, err)
		}
	}
}
