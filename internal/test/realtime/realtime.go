// Package realtime judges what tests observe in real time, so that a slow machine does not
// fail them. Besides passing and failing, such a test can be inconclusive: [Machine], [Core]
// and [Compare] say when. With the build tag bench, the package also reports absolute figures.
//
// A crash, a race, a leak, wrong data and an access fault never depend on the machine.
// Report them with t.Errorf.
package realtime

import (
	"os"
	"strings"
	"testing"
)

// isReference reports whether this machine is declared as fast as the documented one, and idle.
func isReference() bool { return os.Getenv("SLUICE_REFERENCE") == "1" }

// inconclusive records a failed check, and the evidence that the machine may have caused it.
// The test continues. scripts/testsum counts it by the attribute, unless it also fails.
func inconclusive(t testing.TB, failure, evidence string) {
	t.Helper()
	message := strings.Join(strings.Fields(failure+"; but "+evidence), " ") // an attribute is one line
	if isReference() {
		t.Errorf("inconclusive on a reference machine: %s", message)
		return
	}
	t.Attr("inconclusive", message)
}
