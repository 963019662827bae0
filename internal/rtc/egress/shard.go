package egress

import (
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/internal/base/udp"
	"github.com/sluicemedia/sluice/internal/media/packet"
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
	// sliceCost is the work after which a shard looks for more urgent work, in the units
	// of batch.cost: 64 audio packets, which fill a batch, or about 20 frames or 5
	// keyframes of 2.5 Mbit/s. That takes at most about half a millisecond.
	sliceCost = 256
	// maxAudioSlices is how many slices in a row audio may fill before video gets one.
	maxAudioSlices = 32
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
	load  loadMeter
	// backlog is the time since the socket was last found drained.
	backlog atomic.Int64

	scheduler scheduler

	mu      sync.Mutex // guards the fields below; acquired after every other lock
	joining []*Stream  // streams to add to the pacer
	started []*Viewer  // viewers to add to the report wheel

	// owner is held while the shard's work runs, on its goroutine or in a test. It
	// guards the fields below and is acquired before any other lock.
	owner       sync.Mutex
	out         *batch
	audioSlices int      // slices in a row that audio has filled
	expired     waitList // reused by releaseHeld
	partial     waitList // streams with the remainder of a burst to send
	pacing      []*Stream
	paceAt      time.Time // when the next tick starts
	paceStart   time.Time // when the current tick started
	paceNext    int       // index in pacing at which the current tick continues
	reports     reportWheel
	drained     time.Time // when the socket was last found drained
}

func newShard(p *Plane, conn PacketWriter) *shard {
	s := newSocket(conn)
	sh := &shard{
		plane: p, socket: s, wake: make(chan struct{}, 1),
		scheduler: scheduler{flows: make(map[packet.Source]*flow)},
		out:       newBatch(s, &p.count, shardArena, shardMessages), drained: time.Now(),
	}
	s.overflow.owner, s.overflow.wake = sh.out, sh.wake
	return sh
}

// run works until the plane is closed. It waits on a single channel, which costs less
// than a select with a timer.
func (sh *shard) run() {
	var y yielder
	if sh.socket.kernel != nil {
		y.poller = newPoller()
		defer y.poller.close()
	}
	timer := time.AfterFunc(time.Hour, func() { wake(sh.wake) })
	timer.Stop()
	defer timer.Stop()
	var armed time.Time
	for range sh.wake {
		if sh.plane.done.Load() {
			return
		}
		switch next := sh.workUntilIdle(&y); {
		case next.Equal(armed):
		case next.IsZero():
			timer.Stop()
			armed = next
		default:
			timer.Reset(time.Until(next))
			armed = next
		}
	}
}

// workUntilIdle works slice by slice and returns the next deadline, as work does.
func (sh *shard) workUntilIdle(y *yielder) time.Time {
	p := sh.plane
	p.working.Add(1)
	defer p.working.Add(-1)
	for {
		sh.owner.Lock()
		now := time.Now()
		next := sh.work(now)
		sh.owner.Unlock()
		if next.IsZero() || next.After(now) {
			return next
		}
		if int(p.working.Load()) == len(p.shards) { // otherwise a processor is free
			y.yield()
		}
	}
}

// work performs one slice of the due work. It returns the next deadline, which is not
// after now if work remains, or the zero time if there is none. owner must be held.
func (sh *shard) work(now time.Time) (next time.Time) {
	soonest := func(at time.Time) {
		if !at.IsZero() && (next.IsZero() || at.Before(next)) {
			next = at
		}
	}
	sh.measureBacklog(now)
	sh.socket.overflow.send(now)
	sh.mu.Lock()
	sh.adopt(now)
	sh.mu.Unlock()
	soonest(sh.releaseHeld(now))
	sh.releasePartial(now)

	oldest, filled := sh.serve(priorityAudio, now)
	sh.audioSlices++
	if !filled || sh.audioSlices == maxAudioSlices {
		sh.audioSlices = 0
		if since, _ := sh.serve(priorityVideo, now); since.Before(oldest) {
			oldest = since
		}
		if len(sh.pacing) > 0 && !now.Before(sh.paceAt) {
			sh.pace(now)
		}
	}
	sh.reports.run(now, sh.out)
	sh.out.flush()
	end := time.Now()
	sh.load.addWork(now, end)
	sh.load.addDelay(end.Sub(oldest))

	if sh.scheduler.hasWaiting() {
		soonest(now)
	}
	if len(sh.partial.streams) > 0 {
		soonest(sh.partial.since.Add(spreadTick))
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

// releaseHeld schedules the incomplete frames if holdTime has passed, and otherwise
// returns when it will have.
func (sh *shard) releaseHeld(now time.Time) (due time.Time) {
	due = sh.scheduler.takeHeld(&sh.expired, now)
	for _, s := range sh.expired.streams {
		s.release(queueHeld, sh.expired.since)
	}
	sh.expired.reset()
	return due
}

// releasePartial schedules the bursts that were only partly sent if spreadTick has passed.
func (sh *shard) releasePartial(now time.Time) {
	if now.Sub(sh.partial.since) < spreadTick {
		return
	}
	for _, s := range sh.partial.streams {
		s.release(queuePartial, now)
	}
	sh.partial.reset()
}

// serve gives turns to the flows of a priority until none waits or they have filled a
// slice. oldest is when the first stream of the completed rounds started to wait, or now.
func (sh *shard) serve(priority int, now time.Time) (oldest time.Time, filled bool) {
	oldest, sh.out.cost = now, 0
	for sh.out.cost < sliceCost {
		f := sh.scheduler.beginTurn(priority)
		if f == nil {
			return oldest, false
		}
		for ; f.served < len(f.round.streams) && sh.out.cost < sliceCost; f.served++ {
			sh.out.cost++
			if s := f.round.streams[f.served]; s.serve(sh.out, now) {
				sh.partial.add(s, now)
			}
		}
		if since := sh.scheduler.endTurn(f); !since.IsZero() && since.Before(oldest) {
			oldest = since
		}
	}
	return oldest, true
}

// pace sends one tick's share for every stream in the pacer. It stops after a slice, and
// the next call continues the tick.
func (sh *shard) pace(now time.Time) {
	if sh.paceNext == 0 {
		sh.paceStart = now
	}
	if !sh.socket.overflow.congested() {
		for sh.out.cost = 0; sh.paceNext < len(sh.pacing); sh.paceNext++ {
			if sh.out.cost >= sliceCost {
				return
			}
			sh.out.cost++
			if !sh.pacing[sh.paceNext].pace(sh.out, now) {
				sh.pacing[sh.paceNext] = nil
			}
		}
	}
	sh.pacing = slices.DeleteFunc(sh.pacing, func(s *Stream) bool { return s == nil })
	sh.paced.Store(int32(len(sh.pacing)))
	sh.paceAt, sh.paceNext = sh.paceStart.Add(paceTick), 0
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
	// jitter is not seeded. Viewers only need different values, and the same sequence in
	// every run keeps simulations reproducible.
	jitter rand.PCG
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
	jitter := time.Duration(w.jitter.Uint64() % uint64(reportInterval/2))
	ahead := int((reportInterval*3/4 + jitter) / reportTick)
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
