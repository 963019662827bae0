package analytics

import (
	"container/heap"
	"math/rand/v2"

	"golang.org/x/time/rate"

	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/session"
)

// Durations, in milliseconds.
const (
	minute = 60_000
	// firstUsage is the time from a session's start to its first measurement.
	firstUsage = 5000
	// Later measurements are spread over the first spreadPeriod of each minute, in steps
	// that let many sessions share a wake-up.
	spreadPeriod, spreadStep = 10_000, 100
	// freezeInterval is the minimum time between the measurements of a session that freezes.
	freezeInterval = 10_000
	// lastReportWait delays the summary of a page's session: its last report may arrive
	// after its end.
	lastReportWait = 2000
	// maxInterval limits the time that one measurement covers. A longer one means that the
	// clock was set or the machine suspended.
	maxInterval = 10 * minute
)

// entry is the state of a session whose summary has not been emitted.
type entry struct {
	base  schema.Event         // describes the session
	usage func() session.Usage // nil for a player; never changes
	move  moveState

	due       int64 // time of the next check
	measureAt int64 // time of the next measurement; 0 if it is to cover all that is pending
	offset    int64 // of the measurements within each minute
	index     int   // in the schedule

	covered int64  // the end of the last usage event
	bytes   uint64 // the last value of Usage.Bytes
	pending amounts
	total   amounts

	problem       diagnosis.Cause // the current one
	layer         string          // the current one; "" until it changes
	selections    *rate.Limiter   // nil until it is needed
	left          *lastState      // nil while the session runs
	reported      int64           // time of the last report
	hasFirstFrame bool
	unwatched     int64 // a player's played time that no usage event covers yet
}

// lastState describes a WebRTC session at its end.
type lastState struct {
	ending
	usage session.Usage
	at    int64
}

// amounts holds the numbers of an event that add up.
type amounts struct{ duration, bytes, firstFrame, played, freezes, frozen int64 }

func (a *amounts) add(b amounts) {
	a.duration += b.duration
	a.bytes += b.bytes
	a.firstFrame += b.firstFrame
	a.played += b.played
	a.freezes += b.freezes
	a.frozen += b.frozen
}

// in returns e with the amounts.
func (a amounts) in(e schema.Event) schema.Event {
	e.DurationMS, e.Bytes = a.duration, a.bytes
	e.FirstFrameMS, e.PlayedMS, e.Freezes, e.FreezeMS = a.firstFrame, a.played, a.freezes, a.frozen
	return e
}

// schedule is a heap of entries, by the time of their next check.
type schedule []*entry

func (s *schedule) Len() int           { return len(*s) }
func (s *schedule) Less(i, j int) bool { return (*s)[i].due < (*s)[j].due }

func (s *schedule) Swap(i, j int) {
	h := *s
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

func (s *schedule) Push(x any) {
	e, _ := x.(*entry)
	e.index, *s = len(*s), append(*s, e)
}

func (s *schedule) Pop() any {
	last := len(*s) - 1
	e := (*s)[last]
	(*s)[last], *s = nil, (*s)[:last]
	return e
}

// start adds an entry and emits its first event. The caller holds c.mu.
func (c *Collector) start(e *entry, moved bool, now int64) {
	e.offset = rand.Int64N(spreadPeriod/spreadStep) * spreadStep //nolint:gosec // need not be unpredictable
	e.due = now - now%spreadStep + firstUsage
	c.entries[e.base.Session] = e
	heap.Push(&c.schedule, e)
	started := e.base
	started.Moved = moved
	c.put(started, schema.SessionStarted, now)
}

// ending describes the end of a session.
type ending struct {
	cause          string
	dropped, moved bool
}

// end removes an entry and emits its summary. The caller holds c.mu, and has measured it.
func (c *Collector) end(e *entry, how ending, now int64) {
	delete(c.entries, e.base.Session)
	heap.Remove(&c.schedule, e.index)
	summary := e.total.in(e.base)
	summary.Cause, summary.Dropped, summary.Moved = how.cause, how.dropped, how.moved
	c.put(summary, schema.SessionSummary, now)
}

// measureDue measures the sessions that are due, and returns the time of the next one.
func (c *Collector) measureDue() (next int64, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.schedule) > 0 {
		e, now := c.schedule[0], nowMS()
		if e.due > now {
			return e.due, true
		}
		switch {
		case e.usage == nil:
			c.checkPlayer(e, now)
		case e.left != nil:
			c.endSession(e)
		default:
			c.mu.Unlock()
			u := e.usage()
			c.mu.Lock()
			if e.left == nil {
				c.checkSession(e, u, nowMS())
			}
		}
	}
	return 0, false
}

// checkSession measures a session and schedules the next measurement. The first one covers
// the time up to now, so that a new session shows early. Later ones end with a minute.
func (c *Collector) checkSession(e *entry, u session.Usage, now int64) {
	if u.Connected.IsZero() || now-e.move.asked < firstUsage { // the latter is about to end
		c.reschedule(e, now-now%spreadStep+firstUsage)
		return
	}
	until := now
	if e.measureAt != 0 {
		until -= now % minute
	}
	c.measure(e, u, until, now)
	e.measureAt = e.nextMinute(now)
	c.reschedule(e, e.measureAt)
}

func (e *entry) nextMinute(now int64) int64 { return now - now%minute + minute + e.offset }

func (c *Collector) reschedule(e *entry, due int64) {
	e.due = due
	heap.Fix(&c.schedule, e.index)
}

// measure emits the usage of a WebRTC session up to until. u was read at now.
func (c *Collector) measure(e *entry, u session.Usage, until, now int64) {
	if u.Bytes > e.bytes { // a concurrent measurement may have been newer
		e.pending.bytes += int64(u.Bytes - e.bytes)
		e.bytes = u.Bytes
	}
	from := until
	if !u.Connected.IsZero() && e.problem != diagnosis.CausePathLost {
		from = max(e.covered, u.Connected.UnixMilli())
	}
	if e.base.Transport == "" && !u.Connected.IsZero() {
		e.base.Transport = u.Transport
	}
	if from > until && until < now { // a later measurement covers it
		return
	}
	c.emitUsage(e, min(from, until), until, now)
}

// emitUsage emits one event for each minute that the interval from..until touches. The
// pending bytes were transferred between from and now, and are divided in proportion. The
// other pending amounts go into the last event.
func (c *Collector) emitUsage(e *entry, from, until, now int64) {
	from = max(from, until-maxInterval)
	for {
		to := min(until, from-from%minute+minute)
		part := amounts{bytes: e.pending.bytes}
		if to < now {
			part.bytes = int64(float64(part.bytes) * float64(to-from) / float64(now-from))
		}
		left := e.pending.bytes - part.bytes
		if to == until {
			e.pending.bytes = part.bytes
			part, e.pending = e.pending, amounts{}
		}
		e.pending.bytes, part.duration = left, to-from
		if part != (amounts{}) {
			e.total.add(part)
			c.put(part.in(e.base), schema.SessionUsage, to)
		}
		from = to
		if to == until {
			e.covered = max(e.covered, until)
			return
		}
	}
}
