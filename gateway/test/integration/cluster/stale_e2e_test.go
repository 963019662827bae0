//go:build e2e

package cluster_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// TestNoAnswerFromStaleRegistry sends each route that changes the registry to a follower that
// has missed changes. It must get the result that the leader would give, or 503.
func TestNoAnswerFromStaleRegistry(t *testing.T) {
	t.Parallel()
	t.Run("every route has a case", func(t *testing.T) {
		t.Parallel()
		known := slices.Clone(registryFree)
		for _, tc := range staleCases() {
			known = append(known, tc.route)
		}
		for _, route := range fixture.Start(t).Routes() {
			method, _, _ := strings.Cut(route, " ")
			if !slices.Contains([]string{"GET", "HEAD", "OPTIONS"}, method) && !slices.Contains(known, route) {
				t.Errorf("add %s to staleCases or to registryFree", route)
			}
		}
	})
	t.Run("lagging", func(t *testing.T) {
		t.Parallel()
		c := startLaggingCluster(t)
		for i, tc := range staleCases() {
			t.Run(tc.route+" "+tc.name, func(t *testing.T) { c.checkLagging(t, c.newRun(i, tc)) })
		}
	})
	t.Run("without a quorum", func(t *testing.T) {
		t.Parallel()
		// In real time, the sessions of the first cases may time out while the others are prepared.
		sim.Run(t, func(t *testing.T) { startLaggingCluster(t).checkWithoutQuorum(t) })
	})
}
