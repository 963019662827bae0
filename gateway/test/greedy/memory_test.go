//go:build e2e && linux && !race

package greedy_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

const (
	// slack is how much the heap may grow without the ledger, besides a quarter of the ledger's growth.
	slack byteCount = 32 << 20
	// noise is a change that does not count as one.
	noise byteCount = 4 << 20
)

type byteCount int64

func (b byteCount) String() string { return fmt.Sprintf("%.0f MiB", float64(b)/(1<<20)) }

// metrics is a response of /metrics.
type metrics string

func (n *node) metrics(t *testing.T) metrics {
	t.Helper()
	return metrics(n.operator.must(t, "GET", "http://"+n.Admin+"/metrics", ""))
}

// sum adds up the series of a metric that have all the given labels, such as `role="viewer"`.
func (m metrics) sum(name string, labels ...string) (sum float64) {
	for line := range strings.Lines(string(m)) {
		series, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		matches := series == name || strings.HasPrefix(series, name+"{")
		for _, label := range labels {
			matches = matches && strings.Contains(series, label)
		}
		if number, err := strconv.ParseFloat(value, 64); err == nil && matches {
			sum += number
		}
	}
	return sum
}

// log logs the series of some metrics that are not 0.
func (m metrics) log(t *testing.T, names ...string) {
	t.Helper()
	for line := range strings.Lines(string(m)) {
		for _, name := range names {
			if strings.HasPrefix(line, name) && !strings.HasSuffix(line, " 0\n") {
				t.Log(strings.TrimSpace(line))
			}
		}
	}
}

// usage is the node's memory after a collection.
type usage struct {
	heap   byteCount // with the stacks of goroutines
	ledger byteCount // without what is not on the heap

	profile string
	metrics metrics
}

func (n *node) memory(t *testing.T) (u usage) {
	t.Helper()
	u.profile = n.operator.must(t, "GET", "http://"+n.Admin+"/debug/pprof/heap?gc=1&debug=1", "")
	m := n.metrics(t)
	const ledger = "sluice_memory_bytes"
	// The profile has the heap's size right after the collection. That of /metrics includes later garbage.
	_, stats, _ := strings.Cut(u.profile, "\n# HeapAlloc = ")
	if _, err := fmt.Sscan(stats, &u.heap); err != nil {
		t.Fatalf("the heap's size in its profile: %v", err)
	}
	u.heap += byteCount(m.sum("go_memstats_stack_inuse_bytes"))
	u.ledger = byteCount(m.sum(ledger) - m.sum(ledger, `use="unaccounted"`) - m.sum(ledger, `use="processes"`))
	u.metrics = m
	return u
}

// settledMemory measures until the result repeats, so that the node has read what is in its
// sockets, and its pools are empty. If the memory keeps changing, it returns the last result.
func (n *node) settledMemory(t *testing.T) usage {
	t.Helper()
	u := n.memory(t)
	// The heap and the ledger are read in turn, so they differ while sources reconnect with large frames.
	for range 100 {
		previous := u
		u = n.memory(t)
		if max(u.heap-previous.heap, previous.heap-u.heap, u.ledger-previous.ledger, previous.ledger-u.ledger) < noise {
			break
		}
	}
	return u
}

func (u usage) since(before usage) usage {
	u.heap -= before.heap
	u.ledger -= before.ledger
	return u
}

// wantExplained requires that the ledger explains the growth of the heap, and returns the growth.
func (n *node) wantExplained(t *testing.T, before usage) usage {
	t.Helper()
	growth := n.settledMemory(t).since(before)
	if allowed := growth.ledger + growth.ledger/4 + slack; growth.heap > allowed {
		t.Errorf("uncharged memory: the heap grew by %v, and the ledger by %v, which explains %v", growth.heap, growth.ledger, allowed)
		growth.describe(t, "uncharged.pprof")
	}
	return growth
}

// wantReturned waits until the heap and the ledger are back where they were.
func (n *node) wantReturned(t *testing.T, before usage) {
	t.Helper()
	for deadline := time.Now().Add(testwait.HangGuard); ; time.Sleep(100 * time.Millisecond) {
		growth := n.memory(t).since(before)
		if growth.heap <= slack && growth.ledger <= noise {
			return
		}
		if time.Now().After(deadline) {
			t.Errorf("the caller has left, but %v remain on the heap, and %v in the ledger", growth.heap, growth.ledger)
			growth.describe(t, "remaining.pprof")
			return
		}
	}
}

// describe logs the ledger, and writes the heap profile.
func (u usage) describe(t *testing.T, name string) {
	t.Helper()
	u.metrics.log(t, "sluice_memory_bytes", "go_goroutines", "go_memstats_stack_inuse_bytes")
	path := filepath.Join(t.ArtifactDir(), name)
	fixture.WriteFile(t, path, u.profile)
	t.Logf("run with -artifacts to keep the profile: go tool pprof -top %s", path)
}

// wantPeakWithinLimit checks and returns the most resident memory that the node has had, without
// the pages of its program, which the kernel can drop.
func (n *node) wantPeakWithinLimit(t *testing.T) byteCount {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.pid))
	if err != nil {
		t.Fatal(err)
	}
	field := func(name string) (kib byteCount) {
		_, rest, _ := strings.Cut(string(status), "\n"+name+":")
		if _, err := fmt.Sscan(rest, &kib); err != nil {
			t.Fatalf("%s of the node: %v", name, err)
		}
		return kib
	}
	peak := (field("VmHWM") - field("RssFile")) << 10
	if peak > memoryLimit {
		t.Errorf("the node had %v, want at most %v", peak, memoryLimit)
	}
	return peak
}
