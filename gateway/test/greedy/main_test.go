//go:build e2e && linux && !race

package greedy_test

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/cli"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

var (
	seedsFlag = flag.String("seeds", "", "the seeds to run, such as 7 or 1-20,42 (default: a few, and 1-100 in the long tier)")
	nodeFlag  = flag.String("node", "", "a sluice binary to test in place of this tree")
)

// shortSeeds need no ffmpeg. They have many sessions by WHIP, a fast encoder with HLS, unfinished
// handshakes, stalled sources, and viewers that do not read.
const shortSeeds, longSeeds = "15,27,51,56,72", "1-100"

// TestMain also makes the test binary serve as the node, which saves building another.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "serve" {
		ctx, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
		os.Exit(cli.Run(ctx, os.Args[1:], nil, os.Stdout, os.Stderr))
	}
	m.Run()
}

func TestSeeds(t *testing.T) {
	for _, seed := range selectedSeeds(t) {
		t.Run(strconv.Itoa(seed), func(t *testing.T) { run(t, generate(seed)) })
	}
}

func selectedSeeds(t *testing.T) (seeds []int) {
	t.Helper()
	list := *seedsFlag
	if list == "" {
		list = testwait.Size(shortSeeds, longSeeds)
	}
	for item := range strings.SplitSeq(list, ",") {
		if !strings.Contains(item, "-") {
			item += "-" + item
		}
		var first, last int
		if _, err := fmt.Sscanf(item, "%d-%d", &first, &last); err != nil || first < 1 || last < first {
			t.Fatalf("-seeds: got %q, want numbers from 1 or ranges, such as 1-20,42", list)
		}
		for seed := first; seed <= last; seed++ {
			seeds = append(seeds, seed)
		}
	}
	return seeds
}

// run checks everything that must hold during and after a greedy caller.
func run(t *testing.T, s scenario) {
	t.Helper()
	t.Log(s)
	began := time.Now()
	n := startNode(t, s.nodeOptions(t))
	normal := startNormalRoom(t, n, s.normalByRTMP)
	before := n.settledMemory(t)

	c := newCaller(t, n, s)
	c.baseline = before
	s.way.drivers[s.stage](c)
	c.grow()
	growth := n.wantExplained(t, before)
	normal.wantNewViewerAndKick(t)
	n.wantLock(t, c.rooms[0])

	c.leave()
	n.wantReturned(t, before)
	normal.wantNoLoss(t)
	t.Logf("result: %v: %d of %d opened, peak %v, heap %v, ledger %v, CPU %.1f s in %.1f s",
		s, c.opened.Load(), c.tried.Load(), n.wantPeakWithinLimit(t), growth.heap, growth.ledger, n.CPU(t).Seconds(), time.Since(began).Seconds())
}
