//go:build e2e && long

package mutant_test

import (
	"fmt"
	"hash/crc32"
	"log/slog"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/sluicemedia/sluice/conformance"
	"github.com/sluicemedia/sluice/conformance/mutant"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/realtime"
	"github.com/sluicemedia/sluice/internal/test/testenv"
)

// token has the form of a JWT, which some checks require.
const token = "e30.e30.conformance-token"

// backend starts a node with the configuration that a fault needs.
func backend(t *testing.T, needs string) *gatewaytest.Node {
	t.Helper()
	cfg, err := gateway.DefaultConfig()
	if err != nil {
		t.Fatal(err)
	}
	cfg.HTTP, cfg.Media, cfg.Admin, cfg.Data, cfg.Open = "127.0.0.1:0", "127.0.0.1:0", "", t.TempDir(), true
	cfg.TURN = "127.0.0.1:0"
	if needs == mutant.NeedsTokens {
		cfg.AuthTokenFile = filepath.Join(t.TempDir(), "tokens")
		if err := os.WriteFile(cfg.AuthTokenFile, []byte(token+" * publish,subscribe\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return gatewaytest.Run(t, cfg, slog.New(slog.DiscardHandler))
}

// runWithFault runs checks against a node behind a proxy with the fault.
func runWithFault(t *testing.T, node *gatewaytest.Node, fault string, only []string) map[string]conformance.Result {
	t.Helper()
	p, err := mutant.Start(t.Context(), node.URL(), fault)
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	target := conformance.Target{WHIP: p.URL + "/whip/demo", WHEP: p.URL + "/whep/demo", Only: only}
	if mutant.Needs(fault) == mutant.NeedsTokens {
		target.Token = token
	}
	return run(t, target)
}

// checksFor returns the check that must detect f and the MUST checks that f should not
// fail. With quick it includes only the quick ones of the latter.
func checksFor(f mutant.Fault, quick bool) []string {
	list := []string{f.Check}
	also, _ := mutant.Excuse(f.Name)
	for _, c := range conformance.Checks() {
		if c.Level.Binding() && c.ID != f.Check && !matchesID(c.ID, also) && (!quick || isQuick(&c, f)) {
			list = append(list, c.ID)
		}
	}
	return list
}

// isQuick reports whether c is quick enough to run with a fault that targets another
// check.
func isQuick(c *conformance.Check, f mutant.Fault) bool {
	switch {
	case c.Patient, c.ID[:4] != f.Check[:4]:
		return false
	case c.ID == "WHIP-ANS-20": // opens a hundred sessions
		return false
	}
	return c.Stage != conformance.Alone || mutant.TouchesMedia(f.Name)
}

// runDirect runs the checks against a node without a proxy. Failures there are
// unrelated to any fault, and the tests of package conformance report them.
func runDirect(t *testing.T, node *gatewaytest.Node, quick bool) map[string]conformance.Result {
	t.Helper()
	var only []string
	for _, c := range conformance.Checks() {
		if !quick || !c.Patient {
			only = append(only, c.ID)
		}
	}
	return run(t, conformance.Target{WHIP: node.URL() + "/whip/demo", WHEP: node.URL() + "/whep/demo", Only: only})
}

func run(t *testing.T, target conformance.Target) map[string]conformance.Result {
	t.Helper()
	target.Strict, target.Parallel = true, 16
	report, err := conformance.Run(t.Context(), target)
	if err != nil {
		t.Fatal(err)
	}
	results := map[string]conformance.Result{}
	for _, r := range report.Results {
		results[r.ID] = r
	}
	return results
}

// TestE2EUnmutated checks that a proxy without a fault does not change any result.
func TestE2EUnmutated(t *testing.T) {
	t.Parallel()
	want := runDirect(t, backend(t, ""), false)
	// Use a new node, because the first one now rate-limits this address.
	for id, got := range runWithFault(t, backend(t, ""), "", slices.Collect(maps.Keys(want))) {
		if got.Result != want[id].Result && want[id].Result != conformance.Fail {
			t.Errorf("%s (%s): got %s behind the proxy, want %s: %s", id, got.Level, got.Result, want[id].Result, got.Detail)
		}
	}
}

// TestE2EFaults tries a third of the faults, beside the quick checks. The commit chooses which, so
// that a run can be repeated. TestE2ESoakAllFaults tries all, beside every MUST check.
func TestE2EFaults(t *testing.T) {
	t.Parallel()
	const share = 3
	commit, err := exec.Command(testenv.Tool(t, "git"), "rev-parse", "HEAD").Output()
	if err != nil {
		testenv.Missing(t, "the git history: "+err.Error())
	}
	var tried []mutant.Fault
	for i := int(crc32.ChecksumIEEE(commit) % share); i < len(mutant.Faults); i += share {
		tried = append(tried, mutant.Faults[i])
	}
	tryFaults(t, tried, true)
}

// tryFaults checks that each fault is detected by its check and fails no other MUST check unexpectedly.
func tryFaults(t *testing.T, tried []mutant.Fault, quick bool) {
	t.Helper()
	faults := make(chan mutant.Fault)
	without := runDirect(t, backend(t, ""), quick)
	var machine *realtime.Machine // set before the first fault is sent
	var workers sync.WaitGroup
	for range 6 * runtime.GOMAXPROCS(0) { // nearly all of it is waiting
		nodes := map[string]*gatewaytest.Node{} // separate nodes per worker, to avoid overload
		for _, f := range tried {
			if needs := mutant.Needs(f.Name); nodes[needs] == nil {
				nodes[needs] = backend(t, needs)
			}
		}
		workers.Go(func() {
			for f := range faults {
				t.Run(f.Name, func(t *testing.T) { tryFault(t, machine, nodes[mutant.Needs(f.Name)], f, quick, without) })
			}
		})
	}
	machine = realtime.Watch(t)
	// Start the slowest faults first, so that they do not delay the end of the test.
	patient := make(map[string]bool)
	for _, c := range conformance.Checks() {
		patient[c.ID] = c.Patient
	}
	for _, first := range []bool{true, false} {
		for _, f := range tried {
			if patient[f.Check] == first {
				faults <- f
			}
		}
	}
	close(faults)
	workers.Wait()
}

func tryFault(t *testing.T, machine *realtime.Machine, node *gatewaytest.Node, f mutant.Fault, quick bool, without map[string]conformance.Result) {
	t.Helper()
	if !hasCheck(f.Check) {
		t.Fatalf("%s has no check", f.Check)
	}
	results := runWithFault(t, node, f.Name, checksFor(f, quick))
	named := results[f.Check]
	if named.Result == conformance.Skip && without[f.Check].Result == conformance.Skip {
		t.Fatalf("%s is skipped on this node, so it cannot detect its fault: %s", f.Check, named.Detail)
	}
	report := func(id, failure string) {
		if usesMedia(id) {
			machine.Errorf("%s: %s %s", f.Name, id, failure)
		} else {
			t.Errorf("%s: %s %s", f.Name, id, failure)
		}
	}
	if named.Result != conformance.Fail {
		report(f.Check, fmt.Sprintf("got %s %q, want fail: %s", named.Result, named.Detail, f.What))
	}
	for _, id := range failing(results, f.Check, without) {
		report(id, "fails as well: "+results[id].Detail)
	}
}

// failing returns the failed checks other than named and those that also fail without a
// fault.
func failing(results map[string]conformance.Result, named string, without map[string]conformance.Result) []string {
	var list []string
	for _, id := range slices.Sorted(maps.Keys(results)) {
		if results[id].Result == conformance.Fail && id != named && without[id].Result != conformance.Fail {
			list = append(list, id)
		}
	}
	return list
}

// usesMedia reports whether a check is in a stage with media. Such checks wait for packets in
// real time, so a stall can change their results.
func usesMedia(id string) bool {
	return slices.ContainsFunc(conformance.Checks(), func(c conformance.Check) bool {
		return c.ID == id && (c.Stage == conformance.Live || c.Stage == conformance.Alone)
	})
}

// hasCheck reports whether a check has the ID.
func hasCheck(id string) bool {
	return slices.ContainsFunc(conformance.Checks(), func(c conformance.Check) bool { return c.ID == id })
}

// matchesID reports whether list contains id or a prefix of it.
func matchesID(id string, list []string) bool {
	return slices.ContainsFunc(list, func(e string) bool { return id == e || strings.HasPrefix(id, e+"-") })
}
