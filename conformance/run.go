package conformance

import (
	"context"
	"fmt"
	"sync"
	"time"
)

const (
	checkTimeout   = 45 * time.Second
	patientTimeout = 150 * time.Second // for Patient checks
)

// suite holds the state of one run.
type suite struct {
	target          *Target
	roomPerCheck    bool // each check gets its own room
	singlePublisher bool // the only room allows one publisher session at a time, connected or not
	slots           chan struct{}

	live liveRoom

	mu      sync.Mutex // guards results; held while Progress is called
	results map[string]Result
}

// Run tests the target. It returns an error only if the suite could not run or was
// interrupted; failed checks are in the report.
func Run(ctx context.Context, target Target) (*Report, error) {
	if err := target.Check(); err != nil {
		return nil, err
	}
	if target.Parallel <= 0 {
		target.Parallel = 8
	}
	start := time.Now()
	s := &suite{target: &target, slots: make(chan struct{}, target.Parallel), results: map[string]Result{}}
	client := target.newClient()
	defer client.CloseIdleConnections()
	if err := target.checkReachable(ctx, client); err != nil {
		return nil, err
	}
	s.roomPerCheck = target.supportsRoomPerCheck(ctx, client)
	s.singlePublisher = !s.roomPerCheck && target.allowsOnePublisher(ctx, client)
	var checks []Check
	for _, c := range Checks() {
		if selected(c.ID, target.Only) {
			checks = append(checks, c)
		}
	}
	defer s.live.close()
	s.schedule(ctx, checks)
	if err := ctx.Err(); err != nil {
		return nil, fmt.Errorf("conformance: interrupted: %w", err)
	}
	return s.report(checks, time.Since(start)), nil
}

// schedule runs the checks. With a room per check they run concurrently. With one room
// they run stage by stage, and checks that need exclusive use of the room run one at a
// time. Patient checks that can run concurrently do not occupy a slot. The Last stage
// runs after all others, because it overloads the server.
func (s *suite) schedule(ctx context.Context, checks []Check) {
	var wg, stage sync.WaitGroup
	for _, phase := range []Stage{Idle, Alone, Live} {
		for i := range checks {
			c := &checks[i]
			if c.Stage != phase {
				continue
			}
			switch {
			case c.Patient && (s.roomPerCheck || c.Stage == Idle && !s.singlePublisher):
				wg.Go(func() { s.runCheck(ctx, c) })
			case !s.roomPerCheck && (c.Stage == Alone || s.singlePublisher && c.Stage == Idle):
				s.runCheck(ctx, c)
			default:
				s.slots <- struct{}{}
				stage.Go(func() {
					defer func() { <-s.slots }()
					s.runCheck(ctx, c)
				})
			}
		}
		if !s.roomPerCheck {
			stage.Wait()
		}
	}
	stage.Wait()
	wg.Wait()
	s.live.close() // the remaining checks may need the room
	for i := range checks {
		if checks[i].Stage == Last {
			s.runCheck(ctx, &checks[i])
		}
	}
}

// runCheck runs one check and records its result.
func (s *suite) runCheck(ctx context.Context, c *Check) {
	limit := checkTimeout
	if c.Patient {
		limit = patientTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	t := &T{check: c, suite: s, ctx: ctx, client: s.target.newClient()}
	defer t.client.CloseIdleConnections()
	result := s.prepare(ctx, t)
	if result == nil {
		r := t.run()
		result = &r
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.results[c.ID] = *result
	if s.target.Progress != nil {
		s.target.Progress(*result)
	}
}

// prepare assigns the check's room. If the check cannot run, it returns the result
// instead.
func (s *suite) prepare(ctx context.Context, t *T) *Result {
	c := t.check
	notRun := func(o Outcome, reason string) *Result {
		return &Result{ID: c.ID, Section: c.Section, Level: c.Level, What: c.What, Result: o, Detail: reason}
	}
	if c.protocol() == "WHIP" && s.target.WHIP == "" {
		return notRun(Skip, "no WHIP endpoint was given")
	}
	if c.protocol() == "WHEP" && s.target.WHEP == "" {
		return notRun(Skip, "no WHEP endpoint was given")
	}
	switch {
	case c.Stage == Live:
		if err := s.live.open(ctx, s); err != nil {
			// The publisher checks report the cause, so skip this one.
			return notRun(Skip, "the publisher for this check could not be started: "+err.Error())
		}
		t.Room = s.live.room
	case s.roomPerCheck:
		t.Room = s.target.room("c" + randomText(5))
	default:
		t.Room = s.target.defaultRoom()
	}
	return nil
}
