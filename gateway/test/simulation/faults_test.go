package simulation

import (
	"net/http"
	"time"

	"github.com/sluicemedia/sluice/internal/test/sim"
)

// fault starts on a machine, and returns what repairs it.
type fault struct {
	name  string
	start func(w *world, m *machine) (repair func())
}

var faults = []fault{
	{"drained", func(w *world, m *machine) func() {
		m.balanced.Store(false)
		w.succeeded(w.operate(m, "POST", "/v1/nodes/self/drain", "{}"))
		return func() {
			w.within(registryLimit, "the node is undrained", func() error {
				return wantStatus(w.operate(m, "POST", "/v1/nodes/self/undrain", ""), http.StatusOK)
			})
			m.balanced.Store(true)
		}
	}},
	{"stopped", func(w *world, m *machine) func() {
		wait := w.machines.stop(m)
		return func() { wait(); w.machines.boot(m) }
	}},
	{"killed", func(w *world, m *machine) func() {
		w.machines.kill(m)
		return func() { w.machines.boot(m) }
	}},
	{"frozen", (*world).freeze},
	{"partitioned", (*world).partition},
	{"unable to send", (*world).cutOutgoing},
	{"unable to receive", (*world).cutIncoming},
	{"150 ms away, with 2 % loss", func(_ *world, m *machine) func() {
		m.Host().Move("far", 150*time.Millisecond)
		m.Host().SetLoss(0.02)
		return func() { m.Host().Move("", 0); m.Host().SetLoss(0) }
	}},
}

// probeTimeout is how long the load balancer takes to notice that a node does not respond.
const probeTimeout = 600 * time.Millisecond

// freeze stops all traffic of a machine, also with its clients. Unlike those of a suspended
// process, its timers keep running.
func (w *world) freeze(m *machine) (thaw func()) {
	resume := m.isolate(m.Host().Freeze())
	probe := time.AfterFunc(probeTimeout, func() { m.balanced.Store(false) })
	m.down = true
	return func() {
		probe.Stop()
		resume()
		m.down = false
		m.balanced.Store(true)
	}
}

func (w *world) partition(m *machine) (heal func()) {
	return m.isolate(sim.Network(w.T).Partition(m.Host()))
}

func (w *world) cutOutgoing(m *machine) (heal func()) { return m.isolate(m.Host().CutOutgoing()) }

func (w *world) cutIncoming(m *machine) (heal func()) { return m.isolate(m.Host().CutIncoming()) }

// isolate marks the machine as isolated, and extends heal to undo that.
func (m *machine) isolate(heal func()) func() {
	m.isolated = true
	return func() {
		heal()
		m.isolated = false
	}
}

func (w *world) anyNode() *machine { return pick(w, w.machines.running()...) }

func (w *world) failOrRepair() {
	if w.machines.repair != nil {
		w.repair()
		return
	}
	m, f := w.anyNode(), pick(w, faults...)
	w.note("%s is %s; its leader is %s", m.name, f.name, m.Registry().Status().Leader)
	w.machines.repair = f.start(w, m)
	if w.machines.isPartitioned() {
		w.partitions.begin()
	}
}

func (w *world) repair() {
	if repair := w.machines.repair; repair != nil {
		w.machines.repair = nil
		repair()
		w.partitions.end()
		w.note("the fault is repaired")
	}
}

// cutPower leaves only what is on the disks.
func (w *world) cutPower() {
	w.note("all nodes are killed and restarted")
	for _, s := range w.shows {
		s.close()
	}
	for _, m := range w.machines.all {
		w.machines.kill(m)
	}
	w.machines.boot(w.machines.all...)
}
