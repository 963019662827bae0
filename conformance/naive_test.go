//go:build e2e && long

package conformance_test

import (
	"bufio"
	"context"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/conformance"
)

// startNaive builds the naive forwarder and runs it until the test ends. It
// returns its base URL.
func startNaive(t *testing.T) string {
	t.Helper()
	binary := filepath.Join(t.TempDir(), "naive")
	if out, err := exec.Command("go", "build", "-o", binary, "./testdata/naive").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	cmd := exec.CommandContext(ctx, binary)
	cmd.Stderr = t.Output()
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cancel()
		if err := cmd.Wait(); cmd.ProcessState == nil {
			t.Errorf("the forwarder did not end: %v", err)
		}
	})
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatalf("read the forwarder's address: %v", err)
	}
	return "http://" + strings.TrimSpace(line)
}

// The checks that a stock pion forwarder fails, by cause.
var (
	// pion's answers when the application neither validates the offer nor corrects the
	// answer.
	pionFailures = []string{
		"WHIP-OFFER-02", "WHIP-OFFER-03", "WHIP-OFFER-04", "WHIP-OFFER-09", "WHIP-OFFER-10", "WHIP-OFFER-15", "WHIP-OFFER-17",
		"WHIP-OFFER-18", "WHIP-OFFER-22", "WHIP-OFFER-24", "WHIP-OFFER-26",
		"WHIP-ANS-13", "WHIP-ANS-16", "WHIP-ANS-17", "WHIP-SIM-05",
		"WHEP-POST-05", "WHEP-POST-11", "WHEP-POST-14", "WHEP-ANS-01", "WHEP-ANS-03", "WHEP-ANS-12",
		"WHIP-RTP-05", "WHIP-ICE-04", // its ICE agent ignores errors in a check
	}
	// HTTP behaviour that a tutorial omits.
	httpFailures = []string{
		"WHIP-HTTP-01", "WHIP-HTTP-02", "WHIP-HTTP-09", "WHEP-HTTP-01", "WHEP-HTTP-02", "WHEP-HTTP-03", "WHEP-HTTP-06", "WHEP-HTTP-10",
		"WHIP-POST-04", "WHIP-POST-05", "WHIP-POST-07", "WHIP-POST-08", "WHIP-POST-09", "WHIP-POST-12", "WHIP-POST-13",
		"WHEP-POST-02", "WHEP-POST-03", "WHEP-POST-06", "WHEP-CTR-10",
		"WHIP-LOC-01", "WHIP-LOC-02", "WHEP-SEC-02", "WHIP-DEL-11", "WHIP-LB-12",
		"WHIP-CORS-01", "WHIP-CORS-02", "WHIP-CORS-03", "WHIP-CORS-04", "WHIP-CORS-05", "WHIP-CORS-06", "WHIP-CORS-07",
		"WHIP-CORS-08", "WHIP-CORS-09", "WHIP-CORS-10", "WHIP-CORS-11", "WHEP-DEL-07",
	}
	// Effects on viewers of forwarding packets without rewriting them.
	mediaFailures = []string{
		"WHIP-SIM-07", "WHIP-SIM-08", "WHIP-SIM-10", // it accepts codecs that it cannot forward
		"WHIP-CONC-01", "WHEP-IDLE-07", "WHEP-PLAY-03",
	}
	// Results that depend on the machine's load or vary between runs.
	flakyFailures = []string{"WHIP-RTP-09", "WHIP-RTP-11", "WHEP-PLAY-04", "WHEP-PLAY-05", "WHIP-CONC-05", "WHIP-POST-17", "WHEP-POST-07", "WHEP-TRK-05"}
)

func TestNaive(t *testing.T) {
	t.Parallel()
	checkNaive(t)
}

// checkNaive runs the suite against a stock pion forwarder, checks that it fails exactly the
// expected checks, and returns how long it took.
func checkNaive(t *testing.T) time.Duration {
	t.Helper()
	base := startNaive(t)
	start := time.Now()
	report, err := conformance.Run(t.Context(), conformance.Target{WHIP: base + "/whip/demo", WHEP: base + "/whep/demo"})
	if err != nil {
		t.Fatal(err)
	}
	wantFailures(t, report, slices.Concat(pionFailures, httpFailures, mediaFailures), flakyFailures)
	return time.Since(start)
}

// wantFailures checks that every check in must failed, and no check outside must and
// may.
func wantFailures(t *testing.T, report *conformance.Report, must, may []string) {
	t.Helper()
	for _, r := range report.Results {
		switch failed := r.Result == conformance.Fail; {
		case failed && !slices.Contains(must, r.ID) && !slices.Contains(may, r.ID):
			t.Errorf("%s failed unexpectedly: %s", r.ID, r.Detail)
		case !failed && slices.Contains(must, r.ID):
			t.Errorf("%s (%s): got %s, want a failure: %s", r.ID, r.What, r.Result, r.Detail)
		}
	}
}
