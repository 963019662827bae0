package egress

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

// The priorities of flows, highest first.
const (
	priorityAudio = iota
	priorityVideo
	priorities
)

// scheduler decides which stream a shard serves next (ADR 75). Streams with due packets
// wait in the flow of their source, and the flows of one priority take turns.
type scheduler struct {
	// holding is the number of queues in the state queueHeld. It is changed under
	// queue.mu.
	holding atomic.Int32

	mu      sync.Mutex // guards the fields below; acquired after every other lock
	flows   map[packet.Source]*flow
	unbound flow // for streams without a source
	turns   [priorities]flowList
	serving *flow    // has its turn, and is in no list
	held    waitList // streams that have had an incomplete frame
}

// flow holds the waiting streams of one source in one shard. A stream may appear twice;
// the later visit finds its queue empty.
type flow struct {
	priority int

	// Guarded by scheduler.mu.
	bound   int   // streams bound to the source
	active  bool  // the flow is in a flowList or has its turn
	next    *flow // in that list
	waiting waitList

	// round holds the streams that are being served, and served counts the finished
	// ones. Both are guarded by shard.owner; round is changed under scheduler.mu too.
	round  waitList
	served int
}

// waitList is a list of streams in the order in which they were added.
type waitList struct {
	streams []*Stream
	since   time.Time // when the oldest started to wait; zero if the list is empty
}

// add appends a stream that has waited since the given time. Zero means now.
func (l *waitList) add(s *Stream, since time.Time) {
	switch {
	case !since.IsZero() && (len(l.streams) == 0 || since.Before(l.since)):
		l.since = since
	case len(l.streams) == 0:
		l.since = time.Now()
	}
	l.streams = append(l.streams, s)
}

func (l *waitList) reset() {
	clear(l.streams)
	l.streams, l.since = l.streams[:0], time.Time{}
}

// flowList is a FIFO queue of flows.
type flowList struct{ first, last *flow }

func (l *flowList) push(f *flow) {
	if l.first == nil {
		l.first = f
	} else {
		l.last.next = f
	}
	l.last = f
}

func (l *flowList) pop() *flow {
	f := l.first
	if f != nil {
		l.first, f.next = f.next, nil
	}
	if l.first == nil {
		l.last = nil
	}
	return f
}

// join returns the flow for a stream of the given kind that is being bound to src.
func (sc *scheduler) join(src packet.Source, kind string) *flow {
	sc.mu.Lock()
	defer sc.mu.Unlock()
	f := sc.flows[src]
	if f == nil {
		f = &flow{priority: priorityVideo}
		if kind == "audio" {
			f.priority = priorityAudio
		}
		sc.flows[src] = f
	}
	f.bound++
	return f
}

// leave undoes join. Streams that still wait in the flow are served as usual.
func (sc *scheduler) leave(src packet.Source) {
	sc.mu.Lock()
	defer sc.mu.Unlock()
	f := sc.flows[src]
	f.bound--
	if f.bound == 0 {
		delete(sc.flows, src)
	}
}

// add makes a stream wait in f, which is nil if the stream has no source. since is as in
// waitList.add. It returns true if the flow was idle, and the shard must be woken.
func (sc *scheduler) add(f *flow, s *Stream, since time.Time) (activated bool) {
	if f == nil {
		f = &sc.unbound
	}
	sc.mu.Lock()
	defer sc.mu.Unlock()
	f.waiting.add(s, since)
	if f.active {
		return false
	}
	f.active = true
	sc.turns[f.priority].push(f)
	return true
}

// hold records a stream with an incomplete frame. It returns true for the first one, for
// which the shard must set its timer.
func (sc *scheduler) hold(s *Stream) (first bool) {
	sc.mu.Lock()
	defer sc.mu.Unlock()
	sc.held.add(s, time.Time{})
	return len(sc.held.streams) == 1
}

// takeHeld exchanges the held streams for the empty list into if holdTime has passed.
// Otherwise it returns when that will be, or the zero time if no frame is incomplete.
func (sc *scheduler) takeHeld(into *waitList, now time.Time) (due time.Time) {
	sc.mu.Lock()
	defer sc.mu.Unlock()
	if sc.holding.Load() == 0 || len(sc.held.streams) == 0 {
		sc.held.reset()
		return time.Time{}
	}
	due = sc.held.since.Add(holdTime)
	if now.Before(due) {
		return due
	}
	sc.held, *into = *into, sc.held
	return time.Time{}
}

// beginTurn returns the next flow of a priority, or nil if none waits. Its round has at
// least one stream left. The caller must call endTurn.
func (sc *scheduler) beginTurn(priority int) *flow {
	sc.mu.Lock()
	defer sc.mu.Unlock()
	f := sc.turns[priority].pop()
	if f != nil && len(f.round.streams) == 0 {
		f.round, f.waiting = f.waiting, f.round
	}
	sc.serving = f
	return f
}

// endTurn puts a flow behind the others if it still has streams. If its round is complete,
// endTurn returns when the round's first stream started to wait.
func (sc *scheduler) endTurn(f *flow) (since time.Time) {
	sc.mu.Lock()
	defer sc.mu.Unlock()
	sc.serving = nil
	if f.served == len(f.round.streams) {
		since, f.served = f.round.since, 0
		f.round.reset()
	}
	f.active = len(f.round.streams)+len(f.waiting.streams) > 0
	if f.active {
		sc.turns[f.priority].push(f)
	}
	return since
}

// hasWaiting reports whether any flow waits for a turn.
func (sc *scheduler) hasWaiting() bool {
	sc.mu.Lock()
	defer sc.mu.Unlock()
	return sc.turns[priorityAudio].first != nil || sc.turns[priorityVideo].first != nil
}

// longestWait returns how long the oldest stream has waited for a turn.
func (sc *scheduler) longestWait(now time.Time) (longest time.Duration) {
	sc.mu.Lock()
	defer sc.mu.Unlock()
	consider := func(l *waitList) {
		if len(l.streams) > 0 {
			longest = max(longest, now.Sub(l.since))
		}
	}
	consider(&sc.held)
	if sc.serving != nil {
		consider(&sc.serving.round)
	}
	for _, l := range sc.turns {
		for f := l.first; f != nil; f = f.next {
			consider(&f.round)
			consider(&f.waiting)
		}
	}
	return longest
}
