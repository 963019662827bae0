package cluster

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

var restoreSeeds = flag.String("seeds", "0-3"+testwait.Size("", ",+300"), "the seeds of TestRestoredRegistries, such as 0-999, or +500 for new ones")

// TestRestoredRegistries copies data directories, restores some, and starts the nodes in any order. Every
// write creates a room, so the rooms form a tree whose branches are the histories. No node may change its branch.
// No log is compacted, which ADR 98 exempts.
func TestRestoredRegistries(t *testing.T) {
	for _, seed := range sim.ParseSeeds(t, *restoreSeeds) {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				w := &restoreWorld{t: t, random: rand.New(rand.NewPCG(seed, 0)), parents: map[string]string{}}
				w.run()
			})
		})
	}
}

type restoreWorld struct {
	t       *testing.T
	random  *rand.Rand
	nodes   []*restoredNode
	parents map[string]string // the room before each room; "" for the first
	written int
}

type restoredNode struct {
	*testNode
	running bool
	link    netSwitch
	newest  string // the newest room that the node has had since its directory was last replaced
	copies  []directoryCopy
}

func (s *restoredNode) withLink(c *Config) { c.netFault = s.link.fault }

type directoryCopy struct{ dir, newest string }

func (w *restoreWorld) run() {
	for _, s := range newTestNodes(w.t, 2+w.random.IntN(3)) {
		w.nodes = append(w.nodes, &restoredNode{testNode: s})
	}
	w.grow()
	for range 1 + w.random.IntN(2) {
		w.write()
		w.backUp()
	}
	w.write()
	for _, s := range w.nodes {
		s.awaitReady(w.t)
		if s.Outdated() != nil {
			w.t.Fatalf("%s, before any restore: %v", s.name, s.Outdated())
		}
	}
	for range 1 + w.random.IntN(2) {
		w.restore()
	}
	for _, s := range w.some() {
		w.stop(s)
		w.start(s)
	}
	w.pause(3 * time.Second)
	w.write()
}

// grow forms the cluster, at once or from a node that has been copied while it was alone.
func (w *restoreWorld) grow() {
	if first := w.nodes[0]; w.random.IntN(3) == 0 {
		first.start(w.t, joining(nil, 0), first.withLink)
		first.running = true
		first.awaitReady(w.t)
		w.write()
		w.copy(first)
	}
	for _, s := range w.nodes {
		w.start(s)
	}
	for _, s := range w.nodes {
		s.awaitReady(w.t)
	}
	awaitVoters(w.t, w.testNodes(), votersFor(len(w.nodes)))
}

// backUp copies all directories, at the same time or with writes between them.
func (w *restoreWorld) backUp() {
	together := w.random.IntN(2) == 0
	for _, s := range w.shuffled() {
		w.copy(s)
		if !together {
			w.start(s)
			s.awaitReady(w.t)
			w.write()
		}
	}
	for _, s := range w.nodes {
		w.start(s)
	}
	for _, s := range w.nodes {
		s.awaitReady(w.t)
	}
}

// restore replaces the directories of some nodes. Each of the others first stops, is cut off,
// loses only its raft connections, or keeps running.
func (w *restoreWorld) restore() {
	restored := w.some()
	for _, s := range w.nodes {
		switch fate := w.random.IntN(4); {
		case slices.Contains(restored, s):
		case fate == 0:
			w.stop(s)
		case fate == 1:
			w.t.Logf("%s is cut off", s.name)
			s.link.cut(s.testNode, true)
		case fate == 2:
			w.t.Logf("%s follows a feed", s.name)
			s.layer.setIsolated(true)
		}
	}
	w.write()
	for _, s := range restored {
		w.stop(s)
		from := s.copies[w.random.IntN(len(s.copies))]
		w.t.Logf("%s is restored to %q", s.name, from.newest)
		s.dir, s.newest = from.dir, from.newest
		s.dir = s.copyDir(w.t)
	}
	order := w.shuffled()
	if w.random.IntN(2) == 0 { // the restored nodes get ahead of the others
		order = append(restored, order...)
	}
	for _, s := range order {
		if s.running && !errors.Is(s.Outdated(), errDiverged) {
			s.link.cut(s.testNode, false)
		}
		w.start(s)
		if w.random.IntN(3) > 0 {
			w.pause(time.Duration(w.random.IntN(4000)) * time.Millisecond)
			w.write()
		}
	}
}

func (w *restoreWorld) start(s *restoredNode) {
	if !s.running {
		w.t.Logf("%s starts", s.name)
		s.link.isCut.Store(false)
		s.start(w.t, joining(w.testNodes(), len(w.nodes)), s.withLink)
		s.running = true
	}
}

func (w *restoreWorld) stop(s *restoredNode) {
	if !s.running {
		return
	}
	w.pause(3 * commitStoreDelay)
	w.t.Logf("%s stops with %q", s.name, s.newest)
	if !s.keepsState() {
		s.newest = "" // it has never voted, and stores no registry
	}
	s.stop(w.t)
	s.running = false
}

func (w *restoreWorld) copy(s *restoredNode) {
	w.stop(s)
	s.copies = append(s.copies, directoryCopy{s.copyDir(w.t), s.newest})
}

// write creates a few rooms or many through each node that leads.
func (w *restoreWorld) write() {
	count := []int{0, 1, 3, 25}[w.random.IntN(4)]
	for _, s := range w.nodes {
		for i := 0; i < count && s.running && s.view.isLeader(); i++ {
			w.written++
			ctx, cancel := context.WithTimeout(w.t.Context(), time.Second)
			_, err := s.CreateRoom(ctx, Request{}, Room{Name: fmt.Sprint("room", w.written)})
			cancel()
			if err != nil {
				break
			}
		}
	}
	w.pause(heartbeatInterval)
}

// pause checks all nodes while some time passes.
func (w *restoreWorld) pause(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		time.Sleep(min(d, 200*time.Millisecond))
		for _, s := range w.nodes {
			if s.running {
				w.check(s)
			}
		}
	}
}

func (w *restoreWorld) check(s *restoredNode) {
	rooms := s.Rooms("", 0)
	slices.SortFunc(rooms, func(a, b Room) int { return cmp.Compare(a.Revision, b.Revision) })
	last := ""
	for _, r := range rooms {
		if parent, known := w.parents[r.Name]; known && parent != last {
			w.t.Fatalf("%s has %s after %q, and another node after %q", s.name, r.Name, last, parent)
		}
		w.parents[r.Name], last = last, r.Name
	}
	switch {
	case w.descends(last, s.newest):
		s.newest = last
	case !w.descends(s.newest, last):
		w.t.Fatalf("%s had %s, and now has %s of another history", s.name, s.newest, last)
	}
}

// descends reports whether a room is the ancestor, or comes after it in the same history.
func (w *restoreWorld) descends(room, ancestor string) bool {
	for room != ancestor && room != "" {
		room = w.parents[room]
	}
	return room == ancestor
}

func (w *restoreWorld) shuffled() []*restoredNode {
	nodes := slices.Clone(w.nodes)
	w.random.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	return nodes
}

// some returns at least one node.
func (w *restoreWorld) some() []*restoredNode {
	return slices.Clip(w.shuffled()[:1+w.random.IntN(len(w.nodes))])
}

func (w *restoreWorld) testNodes() (nodes []*testNode) {
	for _, s := range w.nodes {
		nodes = append(nodes, s.testNode)
	}
	return nodes
}
