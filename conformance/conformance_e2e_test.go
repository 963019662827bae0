//go:build e2e

package conformance_test

import (
	"testing"

	"github.com/sluicemedia/sluice/conformance"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

// TestNodeUntimed runs the untimed checks against our own node.
func TestNodeUntimed(t *testing.T) {
	target := targetOf(gatewaytest.Start(t))
	target.Parallel = 4
	for _, c := range conformance.Checks() {
		if untimed(c) {
			target.Only = append(target.Only, c.ID)
		}
	}
	checkNode(t, target)
}
