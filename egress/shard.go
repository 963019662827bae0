package egress

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/internal/udp"
)

const (
	// holdTime is how long the first packets of a frame wait for the rest, so that they
	// are sent as one run. Complete frames usually arrive sooner and are sent
	// immediately.
	holdTime = time.Millisecond
	// burstLimit is the most packets sent to one viewer at once. A larger burst, such
	// as a keyframe, is spread over spreadTicks intervals of spreadTick so that it does
	// not overflow network queues.
	burstLimit  = 64
	spreadTick  = time.Millisecond
	spreadTicks = 4
	// audioEvery is the number of video streams served between checks for new audio.
	audioEvery = 16
)

// shard serves a subset of a plane's viewers with one socket and one goroutine, which
// encrypts and sends the packets queued in their streams.
type shard struct {
	plane  *Plane
	socket *socket
	wake   chan struct{} // capacity 1
	// viewers is the number of viewers assigned to the shard.
	viewers atomic.Int32
	// paced is the number of streams in the pacer.
	paced atomic.Int32
	// urgent is set while due packets are waiting, and audio while audio is.
	urgent, audio atomic.Bool
	load          loadMeter
	// backlog is the time since the socket was last found drained.
	backlog atomic.Int64

	mu      sync.Mutex // guards the fields below; acquired after every other lock
	waiting [waitKinds]waitList
	joining []*Stream // streams to add to the pacer
	started []*Viewer // viewers to add to the report wheel

	// owner is held while the shard's work runs, on its goroutine or in a test. It
	// guards the fields below and is acquired before any other lock.
	owner        sync.Mutex
	out          *batch
	partial      []*Stream // streams with the remainder of a burst to send
	partialSpare []*Stream // reused buffer for partial
	partialAt    time.Time
	pacing       []*Stream
	paceAt       time.Time
	reports      reportWheel
	drained      time.Time // when the socket was last found drained
}

// The wait lists of a shard: audio, due video, and incomplete frames.
const (
	waitAudio = iota
	waitDue
	waitHeld
	waitKinds
)

// waitList holds streams with queued packets. A stream may appear in two lists or twice
// in one; the later visit finds its queue empty.
type waitList struct {
	streams []*Stream
	since   time.Time // when the first stream was added; zero if the list is empty
	spare   []*Stream // the slice returned by the last take, reused by the next
}

func newShard(p *Plane, conn PacketWriter) *shard {
	s := newSocket(conn)
	sh := &shard{
		plane: p, socket: s, wake: make(chan struct{}, 1),
		out: newBatch(s, &p.count, shardArena, shardMessages), drained: time.Now(),
	}
	s.overflow.owner, s.overflow.wake = sh.out, sh.wake
	return sh
}

// run works until the plane is closed.
func (sh *shard) run() {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		select {
		case <-sh.plane.done:
			return
		case <-sh.wake:
		case <-timer.C:
		}
		sh.owner.Lock()
		next := sh.work(time.Now())
		sh.owner.Unlock()
		if next.IsZero() {
			timer.Stop()
		} else {
			timer.Reset(time.Until(next))
		}
	}
}

// work performs all due work and returns the next deadline, or the zero time if there
// is none. owner must be held.
func (sh *shard) work(now time.Time) (next time.Time) {
	soonest := func(at time.Time) {
		if !at.IsZero() && (next.IsZero() || at.Before(next)) {
			next = at
		}
	}
	sh.measureBacklog(now)
	sh.socket.overflow.send(now)
	sh.mu.Lock()
	held := sh.waiting[waitHeld].since
	sh.adopt(now)
	sh.mu.Unlock()
	if sh.urgent.Load() {
		sh.flush(waitDue, now)
	}
	if !held.IsZero() {
		if due := held.Add(holdTime); now.Before(due) {
			soonest(due)
		} else {
			sh.flush(waitHeld, now)
		}
	}
	if len(sh.partial) > 0 && !now.Before(sh.partialAt) {
		sh.flushPartial(now)
	}
	if len(sh.pacing) > 0 && !now.Before(sh.paceAt) {
		sh.pace(now)
	}
	sh.reports.run(now, sh.out)
	sh.out.flush()
	sh.load.addWork(now, time.Now())

	if len(sh.partial) > 0 {
		soonest(sh.partialAt)
	}
	if len(sh.pacing) > 0 {
		soonest(sh.paceAt)
	}
	if sh.socket.overflow.active.Load() {
		soonest(now.Add(udp.RetryInterval))
	}
	soonest(sh.reports.next())
	return next
}

// adopt moves new streams to the pacer and new viewers to the report wheel. mu must be
// held.
func (sh *shard) adopt(now time.Time) {
	if len(sh.joining) > 0 {
		if len(sh.pacing) == 0 {
			sh.paceAt = now
		}
		sh.pacing = append(sh.pacing, sh.joining...)
		sh.paced.Store(int32(len(sh.pacing)))
		clear(sh.joining)
		sh.joining = sh.joining[:0]
	}
	for _, v := range sh.started {
		sh.reports.add(v, now)
	}
	clear(sh.started)
	sh.started = sh.started[:0]
}

// schedule adds a stream with queued packets to a wait list. due is false for an
// incomplete frame.
func (sh *shard) schedule(s *Stream, due bool) {
	kind := waitHeld
	switch {
	case s.kind == "audio":
		kind = waitAudio
	case due:
		kind = waitDue
	}
	sh.mu.Lock()
	l := &sh.waiting[kind]
	first := l.since.IsZero()
	if first {
		l.since = time.Now()
	}
	l.streams = append(l.streams, s)
	sh.mu.Unlock()
	switch kind {
	case waitHeld:
		if first { // the shard must set its timer
			wake(sh.wake)
		}
		return
	case waitAudio:
		sh.audio.Store(true)
	}
	if !sh.urgent.Swap(true) {
		wake(sh.wake)
	}
}

// take empties a wait list and returns its streams and when the first was added.
func (sh *shard) take(kind int) ([]*Stream, time.Time) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	l := &sh.waiting[kind]
	taken, since := l.streams, l.since
	l.streams, l.spare, l.since = l.spare[:0], taken, time.Time{}
	return taken, since
}

// flush serves the streams of a wait list. It sends audio first and again at intervals.
func (sh *shard) flush(kind int, now time.Time) {
	if kind == waitDue {
		sh.urgent.Store(false)
	}
	sh.flushAudio(now)
	streams, since := sh.take(kind)
	for i, s := range streams {
		if i%audioEvery == audioEvery-1 {
			sh.flushAudio(now)
		}
		sh.serve(s, now)
	}
	clear(streams)
	sh.out.flush()
	if !since.IsZero() {
		sh.load.addDelay(time.Since(since))
	}
}

func (sh *shard) flushAudio(now time.Time) {
	if !sh.audio.Swap(false) {
		return
	}
	streams, since := sh.take(waitAudio)
	for _, s := range streams {
		sh.serve(s, now)
	}
	clear(streams)
	if !since.IsZero() {
		sh.load.addDelay(time.Since(since))
	}
}

// flushPartial continues the bursts that were only partly sent.
func (sh *shard) flushPartial(now time.Time) {
	list := sh.partial
	sh.partial = sh.partialSpare[:0]
	for _, s := range list {
		s.partlySent = false
		sh.serve(s, now)
	}
	clear(list)
	sh.partialSpare = list
}

// serve sends a stream's queued packets, or the first part of a large burst.
func (sh *shard) serve(s *Stream, now time.Time) {
	if s.partlySent {
		return
	}
	if s.serve(sh.out, now) {
		s.partlySent = true
		if len(sh.partial) == 0 {
			sh.partialAt = now.Add(spreadTick)
		}
		sh.partial = append(sh.partial, s)
	}
}

// pace sends one tick's share for every stream in the pacer.
func (sh *shard) pace(now time.Time) {
	sh.paceAt = now.Add(paceTick)
	if sh.socket.overflow.congested() {
		return
	}
	kept := sh.pacing[:0]
	for _, s := range sh.pacing {
		if s.pace(sh.out, now) {
			kept = append(kept, s)
		}
	}
	clear(sh.pacing[len(kept):])
	sh.pacing = kept
	sh.paced.Store(int32(len(kept)))
}

// addToPacer adds a stream to the pacer.
func (sh *shard) addToPacer(s *Stream) {
	sh.mu.Lock()
	sh.joining = append(sh.joining, s)
	sh.mu.Unlock()
	wake(sh.wake)
}

// startReports schedules sender reports for a viewer.
func (sh *shard) startReports(v *Viewer) {
	sh.mu.Lock()
	sh.started = append(sh.started, v)
	sh.mu.Unlock()
	wake(sh.wake)
}

const (
	reportTick     = 50 * time.Millisecond
	reportInterval = time.Second
	reportSlots    = 32 // more than the ticks of the longest interval
)

// reportWheel is a timing wheel that schedules viewers' sender reports. Viewers that
// are due in the same tick share a slot.
type reportWheel struct {
	slots [reportSlots][]*Viewer
	at    int       // the slot that is due next
	due   time.Time // when that slot is due
	count int
	spare []*Viewer
}

// add schedules a new viewer.
func (w *reportWheel) add(v *Viewer, now time.Time) {
	if w.count == 0 {
		w.due = now.Add(reportTick)
	}
	w.count++
	w.put(v)
}

// put schedules a viewer's next report in about a second, with jitter so that viewers
// that joined together drift apart.
func (w *reportWheel) put(v *Viewer) {
	ahead := int((reportInterval*3/4 + rand.N(reportInterval/2)) / reportTick) //nolint:gosec // not a secret
	slot := &w.slots[(w.at+ahead)%reportSlots]
	*slot = append(*slot, v)
}

// run sends the due reports and drops stopped viewers.
func (w *reportWheel) run(now time.Time, out *batch) {
	for w.count > 0 && !now.Before(w.due) {
		list := w.slots[w.at]
		w.slots[w.at] = w.spare[:0]
		w.at = (w.at + 1) % reportSlots
		w.due = w.due.Add(reportTick)
		if late := now.Sub(w.due); late > reportInterval { // the process was stalled
			w.due = now
		}
		for _, v := range list {
			if v.report(out, now) {
				w.put(v)
			} else {
				w.count--
			}
		}
		clear(list)
		w.spare = list
	}
}

// next returns the next deadline, or the zero time if the wheel is empty.
func (w *reportWheel) next() time.Time {
	if w.count == 0 {
		return time.Time{}
	}
	return w.due
}
