package cluster

import (
	"strings"
	"testing"
	"time"
)

// startSeparateClusters starts two single-node clusters that have each other in Config.Join.
func startSeparateClusters(t *testing.T, options ...func(*Config)) []*testNode {
	t.Helper()
	nodes := newTestNodes(t, 2)
	for _, s := range nodes {
		closeNode(t, open(t, s.dir))
		s.start(t, append(options, joining(nodes, 0))...)
		s.awaitReady(t)
	}
	return nodes
}

func TestNewNodeWaitsBetweenTwoClusters(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startSeparateClusters(t)
		var text logBuffer
		s := newTestNode(t, 3)
		s.start(t, joining(nodes, 0), text.capture)
		time.Sleep(2 * warnAfter)
		wantNotReady(t, s)
		text.await(t, nodes[0].address, nodes[1].address, "folder registry")
		nodes[0].stop(t)
		s.awaitReady(t)
		if got, want := s.Status().ID, nodes[1].Status().ID; got != want {
			t.Errorf("got cluster %s, want %s", got, want)
		}
	})
}

func TestSoleVoterWarnsOfForeignCluster(t *testing.T) {
	simulate(t, func(t *testing.T) {
		logs := map[string]*logBuffer{"n1": {}, "n2": {}}
		nodes := startSeparateClusters(t, func(c *Config) { logs[c.Node].capture(c) })
		warnings := func() int { return strings.Count(logs["n1"].String(), "folder registry") }
		time.Sleep(2*time.Minute + 2*warnAfter)
		if got := warnings(); got != 3 || !strings.Contains(logs["n1"].String(), nodes[1].address) {
			t.Fatalf("got %d warnings, want 3 that name %s:\n%s", got, nodes[1].address, logs["n1"])
		}
		nodes[1].stop(t)
		time.Sleep(2 * time.Minute)
		if got := warnings(); got != 3 {
			t.Errorf("got %d warnings, want no more after the other cluster has stopped", got)
		}
	})
}

// The first node has lost its disk, and its Config.Join does not name the survivor.
func TestNewClusterWarnsOfSurvivors(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes, survivor := startCluster(t, 1), newTestNode(t, 2)
		restartAll(t, []*testNode{survivor}, nodes)
		nodes[0].stop(t)
		nodes[0].dir = t.TempDir()
		var text logBuffer
		nodes[0].start(t, joining(nodes, 1), text.capture)
		time.Sleep(2 * warnAfter)
		if got := text.String(); !strings.Contains(got, survivor.address) || !strings.Contains(got, "sluice cluster recover") {
			t.Errorf("got the log %q, want a warning that names the survivor and the recovery", got)
		}
		if err := survivor.Outdated(); err != nil {
			t.Errorf("got %v, want the survivor to ignore the other cluster's history", err)
		}
	})
}
