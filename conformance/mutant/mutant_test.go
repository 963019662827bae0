package mutant_test

import (
	"slices"
	"testing"

	"go.uber.org/goleak"

	"github.com/sluicemedia/sluice/conformance/mutant"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// TestEveryFaultIsImplemented compares the list of faults with the implemented ones.
func TestEveryFaultIsImplemented(t *testing.T) {
	implemented := mutant.Names()
	known := map[string]bool{}
	for _, f := range mutant.Faults {
		if known[f.Name] {
			t.Errorf("%s is listed twice", f.Name)
		}
		known[f.Name] = true
		if !slices.Contains(implemented, f.Name) {
			t.Errorf("%s is not implemented", f.Name)
		}
		if f.Source == "" || f.What == "" {
			t.Errorf("%s: incomplete", f.Name)
		}
		if also, reason := mutant.Excuse(f.Name); len(also) > 0 != (reason != "") {
			t.Errorf("%s: got expected failures %v with reason %q, want both or neither", f.Name, also, reason)
		}
	}
	for _, name := range implemented {
		if !known[name] {
			t.Errorf("%s is implemented and not in the list", name)
		}
	}
}
