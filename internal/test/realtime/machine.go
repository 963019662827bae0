package realtime

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"
	"testing"
	"time"
)

const (
	// minStall is how late the ticker must have been to show that the machine stalled.
	minStall = 250 * time.Millisecond
	// maxNodeCores is the load from which a node may have caused a stall itself.
	maxNodeCores = 0.5
)

// Machine detects that the machine stalled during a test, with a ticker in another process.
type Machine struct {
	t     testing.TB
	nodes nodeUsage

	ticker   *os.Process
	mu       sync.Mutex // serializes the requests to the ticker
	requests io.Writer
	replies  io.Reader
}

// Watch observes the machine until the test ends. Call it after the test's nodes and browsers
// have started, because any later stall counts as evidence.
func Watch(t testing.TB) *Machine {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(self)
	cmd.Env, cmd.Stderr = append(os.Environ(), tickerVariable+"=1"), os.Stderr
	requests, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	replies, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		requests.Close()
		if err := cmd.Wait(); err != nil {
			t.Errorf("ticker: %v", err)
		}
	})
	if _, err := fmt.Fscanln(replies); err != nil {
		t.Fatalf("start the ticker: %v", err)
	}
	return &Machine{t: t, nodes: measureNodes(), ticker: cmd.Process, requests: requests, replies: replies}
}

// Errorf reports a failure that a stall can cause, such as a frame that was dropped as too old
// or a healthy node that was declared dead. The test is inconclusive if the ticker has been over
// 250 ms late while each node used less than half a core. Otherwise it fails.
func (m *Machine) Errorf(format string, args ...any) {
	m.t.Helper()
	failure := fmt.Sprintf(format, args...)
	stall, cores := m.longestStall(), measureNodes().busiestSince(m.nodes)
	evidence := fmt.Sprintf("the machine's longest stall was %v, and the busiest node used %.2f cores", stall.Round(time.Millisecond), cores)
	if stall > minStall && cores < maxNodeCores {
		inconclusive(m.t, failure, evidence)
		return
	}
	m.t.Errorf("%s (%s)", failure, evidence)
}

// Fatalf is like [Machine.Errorf], and ends the test.
func (m *Machine) Fatalf(format string, args ...any) {
	m.t.Helper()
	m.Errorf(format, args...)
	m.t.SkipNow() // a test that has failed still counts as failed
}

func (m *Machine) longestStall() (stall time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	_, err := fmt.Fprintln(m.requests)
	if err == nil {
		_, err = fmt.Fscanln(m.replies, &stall)
	}
	if err != nil {
		m.t.Errorf("ask the ticker: %v", err)
	}
	return stall
}
