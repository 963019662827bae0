// Package accidents runs real nodes in virtual time through an operator's accidents, drawn by seed
// between ordinary use. It compares what they serve and store with a model:
//
//   - Video that was listed still plays, after an adoption if need be, unless it has expired, was
//     ordered away, was counted as evicted or has lost its only disk.
//   - Video that was ordered away is never served again, and leaves every disk and the store, unless
//     a restore has undone the order, or two wrong clocks have left it without a true date.
//   - A recording's backup that reports itself healthy can be recovered.
//   - No clip or playlist succeeds with less than what is stored for its range.
//
// The seed decides the setup and the actions, but not the order of goroutines or Raft's timeouts, so
// a failure may need several runs of its seed:
//
//	go test ./gateway/test/accidents -seeds=0-999 -timeout=2h
//	go test ./gateway/test/accidents -seeds=17 -count=5 -logs
package accidents

import (
	"flag"
	"fmt"
	"testing"

	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

var (
	seedList = flag.String("seeds", "0-1"+testwait.Size("", ",+500"), "the seeds, such as 0-99,417, or +500 for new ones")
	showLogs = flag.Bool("logs", false, "print the nodes' logs among the steps")
)

// setup is an installation and what it is used for.
type setup struct {
	name                  string
	isClustered, hasStore bool
	run                   func(*world)
}

// setupOf returns the setup of a seed. Clusters are less frequent, because they cost the most.
func setupOf(seed uint64) setup {
	switch {
	case seed%40 == 9:
		return setup{name: "backup-cluster", isClustered: true, hasStore: true, run: runRecordings}
	case seed%10 >= 8:
		return setup{name: "backup", hasStore: true, run: runRecordings}
	case seed%20 == 17:
		return setup{name: "dvr-store-cluster", isClustered: true, hasStore: true, run: runDVR}
	case seed%20 == 6:
		return setup{name: "dvr-disk-cluster", isClustered: true, run: runDVR}
	case seed%10 >= 3 && seed%10 <= 5:
		return setup{name: "dvr-store", hasStore: true, run: runDVR}
	}
	return setup{name: "dvr-disk", run: runDVR}
}

func TestAccidents(t *testing.T) { runSeeds(t, *seedList) }

func runSeeds(t *testing.T, list string) {
	t.Helper()
	// Any credentials will do, because simstore signs each request again.
	t.Setenv("AWS_ACCESS_KEY_ID", "accidents")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "accidents")
	for _, seed := range sim.ParseSeeds(t, list) {
		s := setupOf(seed)
		t.Run(fmt.Sprintf("seed%d-%s", seed, s.name), func(t *testing.T) {
			t.Parallel()
			s.run(newWorld(t, seed, s))
		})
	}
}
