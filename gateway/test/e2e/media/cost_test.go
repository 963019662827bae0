//go:build e2e && long && bench && linux

package media_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/bench"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// measuredServer is a server on the first core.
type measuredServer struct{ whip, whep, pid string }

func startMeasuredNode(t *testing.T) measuredServer {
	t.Helper()
	pidFile := filepath.Join(t.TempDir(), "pid")
	n := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{
		Command: []string{"sh", "-c", `printf $$ >"$0"; exec taskset -c 0 "$@"`, pidFile, gatewaytest.Build(t)},
		Flags:   []string{"--log-level", "warn"},
	})
	pid, err := os.ReadFile(pidFile)
	if err != nil {
		t.Fatal(err)
	}
	return measuredServer{n.URL + "/whip/show", n.URL + "/whep/show", string(pid)}
}

func startMeasuredMediaMTX(t *testing.T) measuredServer {
	t.Helper()
	m := harness.StartMediaMTX(t, harness.WebRTCOnly, "taskset", "-c", "0")
	return measuredServer{m.WHIP("show"), m.WHEP("show"), strconv.Itoa(m.PID)}
}

// serveViewers runs sluice bench on the second core.
func (s measuredServer) serveViewers(t *testing.T, viewers int) bench.Step {
	t.Helper()
	out, err := exec.Command("taskset", "-c", "1", gatewaytest.Build(t), "bench", "--json", "--browser", "--duration", "20s",
		"--viewers", strconv.Itoa(viewers), "--whip", s.whip, "--whep", s.whep, "--server-pid", s.pid).Output()
	if err != nil {
		t.Fatalf("sluice bench: %v: %s", err, out)
	}
	var report bench.Report
	if err := json.Unmarshal(out, &report); err != nil {
		t.Fatal(err)
	}
	return report.Steps[0]
}

// TestE2EViewerCost gives the cost of a viewer beside MediaMTX's, as the medians of alternating rounds.
func TestE2EViewerCost(t *testing.T) {
	const rounds = 3
	const viewers = 100 // either server then has CPU time to spare
	var ours, theirs []bench.Step
	for range rounds {
		t.Run("sluice", func(t *testing.T) { ours = append(ours, startMeasuredNode(t).serveViewers(t, viewers)) })
		t.Run("mediamtx", func(t *testing.T) { theirs = append(theirs, startMeasuredMediaMTX(t).serveViewers(t, viewers)) })
	}
	if t.Failed() {
		return
	}
	for name, figure := range map[string]func(bench.Step) float64{
		"% of a core":           func(s bench.Step) float64 { return 100 * s.Server.Cores },
		"KiB for each viewer":   func(s bench.Step) float64 { return s.Server.RSSPerViewer },
		"p99 of the delay (ms)": func(s bench.Step) float64 { return s.Media.Latency.P99 },
	} {
		sorted := func(steps []bench.Step) (values []float64) {
			for _, s := range steps {
				values = append(values, figure(s))
			}
			slices.Sort(values)
			return values
		}
		t.Logf("%s: Sluice %.1f, MediaMTX %.1f", name, sorted(ours), sorted(theirs))
		realtime.AtMost(t, name, sorted(ours)[rounds/2], sorted(theirs)[rounds/2])
	}
}
