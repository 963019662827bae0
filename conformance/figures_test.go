//go:build e2e && long && bench

package conformance_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// The suite mostly waits for the server's timers, so the servers are checked at the same time.
func TestDurationFigures(t *testing.T) {
	for name, check := range map[string]func(*testing.T) time.Duration{"one room": checkOneRoom, "naive": checkNaive} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			realtime.AtMost(t, "the suite took", check(t).Round(time.Second), 240*time.Second)
		})
	}
}
