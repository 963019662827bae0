//go:build e2e && long && linux

package diagnosis_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/realtime"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// interimCauses lists, by fault ID, causes that are correct until the listed one can be
// detected.
var interimCauses = map[string][]string{
	"cut-off-long": {"publisher-silent", "path-lost"},
	"token-ends":   {"not-live"},
}

// finding is the result of injecting a listed fault.
type finding struct {
	listedFault
	took  time.Duration // from the injection to the cause; 0 if it was never reported
	other []string      // wrong causes reported earlier
}

func (v finding) isCorrect() bool { return v.took > 0 && len(v.other) == 0 }

func (v finding) String() string {
	if v.took == 0 {
		return fmt.Sprintf("%s: got the causes %q, want %s", v.id, v.other, v.cause)
	}
	return fmt.Sprintf("%s: got %s after %v, and before it %q", v.id, v.cause, v.took.Round(time.Millisecond), v.other)
}

// observe polls the probe until it reports the fault's cause or the time is up.
func (f listedFault) observe(probe causeProbe) finding {
	v := finding{listedFault: f}
	startTime := time.Now()
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for ; time.Since(startTime) < f.after+testwait.HangGuard; <-tick.C {
		asked := time.Since(startTime)
		cause := probe()
		if cause == f.cause {
			v.took = max(asked, 1)
			return v
		}
		if cause != "" && !slices.Contains(v.other, cause) && !slices.Contains(interimCauses[f.id], cause) {
			v.other = append(v.other, cause)
		}
	}
	return v
}

// needsTCP reports whether the fault's client uses ICE-TCP, for which pion needs real sockets.
func (f listedFault) needsTCP() bool { return strings.HasPrefix(f.id, "tcp-") }

// TestListedFaults requires that each fault is diagnosed within 5 s, with the right cause and no
// other. At the short size it injects twelve.
func TestListedFaults(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		faults := slices.DeleteFunc(listFaults(t), func(f listedFault) bool { return f.needsTCP() || !testwait.Size(f.short, true) })
		for _, v := range diagnose(t, faults) {
			if !v.isCorrect() || v.took > v.after+maxDetectionDelay {
				t.Errorf("%v; want only that cause, within %v", v, v.after+maxDetectionDelay)
			}
		}
	})
}

func TestE2ETCPFaults(t *testing.T) {
	machine := realtime.Watch(t)
	for _, v := range diagnose(t, tcpFaults(t)) {
		if !v.isCorrect() {
			machine.Errorf("%v", v)
		}
	}
}

func tcpFaults(t *testing.T) []listedFault {
	t.Helper()
	return slices.DeleteFunc(listFaults(t), func(f listedFault) bool { return !f.needsTCP() })
}

// diagnose injects the faults into the same nodes, each with its own clients, and observes them
// at the same time.
func diagnose(t *testing.T, faults []listedFault) []finding {
	t.Helper()
	b, inject := newFaultBed(t), injections()
	results := make([]finding, len(faults))
	var watching sync.WaitGroup
	t.Cleanup(watching.Wait)
	for i, f := range faults {
		if inject[f.id] == nil {
			t.Fatalf("%s: no injector", f.id)
		}
		probe := inject[f.id](t, b, f.id)
		watching.Go(func() { results[i] = f.observe(probe) })
	}
	watching.Wait()
	for _, v := range results {
		t.Log(v)
	}
	return results
}
