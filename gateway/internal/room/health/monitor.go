// Package health says whether a room's stream is healthy, and whose fault it is if not.
//
// Each node follows the causes of its own sessions, and sends their sums to the owners of their rooms.
// The owner adds the encoder's figures once a second. Nothing here grows with the audience.
package health

import (
	"context"
	"log/slog"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/node/load"
	"github.com/sluicemedia/sluice/gateway/internal/node/metrics"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	pathHealth = "/node/health" // replaces a node's findings about the receiver's rooms

	sampleInterval = time.Second
	// findingsLife is how long another node's findings apply.
	findingsLife = 5 * sampleInterval
)

// Config configures a Monitor.
type Config struct {
	Node    *node.Node
	RPC     *noderpc.RPC
	SFU     *sfu.Rooms
	Load    func() load.Status
	Traffic func() Traffic
	// Refusal returns why this node has lately refused a room's encoder, or "".
	Refusal func(room string) string
	// Publish adds an event to a room's log. It must not block.
	Publish func(room string, t events.Type, data any)
	Log     *slog.Logger
}

// findings is what one node knows. It is a wire format.
type findings struct {
	Node     string
	Overload string // a sentence; "" if there is none
	Rooms    map[string]*sessions
	received time.Time
}

// Monitor keeps the health of this node's rooms. It is safe for concurrent use.
type Monitor struct {
	cfg          Config
	wake         chan struct{}
	overload     overloadMeter // only Run uses it
	isOverloaded atomic.Bool

	mu    sync.Mutex // guards the fields below
	local findings
	peers map[string]findings
	rooms map[string]*history
	node  nodeHistory
}

// New returns a Monitor and registers its RPC handler. The caller runs it.
func New(cfg Config) *Monitor {
	m := &Monitor{
		cfg: cfg, wake: make(chan struct{}, 1), peers: map[string]findings{}, rooms: map[string]*history{},
		local: findings{Node: cfg.Node.ID, Rooms: map[string]*sessions{}},
	}
	noderpc.Handle(cfg.RPC, pathHealth, m.receive)
	return m
}

// OnSession takes each event of this node's sessions.
func (m *Monitor) OnSession(e session.Event) {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.local.Rooms[e.Labels.Room]
	if s == nil {
		s = &sessions{Publishers: map[string]publisher{}}
		m.local.Rooms[e.Labels.Room] = s
		m.wakeUp()
	}
	s.apply(e)
	if s.Viewers == 0 && len(s.Publishers) == 0 {
		delete(m.local.Rooms, e.Labels.Room)
	}
}

func (m *Monitor) receive(_ context.Context, f findings) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	f.received = time.Now()
	m.peers[f.Node] = f
	m.wakeUp()
	return nil
}

func (m *Monitor) wakeUp() {
	select {
	case m.wake <- struct{}{}:
	default:
	}
}

// Run samples until ctx is done. It sets no timer while there are neither sessions nor histories.
func (m *Monitor) Run(ctx context.Context) {
	var calls sync.WaitGroup // each ends within findingsLife
	defer calls.Wait()
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.wake:
		}
		ticker := time.NewTicker(sampleInterval)
		for isBusy := true; isBusy; {
			select {
			case <-ctx.Done():
				return
			case <-ticker.C:
			}
			own, byOwner := m.collect(time.Now())
			for owner, f := range byOwner {
				// An older or unreachable owner judges without them.
				calls.Go(func() { _ = m.cfg.RPC.CallWithin(ctx, findingsLife, owner, pathHealth, f) })
			}
			for room := range own {
				if before, after := m.sample(room, time.Now()); before != after.Verdict {
					m.announce(room, before, after)
				}
			}
			isBusy = len(own)+len(byOwner) > 0
		}
		ticker.Stop()
		m.isOverloaded.Store(false)
	}
}

// collect returns this node's rooms that have sessions or a history, and its findings for other owners.
func (m *Monitor) collect(now time.Time) (own map[string]bool, byOwner map[string]findings) {
	status, traffic := m.cfg.Load(), m.cfg.Traffic()
	overload := m.overload.observe(status, now)
	m.isOverloaded.Store(overload != "")
	m.mu.Lock()
	defer m.mu.Unlock()
	m.local.Overload = overload
	m.node.add(max(status.CPU, status.Shards), traffic, now)
	maps.DeleteFunc(m.peers, func(_ string, f findings) bool { return now.Sub(f.received) > findingsLife })
	own, byOwner = map[string]bool{}, map[string]findings{}
	for room := range m.rooms {
		own[room] = true
	}
	for _, f := range m.peers {
		for room := range f.Rooms {
			own[room] = true
		}
	}
	for room, s := range m.local.Rooms {
		owner, isRemote := m.cfg.Node.RemoteOwner(room)
		if !isRemote {
			own[room] = true
			continue
		}
		if byOwner[owner].Rooms == nil {
			byOwner[owner] = findings{Node: m.local.Node, Overload: overload, Rooms: map[string]*sessions{}}
		}
		byOwner[owner].Rooms[room] = &sessions{s.Viewers, s.Struggling, s.NotDecoding, maps.Clone(s.Publishers)}
	}
	return own, byOwner
}

// sample adds a second to a room's history, and returns its previous and present verdict.
func (m *Monitor) sample(room string, now time.Time) (before Verdict, after Judgment) {
	info, err := m.cfg.SFU.Info(room)
	_, isRemote := m.cfg.Node.RemoteOwner(room)
	m.mu.Lock()
	defer m.mu.Unlock()
	h := m.rooms[room]
	if err != nil || isRemote || !info.Live && (h == nil || h.hasExpired(now) || !h.created.Equal(info.Created)) {
		delete(m.rooms, room)
		return before, after
	}
	if h == nil || !h.created.Equal(info.Created) {
		h = &history{created: info.Created, verdict: Good}
		m.rooms[room] = h
	}
	h.add(info, now)
	before = h.verdict
	return before, h.record(judge(info, m.sum(room, h)))
}

// announce reports that a problem has begun or ended. Going on or off air has its own events.
func (m *Monitor) announce(room string, before Verdict, j Judgment) {
	if before.isProblem() || j.Verdict.isProblem() {
		m.cfg.Publish(room, events.HealthChanged, events.Verdict{
			Verdict: string(j.Verdict), Before: string(before), Evidence: j.Evidence, Remedy: j.Remedy, Cause: string(j.Cause), Session: j.Session, Node: j.Node,
		})
	}
	// The sessions of single viewers log their own problems.
	if before.affectsAll() || j.Verdict.affectsAll() {
		m.cfg.Log.Info("room's health changed", "room", room, "verdict", j.Verdict, "evidence", j.Evidence)
	}
}

// IsOverloaded reports whether this node is overloaded. It takes no lock.
func (m *Monitor) IsOverloaded() bool { return m.isOverloaded.Load() }

// Verdict returns the verdict of the last sample of a room that this node owns.
func (m *Monitor) Verdict(info sfu.RoomInfo) Verdict {
	if !info.Live || info.IsOffAir() {
		return Offline
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if h := m.rooms[info.Name]; h != nil && h.created.Equal(info.Created) && h.verdict != Offline {
		return h.verdict
	}
	return Good
}

// sum combines what all nodes know of a room. m.mu must be held.
func (m *Monitor) sum(room string, h *history) total {
	t := total{Publishers: map[string]publisher{}, awaitsEncoder: h.awaitsEncoder()}
	t.add(m.local, room)
	for _, f := range m.peers {
		if f.Rooms[room] != nil {
			t.add(f, room)
		}
	}
	return t
}

// NodeHistory returns the last five minutes of this node.
func (m *Monitor) NodeHistory() *NodeSeries {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.node.series(time.Now())
}

// Overload returns a sentence about this node's overload, or "".
func (m *Monitor) Overload() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.IsOverloaded() || m.local.Overload == "" {
		return ""
	}
	return "The node " + m.local.Overload + "."
}

// Collect is a metrics.Source.
func (m *Monitor) Collect(out metrics.Sink) {
	counts := map[Verdict]int{}
	m.mu.Lock()
	for _, h := range m.rooms {
		counts[h.verdict]++
	}
	m.mu.Unlock()
	for _, verdict := range []Verdict{Encoder, Node, Viewers} {
		metrics.Gauge(out, "sluice_rooms_unhealthy", "Live rooms of this node whose stream has a problem, by whose fault it is.", counts[verdict], "verdict", string(verdict))
	}
}

// Report returns the health of a room that this node owns, or sfu.ErrRoomNotFound.
func (m *Monitor) Report(room string) (Report, error) {
	info, err := m.cfg.SFU.Info(room)
	if err != nil {
		return Report{}, err
	}
	refusal := m.cfg.Refusal(room)
	m.mu.Lock()
	defer m.mu.Unlock()
	h := m.rooms[room]
	if h == nil || !h.created.Equal(info.Created) { // that of a deleted room is not the new owner's to see
		h = &history{}
	}
	t := m.sum(room, h)
	j := h.hold(judge(info, t))
	if j.Verdict == Offline && j.Cause == "" && refusal != "" {
		j.Evidence, j.Remedy = "An encoder was refused.", refusal
	}
	return Report{
		Judgment: j, Encoder: describeEncoder(info, t), History: h.series(),
		Viewers: viewersView{Connected: t.Viewers, Struggling: t.Struggling, NotDecoding: t.NotDecoding},
	}, nil
}
