//go:build e2e && long && linux

package gateway_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// meanwhile are causes that are right, too, until the one of the list can be known.
var meanwhile = map[string][]string{
	"cut-off-long": {"publisher-silent", "path-lost"},
	"token-ends":   {"not-live"},
}

// verdict is what came of a fault.
type verdict struct {
	listedFault
	took  time.Duration // from the injection to the cause; 0: it was never named
	other []string      // causes that were shown before and are wrong
}

func (v *verdict) right() bool {
	return v.took > 0 && v.took <= v.after+maxDetectionDelay && len(v.other) == 0
}

// behold looks until the cause is shown, or for too long.
func (f listedFault) behold(shown causeProbe) verdict {
	v := verdict{listedFault: f}
	startTime := time.Now()
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for ; time.Since(startTime) < f.after+2*maxDetectionDelay; <-tick.C {
		cause := shown()
		if cause == f.cause {
			v.took = max(time.Since(startTime), 1)
			return v
		}
		if cause != "" && !slices.Contains(v.other, cause) && !slices.Contains(meanwhile[f.id], cause) {
			v.other = append(v.other, cause)
		}
	}
	return v
}

// TestE2EFaults injects the faults of the list, all at once, each with clients of its
// own: at least 95 of 100 must be told by the right cause, and by no other, within
// 5 s. With -short it injects twelve of them.
func TestE2EFaults(t *testing.T) {
	b := newFaultBed(t)
	inject := injections()
	var results []verdict
	var mu sync.Mutex // guards results
	var watching sync.WaitGroup
	t.Cleanup(watching.Wait)
	for _, f := range listFaults(t) {
		if testing.Short() && !f.short {
			continue
		}
		if inject[f.id] == nil {
			t.Errorf("%s: nobody injects it", f.id)
			continue
		}
		shown := inject[f.id](t, b, f.id)
		watching.Go(func() {
			v := f.behold(shown)
			mu.Lock()
			defer mu.Unlock()
			results = append(results, v)
		})
	}
	watching.Wait()
	report(t, results)
}

func report(t *testing.T, results []verdict) {
	t.Helper()
	var table strings.Builder
	right := 0
	for _, v := range results {
		mark := "wrong"
		if v.right() {
			mark = "right"
			right++
		}
		fmt.Fprintf(&table, "%-22s %-9s %-20s %s after %5.1f s %v\n", v.id, v.role, v.cause, mark, v.took.Seconds(), v.other)
	}
	t.Logf("%d of %d faults were told by the right cause in time\n%s", right, len(results), table.String())
	if right*100 < len(results)*95 {
		t.Errorf("that is less than 95 %%")
	}
}
