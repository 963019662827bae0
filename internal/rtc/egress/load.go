package egress

import (
	"slices"
	"sync"
	"time"
)

// Load describes the utilization of a plane.
type Load struct {
	// Busy is the fraction of time, from 0 to 1, that the busiest shard was working. It
	// includes time during which the shard was preempted, but not its yields.
	Busy float64
	// Delay is the longest time from Write until a packet was sent to the last viewer
	// of a shard.
	Delay time.Duration
	// Dropped is the cumulative number of datagrams dropped because a socket was full.
	Dropped uint64
	// SharedDrops is the part of Dropped that indicates a full link. It leaves out
	// drops that one slow viewer can cause.
	SharedDrops uint64
	// Backlog is how long most sockets have continuously had unsent data, which means
	// that the link is not keeping up. It needs at least two sockets, so that one slow
	// viewer does not count.
	Backlog time.Duration
}

const (
	// drainedBytes is the unsent data up to which a socket counts as drained: a
	// device may report the last packets late.
	drainedBytes = 8 << 10
	// backlogInterval is the time between two checks of a socket that keeps up.
	backlogInterval = 50 * time.Millisecond
)

// measureBacklog checks whether the socket has drained. The shard does this before
// it sends: a sample at other times could fall into every frame's burst. Called
// with owner held.
func (sh *shard) measureBacklog(now time.Time) {
	if sh.socket.kernel == nil || now.Sub(sh.drained) < backlogInterval {
		return
	}
	if sh.socket.kernel.unsent() <= drainedBytes {
		sh.drained = now
		sh.socket.overflow.release(now)
	}
	sh.backlog.Store(int64(now.Sub(sh.drained)))
}

// loadWindow is the period that Load covers.
const loadWindow = time.Second

// loadMeter measures one shard over windows of loadWindow.
type loadMeter struct {
	mu    sync.Mutex // guards the fields below
	start time.Time  // start of the current window
	busy  time.Duration
	delay time.Duration
	last  Load // of the previous window
}

// addWork records a period of work.
func (m *loadMeter) addWork(from, to time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.roll(from)
	m.busy += to.Sub(from)
}

// addDelay records how long the oldest packet of a flush waited.
func (m *loadMeter) addDelay(d time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.delay = max(m.delay, d)
}

// roll ends the window when it is full.
func (m *loadMeter) roll(now time.Time) {
	span := now.Sub(m.start)
	if span < loadWindow {
		return
	}
	if span < 2*loadWindow {
		m.last = Load{Busy: min(1, m.busy.Seconds()/span.Seconds()), Delay: m.delay}
	} else {
		m.last = Load{} // the shard was idle
	}
	m.start, m.busy, m.delay = now, 0, 0
}

func (m *loadMeter) load(now time.Time) Load {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.roll(now)
	return Load{Busy: m.last.Busy, Delay: max(m.last.Delay, m.delay)}
}

// Load returns the plane's utilization over about the last second.
func (p *Plane) Load() Load {
	now := time.Now()
	total := Load{Dropped: p.count.dropped.Load(), SharedDrops: p.count.byViewer.Count() + p.count.bySocket.Count()}
	backlogs := make([]time.Duration, 0, 64)
	for _, sh := range p.shards {
		if sh.viewers.Load() > 0 {
			backlogs = append(backlogs, time.Duration(sh.backlog.Load()))
		}
		l := sh.load.load(now)
		l.Delay = max(l.Delay, sh.scheduler.longestWait(now)) // a stalled shard does not report its own delay
		total.Busy, total.Delay = max(total.Busy, l.Busy), max(total.Delay, l.Delay)
	}
	if len(backlogs) > 1 {
		slices.Sort(backlogs)
		total.Backlog = backlogs[(len(backlogs)-1)/2]
	}
	return total
}
