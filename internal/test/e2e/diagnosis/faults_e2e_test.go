//go:build e2e && long && linux

package diagnosis_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// interimCauses lists, by fault ID, causes that are correct until the listed one can be
// detected.
var interimCauses = map[string][]string{
	"cut-off-long": {"publisher-silent", "path-lost"},
	"token-ends":   {"not-live"},
}

// diagnosis is the result of injecting a listed fault.
type diagnosis struct {
	listedFault
	took  time.Duration // from the injection to the cause; 0 if it was never reported
	other []string      // wrong causes reported earlier
}

func (v *diagnosis) isCorrect() bool {
	return v.took > 0 && v.took <= v.after+maxDetectionDelay && len(v.other) == 0
}

// observe polls the probe until it reports the fault's cause or the time is up.
func (f listedFault) observe(probe causeProbe) diagnosis {
	v := diagnosis{listedFault: f}
	startTime := time.Now()
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for ; time.Since(startTime) < f.after+2*maxDetectionDelay; <-tick.C {
		cause := probe()
		if cause == f.cause {
			v.took = max(time.Since(startTime), 1)
			return v
		}
		if cause != "" && !slices.Contains(v.other, cause) && !slices.Contains(interimCauses[f.id], cause) {
			v.other = append(v.other, cause)
		}
	}
	return v
}

// TestE2EFaults injects all listed faults at once, each with its own clients. At least
// 95 % must be diagnosed within 5 s, with the right cause and no other. With -short it
// injects twelve.
func TestE2EFaults(t *testing.T) {
	b := newFaultBed(t)
	inject := injections()
	var results []diagnosis
	var mu sync.Mutex // guards results
	var watching sync.WaitGroup
	t.Cleanup(watching.Wait)
	for _, f := range listFaults(t) {
		if testing.Short() && !f.short {
			continue
		}
		if inject[f.id] == nil {
			t.Errorf("%s: no injector", f.id)
			continue
		}
		probe := inject[f.id](t, b, f.id)
		watching.Go(func() {
			v := f.observe(probe)
			mu.Lock()
			defer mu.Unlock()
			results = append(results, v)
		})
	}
	watching.Wait()
	reportDiagnoses(t, results)
}

func reportDiagnoses(t *testing.T, results []diagnosis) {
	t.Helper()
	var table strings.Builder
	right := 0
	for _, v := range results {
		mark := "wrong"
		if v.isCorrect() {
			mark = "right"
			right++
		}
		fmt.Fprintf(&table, "%-22s %-9s %-20s %s after %5.1f s %v\n", v.id, v.role, v.cause, mark, v.took.Seconds(), v.other)
	}
	t.Logf("%d of %d faults were diagnosed correctly in time\n%s", right, len(results), table.String())
	if right*100 < len(results)*95 {
		t.Errorf("want at least 95 %%")
	}
}
