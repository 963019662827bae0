package realtime

import (
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/testproc"
)

func TestStallIsEvidenceOnlyWithIdleNodes(t *testing.T) {
	t.Setenv("SLUICE_REFERENCE", "")
	v := &verdict{t, "passed"}
	m := Watch(v)
	stopTicker(t, m, 2*minStall)
	m.Errorf("a frame is missing")
	if v.result != "inconclusive" {
		t.Errorf("idle node: got %s, want inconclusive", v.result)
	}
	m.nodes.seconds[os.Getpid()] -= time.Hour.Seconds()
	m.Errorf("a frame is missing")
	if v.result != "failed" {
		t.Errorf("busy node: got %s, want failed", v.result)
	}
}

func TestFailureWithoutStall(t *testing.T) {
	v := &verdict{t, "passed"}
	m := &Machine{t: v, nodes: measureNodes(), requests: &strings.Builder{}, replies: strings.NewReader("250000000\n")}
	m.Errorf("a frame is missing")
	if v.result != "failed" {
		t.Errorf("got %s, want failed", v.result)
	}
}

func stopTicker(t *testing.T, m *Machine, d time.Duration) {
	t.Helper()
	testproc.Suspend(t, m.ticker.Pid)
	time.Sleep(d)
	if err := m.ticker.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
}
