//go:build e2e && long

package mutant_test

import (
	"testing"

	"github.com/sluicemedia/sluice/conformance/mutant"
)

func TestE2ESoakAllFaults(t *testing.T) { tryFaults(t, mutant.Faults, false) }
