package calls

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/room/dvrseries"
)

const (
	// takeoverDelay is how long other nodes leave a call's timeout or room to the node
	// that changed it. No failure detection is needed: they act if it has not.
	takeoverDelay = 2 * time.Second
	// checkInterval is how often an active call is checked, and a failed check repeated.
	checkInterval = 2 * time.Second

	// absenceTimeout is how long a party may stay out of the room before it is hung up. It
	// starts again when the room changes its owner.
	absenceTimeout = 30 * time.Second

	maxChecks = 32 // at a time
)

// Run ends calls that time out or are abandoned, maintains their rooms and purges finished
// calls, until ctx is done. It is idle while there are no calls.
func (s *Service) Run(ctx context.Context) {
	defer s.timers.stop()
	slots := make(chan struct{}, maxChecks)
	for {
		select {
		case <-s.timers.due.Wake():
		case <-ctx.Done():
			return
		}
		var running sync.WaitGroup
		for id := range s.timers.due.Take() {
			slots <- struct{}{}
			if ctx.Err() != nil {
				break
			}
			running.Go(func() {
				defer func() { <-slots }()
				s.check(ctx, id)
			})
		}
		running.Wait()
		if ctx.Err() != nil {
			return
		}
	}
}

// check does what is due for one call, and schedules the next check.
func (s *Service) check(ctx context.Context, id string) {
	absent, roomEnded := s.timers.begin(id)
	var err error
	switch r := s.index.get(id); {
	case r == nil:
	case roomEnded:
		err = s.end(ctx, id)
	case s.untilTimeout(r) <= 0:
		_, err = s.update(ctx, id, func(r *record) error { r.expire(time.Now()); return nil })
	case r.State == Accepted:
		absent, err = s.hangUpAbsent(ctx, r, absent)
	}
	if err == nil {
		err = s.syncRoom(ctx, id)
	}
	var retained time.Duration
	if err == nil {
		retained, err = s.purge(ctx, id)
	}
	switch r := s.index.get(id); {
	case err != nil:
		s.cfg.Log.Debug("call not checked", "call", id, "err", err)
		s.timers.repeat(id, checkInterval, absent)
	case retained > 0:
		s.timers.repeat(id, retained, nil)
	case r == nil:
		s.timers.release(id)
	case r.State == Ringing:
		s.timers.repeat(id, s.untilTimeout(r), absent)
	default:
		s.timers.repeat(id, min(s.untilTimeout(r), checkInterval), absent)
	}
}

// untilTimeout returns the time until this node stops the ringing of a call. It is long
// if no callee is ringing.
func (s *Service) untilTimeout(r *record) time.Duration {
	switch {
	case len(r.in(Ringing)) == 0:
		return maxTimeout
	case r.Node == s.cfg.Node:
		return time.Until(r.Expires)
	default:
		return time.Until(r.Expires) + takeoverDelay
	}
}

// absences holds since when each of some parties has been out of their call's room.
type absences map[string]time.Time

// findAbsent continues the absences of the previous check. Only the room's owner finds
// any, or every node if it has none.
func (s *Service) findAbsent(r *record, previous absences) (absent absences, overdue []string) {
	absent = absences{}
	for _, identity := range r.in(Accepted) {
		if !s.cfg.IsAbsent(access.CallRoom(r.ID), identity) {
			continue
		}
		absent[identity] = cmp.Or(previous[identity], time.Now())
		if time.Since(absent[identity]) >= absenceTimeout {
			overdue = append(overdue, identity)
		}
	}
	return absent, overdue
}

// hangUpAbsent hangs up the parties that have been absent for too long, and returns the
// absences for the next check.
func (s *Service) hangUpAbsent(ctx context.Context, r *record, previous absences) (absences, error) {
	absent, overdue := s.findAbsent(r, previous)
	if len(overdue) == 0 {
		return absent, nil
	}
	if err := s.cfg.Registry.Sync(ctx); err != nil { // this node may have missed a new owner
		return nil, err // and the parties may be unable to enter without a quorum
	}
	absent, overdue = s.findAbsent(r, absent)
	_, err := s.update(ctx, r.ID, func(r *record) error {
		for _, identity := range overdue {
			r.hangUp(identity)
		}
		return nil
	})
	return absent, err
}

func (s *Service) end(ctx context.Context, id string) error {
	_, err := s.update(ctx, id, func(r *record) error {
		if r.State == Accepted {
			r.finish(Ended)
		}
		return nil
	})
	return err
}

// syncRoom makes the registry's room match the call: it exists while the call is
// accepted, and its members are the parties in the call. Nodes may do this concurrently,
// so it compares again after each write.
func (s *Service) syncRoom(ctx context.Context, id string) error {
	registry, name := s.cfg.Registry, access.CallRoom(id)
	for {
		room, exists := registry.Room(name)
		r := s.load(id) // second, so that it is not older than the room
		wanted := r != nil && r.State == Accepted
		var members []string
		if wanted {
			members = slices.Sorted(slices.Values(r.in(Accepted)))
		}
		var err error
		switch {
		case !wanted && !exists:
			return nil
		case !wanted:
			deletion, _ := dvrseries.Plan(registry, room, nil, dvrseries.Intent{}) // only an adoption can fail
			_, err = deletion.Commit(ctx, cluster.Request{}, nil)
		case !exists:
			room = cluster.Room{Name: name, Members: members, MemberProof: access.ProofToken, Direct: r.Direct}
			_, err = registry.CreateRoom(ctx, cluster.Request{}, room)
		case !slices.Equal(room.Members, members) || room.Direct && !r.Direct:
			room.Members, room.Direct = members, room.Direct && r.Direct
			_, err = registry.UpdateRoom(ctx, cluster.Request{}, room, room.Revision)
		default:
			return nil
		}
		if err != nil && !errors.Is(err, cluster.ErrExists) && !errors.Is(err, cluster.ErrConflict) && !errors.Is(err, cluster.ErrNotFound) {
			return fmt.Errorf("calls: update the room of a call: %w", err)
		}
	}
}
