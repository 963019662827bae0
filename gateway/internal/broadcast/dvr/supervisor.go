package dvr

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/dvr/segmenter"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/internal/base/workset"
)

// A room's next generation begins after restartDelay, or after retryDelay if the last has failed.
const (
	restartDelay = 50 * time.Millisecond
	retryDelay   = 5 * time.Second
)

// Cause says why a room's past is not stored.
type Cause string

// Values of Cause.
const (
	CauseDisk        Cause = "disk"
	CauseStore       Cause = "store"
	CauseOverloaded  Cause = "overloaded"
	CauseUnavailable Cause = "hls-unavailable"
)

// States of a room.
const (
	stateIdle    = "idle"
	stateStoring = "storing"
	stateFailing = "failing"
)

// losses counts the media that was not stored. It is safe for concurrent use.
type losses struct {
	mu      sync.Mutex // guards seconds
	seconds map[Cause]float64
}

func newLosses() *losses {
	return &losses{seconds: map[Cause]float64{CauseDisk: 0, CauseStore: 0, CauseOverloaded: 0, CauseUnavailable: 0}}
}

func (l *losses) add(cause Cause, d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.seconds[cause] += d.Seconds()
}

// supervisor keeps this node's rooms with dvr stored while they have a program, and reports
// their states.
type supervisor struct {
	cfg         Config
	generations *generations
	writers     *writers
	uploader    *uploader // nil without a store
	changed     *workset.Set
	running     sync.WaitGroup

	reported map[string]roomState // belongs to run; omits idle rooms

	mu     sync.Mutex       // guards stored
	stored map[string]Cause // the rooms that have a goroutine, and why their last generation has failed
}

type roomState struct {
	state string
	cause Cause
}

func (s *supervisor) run(ctx context.Context) {
	defer s.running.Wait()
	s.changed.Run(ctx, func(room string) {
		if s.isWanted(room) {
			if err := correctOrders(ctx, s.cfg.Node.Registry, room); err != nil { // the next piece tries again
				s.cfg.Log.Warn("an order that is dated in the future may apply to the room's new DVR video", "room", room, "err", err)
			}
			if s.claim(room) {
				s.running.Go(func() { s.keepStored(ctx, room) })
			}
		}
		s.report(room)
	})
}

func (s *supervisor) isWanted(name string) bool {
	room, _ := s.cfg.Node.Registry.Room(name)
	if room.DVR == nil || !s.cfg.Node.Owns(name) || s.generations.isClosed() {
		return false
	}
	info, _ := s.cfg.Rooms.Info(name) // zero if the room has ended
	return info.Program != "" || s.generations.hasArrived(name)
}

func (s *supervisor) claim(room string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, taken := s.stored[room]
	if !taken {
		s.stored[room] = ""
	}
	return !taken
}

func (s *supervisor) keepStored(ctx context.Context, room string) {
	defer func() {
		s.mu.Lock()
		delete(s.stored, room)
		s.mu.Unlock()
		s.changed.Add(room) // it may have a program again
	}()
	var cause Cause
	for ctx.Err() == nil && s.isWanted(room) {
		start, before := time.Now(), cause
		err := s.generations.run(ctx, room)
		cause = causeOf(err)
		if ctx.Err() != nil {
			return
		}
		s.mu.Lock()
		s.stored[room] = cause
		s.mu.Unlock()
		s.changed.Add(room)
		if cause == "" {
			_ = retry.Sleep(ctx, restartDelay) // the loop ends with ctx
			continue
		}
		if cause != before {
			s.cfg.Log.Warn("the room's past is not stored", "room", room, "cause", cause, "err", err)
		}
		_ = retry.Sleep(ctx, retryDelay) // likewise
		s.writers.lost.add(cause, time.Since(start))
	}
}

// causeOf returns the cause for an error of segmenter.Run.
func causeOf(err error) Cause {
	switch {
	case errors.Is(err, memory.ErrShort):
		return CauseOverloaded
	case errors.Is(err, segmenter.ErrUnsupported):
		return CauseUnavailable
	}
	return ""
}

// report publishes a room's state if that has changed.
func (s *supervisor) report(name string) {
	room, registered := s.cfg.Node.Registry.Room(name)
	if !registered || !s.cfg.Node.Owns(name) { // its next owner reports
		delete(s.reported, name)
		return
	}
	var storing bool
	var cause Cause
	if room.DVR != nil {
		storing, cause = s.writers.state(seriesOf(room))
	}
	s.mu.Lock()
	if !storing && cause == "" {
		cause = s.stored[name]
	}
	s.mu.Unlock()
	if storing && cause == "" && s.uploader != nil && s.uploader.isTroubled() {
		cause = CauseStore
	}
	now, event := roomState{}, events.DVR{State: stateIdle}
	if cause != "" {
		now, event = roomState{stateFailing, cause}, events.DVR{State: stateFailing, Cause: new(string(cause))}
	} else if storing {
		now, event = roomState{state: stateStoring}, events.DVR{State: stateStoring}
	}
	if now == s.reported[name] {
		return
	}
	s.reported[name] = now
	if now == (roomState{}) {
		delete(s.reported, name)
	}
	s.cfg.Publish(name, events.DVRChanged, event)
}
