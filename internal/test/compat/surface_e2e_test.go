//go:build e2e && linux

package compat

import (
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

func TestSurface(t *testing.T) {
	t.Parallel()
	root := gatewaytest.Root(t)
	current := surface(t, root, build(t, root))
	eachRelease(t, func(t *testing.T, dir string) {
		t.Helper()
		for line := range strings.SplitSeq(strings.TrimSpace(string(readFile(t, dir, "surface.txt"))), "\n") {
			if !slices.Contains(current, line) {
				t.Errorf("removed or changed: %s", line)
			}
		}
	})
}
