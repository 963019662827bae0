// Package clockguard delays deletion by age while the wall clock may be wrong, so that an operator
// has time to correct it.
package clockguard

import (
	"log/slog"
	"slices"
	"sync"
	"time"
)

const (
	// gracePeriod is how long a suspicious clock is distrusted.
	gracePeriod = time.Hour
	// maxStep is the largest forward step of the wall clock that is trusted at once.
	maxStep = time.Minute
)

// Guard tells the time by which stored items may expire. It is safe for concurrent use.
type Guard struct {
	log   *slog.Logger
	read  func() reading
	start reading

	mu    sync.Mutex // guards the fields below
	last  reading
	jumps []jump // those of the last gracePeriod
	// gapStart is the newest observed date more than gracePeriod before the start, or zero. gapEnd is
	// the earliest one after that point, and at most the start. Items that an earlier process stored
	// under the same wrong clock only move gapEnd, so a restart does not end the grace period.
	gapStart, gapEnd time.Time
}

// reading is the state of both clocks at one moment.
type reading struct {
	wall      time.Time // has no monotonic part
	monotonic time.Duration
}

// advancedTo returns what the wall clock would show at now, had it not been set since r.
func (r reading) advancedTo(now reading) time.Time { return r.wall.Add(now.monotonic - r.monotonic) }

// jump is a forward step of the wall clock between two readings.
type jump struct{ before, after reading }

// New returns a Guard that starts now.
func New(log *slog.Logger) *Guard {
	start := time.Now()
	return newGuard(log, func() reading {
		now := time.Now()
		return reading{now.Round(0), now.Sub(start)}
	})
}

func newGuard(log *slog.Logger, read func() reading) *Guard {
	start := read()
	return &Guard{log: log, read: read, start: start, last: start, gapEnd: start.wall}
}

// Observe notes the date of a stored item. Call it before the call of Now by which the item is
// judged. A zero date is ignored.
func (g *Guard) Observe(t time.Time) {
	t = t.Round(0)
	g.mu.Lock()
	defer g.mu.Unlock()
	isOld := g.start.wall.Sub(t) > gracePeriod
	switch {
	case isOld && t.After(g.gapStart):
		g.gapStart = t
	case !isOld && t.Before(g.gapEnd):
		g.gapEnd = t
	}
}

// Now returns the time by which expiry may delete. That is the wall clock, or an earlier time in two
// cases. For an hour after the clock has jumped ahead by over a minute, Now continues as if it had
// not. A gap of over an hour between the observed dates and the start is treated as such a jump.
func (g *Guard) Now() time.Time {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := g.read()
	g.trackJumps(now)
	candidates := []time.Time{now.wall}
	for _, j := range g.jumps {
		candidates = append(candidates, j.before.advancedTo(now))
	}
	hasGap := !g.gapStart.IsZero() && g.gapEnd.Sub(g.gapStart) > gracePeriod
	if sinceGap := g.start.advancedTo(now).Sub(g.gapEnd); hasGap && sinceGap < gracePeriod {
		candidates = append(candidates, g.gapStart.Add(sinceGap))
	}
	return slices.MinFunc(candidates, time.Time.Compare)
}

// trackJumps updates g.jumps with a new reading. The caller must hold g.mu.
func (g *Guard) trackJumps(now reading) {
	g.jumps = slices.DeleteFunc(g.jumps, func(j jump) bool { return now.monotonic-j.after.monotonic >= gracePeriod })
	if step := now.wall.Sub(g.last.advancedTo(now)); step > maxStep {
		g.jumps = append(g.jumps, jump{g.last, now})
		g.log.Warn("the clock has jumped ahead; video that expires because of that is deleted in an hour, unless the clock is corrected",
			"step", step.Round(time.Second).String())
	}
	g.last = now
}
