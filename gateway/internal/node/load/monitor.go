package load

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/internal/base/fairqueue"
)

const (
	// sampleInterval is the time between two samples.
	sampleInterval = 100 * time.Millisecond
	// idleInterval replaces it while the node is idle: packets and sessions are
	// unchanged, it refuses or delays nothing, and its CPU level is below idleCPU.
	idleInterval = time.Second
	idleCPU      = 0.05
)

// Source provides the measurements of a Monitor.
type Source struct {
	// Media is called only by Run, with no lock held.
	Media func() Media
	// Census is called for every offer with the Monitor's lock held, so that each of
	// several concurrent offers sees the earlier ones. It must only read counters.
	Census func() Census
	// Process, if not nil, replaces the measurements of the current process.
	Process func() Process
	// Children, if not nil, returns the cumulative CPU time of child processes.
	Children func() time.Duration
}

// Process describes the resource usage of a process.
type Process struct {
	Limits
	CPU   time.Duration // cumulative
	Cores int
	Sched time.Duration // p99 scheduling latency since the last call
}

// Change reports that a role is now refused, or is admitted again.
type Change struct {
	Role   Role
	Closed bool
	Why    Reason // why the role is or was refused
	Status Status
}

// Monitor samples the load and decides which sessions are admitted.
type Monitor struct {
	source   Source
	onChange func(Change)
	offered  chan struct{} // signaled for each offer; capacity 1

	stalled  atomic.Int64 // see Status
	admitted [roles]atomic.Uint64
	refused  [roles]map[Reason]*atomic.Uint64 // the maps are read-only

	mu         sync.Mutex // guards the fields below
	controller controller
	pending    [roles]int // admitted offers that are still being answered
	waiting    [roles]fairqueue.Queue
}

// NewMonitor returns a Monitor that admits all sessions until the first sample.
// onChange is called for every Change, on the goroutine that caused it.
func NewMonitor(source Source, onChange func(Change)) *Monitor {
	m := &Monitor{source: source, onChange: onChange, offered: make(chan struct{}, 1)}
	if m.source.Process == nil {
		m.source.Process = newProcessReader().read
	}
	for role := range m.refused {
		m.refused[role] = make(map[Reason]*atomic.Uint64)
		for _, r := range Reasons() {
			m.refused[role][r] = new(atomic.Uint64)
		}
	}
	return m
}

// Run samples until ctx ends.
func (m *Monitor) Run(ctx context.Context) {
	tick := time.NewTicker(sampleInterval)
	defer tick.Stop()
	m.Sample(time.Now())
	var offered chan struct{} // nil unless the node is idle
	for {
		idle := false
		select {
		case <-ctx.Done():
			return
		case <-offered:
		case due := <-tick.C:
			if late := time.Since(due); late > maxDelay {
				m.stalled.Add(int64(late))
			}
			idle = m.sample(time.Now())
		}
		switch {
		case idle && offered == nil:
			offered = m.offered
			tick.Reset(idleInterval)
		case !idle && offered != nil:
			offered = nil
			tick.Reset(sampleInterval)
		}
	}
}

// Sample takes one sample of all sources.
func (m *Monitor) Sample(now time.Time) { m.sample(now) }

// sample implements Sample, and reports whether the node is idle.
func (m *Monitor) sample(now time.Time) (idle bool) {
	p := m.source.Process()
	s := Sample{Media: m.source.Media(), Census: m.source.Census(), Limits: p.Limits, At: now, CPU: p.CPU, Cores: max(1, p.Cores), Sched: p.Sched}
	if m.source.Children != nil {
		s.children = m.source.Children()
	}
	var changes []Change
	m.mu.Lock()
	before, last := m.controller.gates, m.controller.last
	if m.controller.observe(s) {
		for role, g := range m.controller.gates {
			if g.closed != before[role].closed {
				changes = append(changes, Change{Role: Role(role), Closed: g.closed, Why: before[role].reason})
			}
		}
	}
	m.admitWaiting(Publisher, now)
	m.admitWaiting(Viewer, now)
	idle = s.PacketsIn == last.PacketsIn && s.PacketsOut == last.PacketsOut && s.Census == last.Census &&
		m.controller.cpuLevel() < idleCPU && !before[Viewer].closed && !before[Publisher].closed &&
		m.waiting[Viewer].Len()+m.waiting[Publisher].Len() == 0
	m.mu.Unlock()
	m.notify(changes...)
	return idle
}

// Wait is like Admit, but lets a session wait for up to 2 s if it is expected to fit once the
// present joins are over. If ctx ends first, it returns ReasonJoins and counts no refusal.
func (m *Monitor) Wait(ctx context.Context, role Role) (done func(), reason Reason) {
	m.wake()
	m.mu.Lock()
	reason = m.awaitTurn(ctx, role)
	if reason != ReasonNone && ctx.Err() != nil {
		m.mu.Unlock()
		return nil, ReasonJoins
	}
	changed := reason != ReasonNone && m.controller.closeGate(role, reason, time.Now())
	m.mu.Unlock()
	return m.report(role, reason, changed), reason
}

// awaitTurn admits a session after those that are waiting, or returns the reason for refusing
// it. The caller must hold mu, which is unlocked during the wait.
func (m *Monitor) awaitTurn(ctx context.Context, role Role) Reason {
	now, c, queue := time.Now(), &m.controller, &m.waiting[role]
	m.admitWaiting(role, now)
	r := m.request(now)
	reason := c.check(role, r)
	if reason == ReasonNone && queue.Len() == 0 {
		m.reserve(role, now)
		return ReasonNone
	}
	if c.fitsSteadyLoad(role, r, 1) && queue.Wait(ctx, &m.mu, !c.fitsSteadyLoad(role, r, queue.Len()+1), nil) {
		return ReasonNone
	}
	return cmp.Or(reason, ReasonJoins)
}

// admitWaiting admits as many waiting sessions as fit now. The caller must hold mu.
func (m *Monitor) admitWaiting(role Role, now time.Time) {
	queue := &m.waiting[role]
	for queue.Len() > 0 && m.controller.check(role, m.request(now)) == ReasonNone {
		m.reserve(role, now)
		queue.Grant()
	}
}

// reserve counts an admitted session until its done is called. The caller must hold mu.
func (m *Monitor) reserve(role Role, now time.Time) {
	m.controller.count(role, now)
	m.pending[role]++
}

// wake ends the long interval between the samples of an idle node.
func (m *Monitor) wake() {
	select {
	case m.offered <- struct{}{}:
	default:
	}
}

// report counts the decision on an offer, and reports a gate that it has closed. It returns the
// function that ends an admitted offer, or nil. The caller must not hold mu.
func (m *Monitor) report(role Role, reason Reason, closed bool) (done func()) {
	if reason != ReasonNone {
		m.refused[role][reason].Add(1)
		if closed {
			m.notify(Change{Role: role, Closed: true, Why: reason})
		}
		return nil
	}
	m.admitted[role].Add(1)
	return func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.pending[role]--
	}
}

// request returns the current state for an admission. The caller must hold mu.
func (m *Monitor) request(now time.Time) request {
	return request{Census: m.source.Census(), now: now, pending: m.pending}
}

func (m *Monitor) notify(changes ...Change) {
	for _, c := range changes {
		c.Status = m.Status()
		m.onChange(c)
	}
}

// Status is a snapshot of a Monitor.
type Status struct {
	CPU, Shards float64       // utilization, 0 to 1
	Children    float64       // the part of CPU that child processes use
	Cores       float64       // that a CPU of 1 stands for; 0 before the first sample
	Memory      float64       // share of the memory limit that is needed; 0 without a limit
	Limit       float64       // limit on CPU and Shards for viewers
	Delay       time.Duration // longest recent packet delay
	Sched       time.Duration // p99 scheduling latency
	RecvDrops   uint64        // of the media socket
	ViewerCost  float64       // share of the node that one more viewer takes
	Room        int           // how many more viewers would be admitted if they arrived gradually
	LinkFullAt  time.Time     // of the last sign of a full link
	Symptom     Reason        // of an overload, even if sessions are admitted because they are not its cause
	Stalled     time.Duration // total of the long waits of the process for a processor
	Closed      [roles]bool
	Admitted    [roles]uint64
	Refused     [roles]map[Reason]uint64
}

// Status returns the current state.
func (m *Monitor) Status() Status {
	m.mu.Lock()
	r, c := m.request(time.Now()), &m.controller
	s := Status{
		CPU: c.cpuLevel(), Children: float64(c.children), Cores: c.last.capacity(),
		Shards: float64(c.shards.level), Limit: c.overload.ceiling,
		Delay: c.last.Delay, Sched: c.sched, RecvDrops: c.last.RecvDrops, Room: c.headroom(r), LinkFullAt: c.link.fullAt,
		Symptom: c.overload.symptom, Stalled: time.Duration(m.stalled.Load()),
	}
	if c.started {
		s.ViewerCost = max(c.cpu.cost(c.last.capacity()), c.shards.cost(float64(c.last.Cores)))
	}
	if c.last.MemoryLimit > 0 {
		s.Memory = float64(c.last.Memory) / float64(c.last.MemoryLimit)
	}
	for role, g := range c.gates {
		s.Closed[role] = g.closed
	}
	m.mu.Unlock()
	for role := range s.Admitted {
		s.Admitted[role] = m.admitted[role].Load()
		s.Refused[role] = make(map[Reason]uint64)
		for reason, n := range m.refused[role] {
			s.Refused[role][reason] = n.Load()
		}
	}
	return s
}
