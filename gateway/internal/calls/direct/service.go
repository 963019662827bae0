// Package direct decides when the participants of a room send their media to each other,
// and when through the gateway.
//
// Every call starts through the gateway. Participants that can connect directly become
// peers by sending a Report. The room's owner answers with a Plan, as an event. Each
// receiver then moves each publication by itself, and reports the path that it uses. A
// publication that nobody receives from the gateway goes on standby: its session stays
// connected but pauses, so that it can resume within a round trip.
package direct

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/workset"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	// planChanged is the type of the event that carries a Plan. It is not logged.
	planChanged events.Type = "direct.changed"
	// The reports that one peer may send per second, and in a burst.
	reportRate, reportBurst = 1, 30
)

// Config configures a Service.
type Config struct {
	Settings func(room string) (cluster.Room, bool)
	Owns     func(room string) bool
	// IsPushed, if set, reports whether the room has an enabled destination.
	IsPushed func(room string) bool
	// Publisher returns the person behind a session on this node.
	Publisher func(session string) (access.Participant, bool)
	Load      func() float64 // of this node, 0 to 1
	Hub       *events.Hub
	Rooms     *sfu.Rooms
	Log       *slog.Logger
}

// Service plans the calls of the rooms that this node owns. It is safe for concurrent use.
type Service struct {
	cfg Config
	due *workset.Set // rooms to update

	mu          sync.Mutex // guards the fields below and the calls; never held while calling the hub or the SFU
	calls       map[string]*call
	pathChanges map[string]uint64 // by cause
}

// New returns a Service that observes the hub. It does nothing until Run.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg, due: workset.New(), calls: map[string]*call{}, pathChanges: map[string]uint64{causeConnected: 0}}
	cfg.Hub.Observe(s.onRoomChanged)
	return s
}

func (s *Service) onRoomChanged(room string) {
	s.mu.Lock()
	c := s.calls[room]
	crowded := c != nil && c.crowded
	s.mu.Unlock()
	if !crowded {
		s.due.Add(room)
	}
}

// Apply receives a registry change. It does not block.
func (s *Service) Apply(c cluster.Change) {
	switch item, _ := c.Item(); {
	case item.Kind == cluster.DestinationItem:
		s.due.Add(item.Room)
	case c.Room != nil && c.Room.Direct:
		s.due.Add(c.Room.Name)
	case c.Before != nil && c.Before.Direct:
		s.due.Add(c.Before.Name)
	case c.Kind == cluster.OwnerChanged:
		s.due.Add(c.Owner.Room)
	}
}

// Report makes its sender a peer, or renews that. The caller has checked that the sender
// is a participant.
func (s *Service) Report(room string, from Sender, r Report) error {
	if err := r.check(); err != nil {
		return err
	}
	if settings, _ := s.cfg.Settings(room); !settings.Direct {
		return problem.New("direct-off")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.call(room)
	p := c.peers[from.Participant]
	switch {
	case p != nil:
	case len(c.peers) >= maxPeers:
		return nil // the call is too large for the report to matter
	default:
		p = &peer{limiter: rate.NewLimiter(reportRate, reportBurst)}
		c.peers[from.Participant] = p
	}
	if !p.limiter.Allow() {
		return &problem.Error{Type: "too-many-messages", Detail: "A participant may send one report a second, with bursts of 30."}
	}
	p.Sender, p.report, p.reported = from, r, time.Now()
	s.due.Add(room)
	return nil
}

// call returns the call of a room, and creates it if necessary. s.mu is held.
func (s *Service) call(room string) *call {
	c := s.calls[room]
	if c == nil {
		c = &call{peers: map[string]*peer{}, timer: time.AfterFunc(reportInterval, func() { s.due.Add(room) })}
		s.calls[room] = c
	}
	return c
}

// Run updates the plans until ctx is done.
func (s *Service) Run(ctx context.Context) {
	s.due.Run(ctx, s.update)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.calls {
		c.timer.Stop()
	}
}

// update makes a room's plan and announces it.
func (s *Service) update(room string) {
	o := observation{now: time.Now(), publisher: s.cfg.Publisher}
	o.settings, _ = s.cfg.Settings(room)
	s.mu.Lock()
	known := s.calls[room] != nil
	s.mu.Unlock()
	if !known && !o.settings.Direct {
		return
	}
	owned := s.cfg.Owns(room)
	if owned {
		o.State, _ = s.cfg.Hub.State(room)
	}
	o.load = s.cfg.Load()
	o.pushed = s.cfg.IsPushed != nil && s.cfg.IsPushed(room)
	plan, changes := s.updateCall(room, &o)
	s.cfg.Rooms.SetStandby(room, plan.Standby)
	if !owned || !known && len(o.Participants) == 0 {
		return
	}
	if err := s.cfg.Hub.Notify(room, events.Notice{Type: planChanged, Data: plan, Field: "direct"}); err != nil {
		s.cfg.Log.Error("the plan of a peer-to-peer call was not announced", "room", room, "err", err)
	}
	for _, change := range changes {
		t := events.PathChanged
		if change.Publication == "" {
			t = events.ModeChanged
		}
		s.cfg.Hub.Publish(room, t, change)
	}
}

// updateCall applies an observation to a room's call. The call ends with its last
// participant, or when the room no longer allows it.
func (s *Service) updateCall(room string, o *observation) (Plan, []events.PathChange) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.call(room)
	ended := !o.settings.Direct || len(o.Participants) == 0
	if ended {
		clear(c.peers)
	}
	changes := c.update(o)
	for _, change := range changes {
		if change.Publication != "" {
			s.pathChanges[change.Cause]++
		}
	}
	if ended {
		c.timer.Stop()
		delete(s.calls, room)
	} else {
		c.timer.Reset(reportInterval)
	}
	return c.plan, changes
}
