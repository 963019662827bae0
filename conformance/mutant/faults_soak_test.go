//go:build e2e && long && soak

package mutant_test

import (
	"testing"

	"github.com/sluicemedia/sluice/conformance/mutant"
)

func TestE2EAllFaults(t *testing.T) { tryFaults(t, mutant.Faults, testing.Short()) }
