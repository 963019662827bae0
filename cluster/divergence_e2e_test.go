//go:build e2e

package cluster

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// Two voters are restored from older copies than the third. Their new history may be shorter or
// longer than the third's, and may use the same term for other entries.
func TestNodeAheadOfRestoredMajorityLeaves(t *testing.T) {
	for _, sameTerm := range []bool{false, true} {
		for _, laterWrites := range []int{0, 40} {
			t.Run(fmt.Sprintf("same term %t, %d later writes", sameTerm, laterWrites), func(t *testing.T) {
				simulate(t, func(t *testing.T) { testNodeAheadOfRestoredMajority(t, sameTerm, laterWrites) })
			})
		}
	}
}

// A disk from before the others joined makes its node a sole voter, which leads at once.
func TestMajorityOutlastsARestoredSoleVoter(t *testing.T) {
	for name, tc := range map[string]struct {
		term                   uint64
		keepsRunning, compacts bool
	}{
		"all restart":          {},
		"its term is higher":   {term: 20},
		"a voter is running":   {keepsRunning: true},
		"the log is compacted": {compacts: true},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				nodes, alone := growFromOneNode(t)
				first, majority := nodes[0], nodes[1:]
				createRooms(t, first.Node, 0, 30)
				time.Sleep(2 * time.Second)
				if tc.compacts {
					compactLogs(t, majority)
				}
				first.stop(t)
				majority[1].stop(t)
				if !tc.keepsRunning {
					majority[0].stop(t)
					majority[0].start(t, joining(nodes, 3))
				}
				testwait.Eventually(t, "no leader", func() bool { return majority[0].Status().Leader == "" })

				first.dir = alone
				setTerm(t, alone, tc.term)
				restartAll(t, nodes[:1], nodes)
				createRooms(t, first.Node, 100, 103)
				testwait.Eventually(t, "the voter to refuse", func() bool { return errors.Is(majority[0].Outdated(), errDiverged) })
				restartAll(t, majority[1:], nodes)
				testwait.Eventually(t, "the restored node to leave", func() bool { return errors.Is(first.Outdated(), errDiverged) })
				wantRoomsInBackup(t, first.dir, 3)
				for _, s := range majority {
					s.awaitReady(t)
					wantRooms(t, s.Node, 30)
					testwait.Eventually(t, s.name+" to be current", func() bool { return s.Outdated() == nil })
				}
			})
		})
	}
}
