//go:build e2e && long && !race

package simulation

import "testing"

// TestScaleFull checks the supported size of a cluster.
func TestScaleFull(t *testing.T) {
	scale{small: 10, large: 100, roomsPerNode: 100, idleRatio: maxRatio}.compare(t)
}
