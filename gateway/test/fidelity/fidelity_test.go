// Package fidelity sends numbered frames to real nodes in virtual time, and compares the DVR playlist,
// a clip, the recording and a destination with what was sent. Each frame that was not muted must be
// there once, unchanged, decodable and in sync. The exceptions are in rules_test.go.
//
// A seed decides the scenario, but not the order of goroutines, so a failure may need several runs:
//
//	go test ./gateway/test/fidelity -seeds=0-499
//	go test ./gateway/test/fidelity -run Fidelity -seeds=17 -count=5 -logs
package fidelity

import (
	"flag"
	"fmt"
	"testing"

	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

var (
	seedList = flag.String("seeds", "0,5"+testwait.Size("", ",+500"), "the seeds, such as 0-99,417, or +500 for new ones")
	showLogs = flag.Bool("logs", false, "print the nodes' logs, the playlists and the recordings' manifests")
)

func TestFidelity(t *testing.T) { runSeeds(t, *seedList) }

func runSeeds(t *testing.T, list string) {
	t.Helper()
	for _, seed := range sim.ParseSeeds(t, list) {
		t.Run(fmt.Sprint("seed", seed), scenarioOf(seed).test)
	}
}

func (s scenario) test(t *testing.T) {
	t.Helper()
	t.Parallel()
	t.Log(s)
	sim.Run(t, func(t *testing.T) {
		w := newWorld(t, s)
		w.play()
		w.check(w.destination())
		w.check(w.recording())
		w.check(w.playlist())
		w.check(w.clip())
		if s.watched {
			w.check(w.live.output)
		}
	})
}
