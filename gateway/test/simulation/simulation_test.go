// Package simulation runs the whole product under random requests and faults, in virtual
// time, and checks its invariants after each step.
//
// The seed decides the actions and their timing, but not the order of goroutines or Raft's
// timeouts, so a failure may need several runs of its seed:
//
//	go test ./gateway/test/simulation -run Simulation -seeds=17 -count=20 -logs
package simulation

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

var (
	seedList = flag.String("seeds", "0-1"+testwait.Size("", ",+200"), "the seeds, such as 0-99,417, or +500 for new ones")
	showLogs = flag.Bool("logs", false, "print the nodes' logs among the steps")
)

const stepsPerSeed = 15

// world is a cluster, its clients, and what it has acknowledged to them. Only the test's
// goroutine changes it.
type world struct {
	*testing.T
	random   *rand.Rand
	start    time.Time
	lastID   int
	machines *machines
	api      api
	offer    string // of a publisher that never connects; see claim

	shows    []*show
	settings []*roomSettings
	revoked  []credential
	calls    []*placedCall
	owners   map[ownership]string // every owner that any node has reported
	past     past

	partitions periods
}

// actions lists what can happen, with its weight. An action that does not apply does nothing.
var actions = []struct {
	weight int
	do     func(*world)
}{
	{3, (*world).publish},
	{1, (*world).unpublish},
	{4, (*world).play},
	{1, (*world).leave},
	{1, (*world).addReader},
	{2, (*world).record},
	{1, (*world).recordShared},
	{1, (*world).moveRoom},
	{2, (*world).ring},
	{4, (*world).changeSettings},
	{2, (*world).revoke},
	{4, (*world).changePast},
	{2, (*world).readPast},
	{6, (*world).failOrRepair},
}

func TestSimulation(t *testing.T) { runSeeds(t, *seedList) }

func runSeeds(t *testing.T, list string) {
	t.Helper()
	for _, seed := range sim.ParseSeeds(t, list) {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T) { newWorld(t, seed, "auto", "always").run() })
		})
	}
}

// newWorld starts a cluster with one of the values of --relay.
func newWorld(t *testing.T, seed uint64, relays ...string) *world {
	t.Helper()
	w := &world{T: t, random: rand.New(rand.NewPCG(seed, 0)), start: time.Now(), owners: map[ownership]string{}}
	w.api = newAPI(t)
	relay := pick(w, relays...)
	w.machines = startMachines(t, relay, w.api.keyFile)
	w.note("three nodes with --relay %s", relay)
	w.shows = []*show{{room: "implicit"}, {room: "registered"}}
	if r := w.operate(w.anyNode(), "POST", "/v1/rooms", `{"name":"registered","wait":true}`); !r.isOK() {
		t.Fatalf("got %v", r)
	}
	return w
}

// run takes steps of several actions, so that requests also meet elections and moves.
func (w *world) run() {
	var weighted []func(*world)
	for _, a := range actions {
		weighted = append(weighted, slices.Repeat([]func(*world){a.do}, a.weight)...)
	}
	w.startPast()
	for range stepsPerSeed {
		for range 1 + w.random.IntN(4) {
			pick(w, weighted...)(w)
			time.Sleep(time.Duration(w.random.Int64N(int64(pick(w, 5*time.Millisecond, time.Second)))))
			w.checkEpochs()
		}
		w.checkInvariants()
	}
	w.repair()
	w.checkInvariants()
	w.cutPower()
	w.checkInvariants()
}

func pick[T any](w *world, choices ...T) T { return choices[w.random.IntN(len(choices))] }

func (w *world) newName(prefix string) string {
	w.lastID++
	return fmt.Sprint(prefix, w.lastID)
}

// note adds a line to the list of steps that a failure prints.
func (w *world) note(format string, args ...any) {
	fmt.Fprintf(w.Output(), "%7.3f %s\n", time.Since(w.start).Seconds(), fmt.Sprintf(format, args...))
}
