package relay

import (
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	// Once the oldest queued packet has waited for lateAfter, the video skips ahead
	// when the next keyframe arrives. After dropAfter the queue is dropped without
	// waiting for one.
	lateAfter = time.Second
	dropAfter = 3 * time.Second
	// maxQueuedBytes limits the queue of one video track.
	maxQueuedBytes = 16 << 20
	// maxQueuedAudio limits the queued packets of an audio track. A node that falls so
	// far behind is considered dead.
	maxQueuedAudio = 4096
)

// output queues the packets of one track for a link. The track calls it with its lock
// held, so its methods must not block.
type output struct {
	link  *link
	id    uint16
	track *sfu.Track
	video bool
	stop  func() // set and used by the announcer

	// Guarded by link.mu.
	backlog    []*packet.Packet // sent first; owned by the track, read-only
	backlogCut bool             // the value of cut for the first packet of the backlog
	began      time.Time        // when the backlog was set
	queue      fifo
	size       int  // payload bytes in queue
	waitKey    bool // drop packets until a keyframe
	initial    bool // waitKey was set by begin, not by a slow link
	cut        bool // the next packet follows a gap
	ended      bool // no more packets will be written
	needsClock bool // no packet has been sent since the track was last started
}

type queuedPacket struct {
	p   *packet.Packet
	at  time.Time
	cut bool
}

var _ sfu.Output = (*output)(nil)

// Bind implements sfu.Output. The stream restarts at a keyframe.
func (o *output) Bind(_ packet.Source, _ packet.Format, backlog []*packet.Packet) {
	o.begin(backlog, true)
}

// Join implements sfu.Output. The stream resumes at the other node's position.
func (o *output) Join(_ packet.Source, _ packet.Format, packets []*packet.Packet) {
	o.begin(packets, false)
}

func (o *output) begin(backlog []*packet.Packet, restart bool) {
	l := o.link
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(backlog) > 0 {
		o.backlog, o.backlogCut, o.began = backlog, restart, time.Now()
	}
	o.cut = restart && len(backlog) == 0
	o.waitKey = restart && o.video && len(backlog) == 0
	o.initial = o.waitKey
	l.notify()
}

// Write implements sfu.Output.
func (o *output) Write(p *packet.Packet) {
	now := time.Now()
	l := o.link
	l.mu.Lock()
	needKeyframe := o.enqueue(p, now)
	l.mu.Unlock()
	l.notify()
	if needKeyframe {
		o.track.RequestKeyframe()
	}
}

// enqueue queues or drops a packet, and reports whether a keyframe should be requested.
func (o *output) enqueue(p *packet.Packet, now time.Time) (needKeyframe bool) {
	if o.ended {
		return false
	}
	if !o.video {
		if o.queue.len() >= maxQueuedAudio {
			o.link.fail(errSlow)
			return false
		}
		o.queue.push(queuedPacket{p, now, o.cut})
		o.grow(len(p.Payload))
		o.cut = false
		return false
	}
	if o.initial && (p.Key || o.track.KeyframeOverdue(now)) {
		// Video without keyframes is sent too, so that the other node reports the right cause.
		o.initial, o.waitKey = false, false
	}
	if o.waitKey && !p.Key {
		o.link.drop(1)
		return false
	}
	if o.hasPending() {
		late := now.Sub(o.oldest())
		if p.Key && late > lateAfter || late > dropAfter || o.size > maxQueuedBytes || o.link.account.MustDrop(o.link.queued, late) {
			o.link.drop(len(o.backlog) + o.queue.len())
			o.queue.clear()
			o.grow(-o.size)
			o.backlog, o.cut, o.waitKey = nil, true, !p.Key
		}
		if o.waitKey {
			o.link.drop(1)
			return true
		}
	}
	o.waitKey = false
	o.queue.push(queuedPacket{p, now, o.cut})
	o.grow(len(p.Payload))
	o.cut = false
	return false
}

// grow changes the size of the queue. The caller must hold link.mu.
func (o *output) grow(change int) {
	o.size += change
	o.link.queued += change
	o.link.account.SetRounded(o.link.queued)
}

// next dequeues the next packet to send. The caller must hold link.mu.
func (o *output) next() (w queuedPacket, ok bool) {
	if len(o.backlog) > 0 {
		w = queuedPacket{p: o.backlog[0], cut: o.backlogCut}
		o.backlog, o.backlogCut = o.backlog[1:], false
		return w, true
	}
	if o.queue.len() == 0 {
		return w, false
	}
	w = o.queue.pop()
	o.grow(-len(w.p.Payload))
	return w, true
}

func (o *output) hasPending() bool { return len(o.backlog) > 0 || o.queue.len() > 0 }

// appendClock appends the track's clock as a frame, if it has one. The caller must not hold link.mu.
func (o *output) appendClock(b []byte, now time.Time) []byte {
	if ntp, timestamp, ok := o.track.Report(now); ok {
		return appendClock(b, o.id, ntp, timestamp)
	}
	return b
}

// oldest returns when the next packet was queued. The output must have one.
func (o *output) oldest() time.Time {
	if len(o.backlog) > 0 {
		return o.began
	}
	return o.queue.first().at
}

// Hold implements sfu.Output. It does nothing, because the other node is told of the
// mute.
func (o *output) Hold() {}

// Unbind implements sfu.Output. Queued packets are still sent.
func (o *output) Unbind(packet.Source) {
	o.link.mu.Lock()
	defer o.link.mu.Unlock()
	o.ended = true
	o.link.notify()
}

// fifo is a growable ring buffer that does not allocate in steady state.
type fifo struct {
	ring    []queuedPacket // its length is a power of two
	head, n int
}

func (q *fifo) len() int { return q.n }

func (q *fifo) first() *queuedPacket { return &q.ring[q.head] }

func (q *fifo) push(w queuedPacket) {
	if q.n == len(q.ring) {
		ring := make([]queuedPacket, max(64, 2*len(q.ring)))
		n := copy(ring, q.ring[q.head:])
		copy(ring[n:], q.ring[:q.head])
		q.ring, q.head = ring, 0
	}
	q.ring[(q.head+q.n)&(len(q.ring)-1)] = w
	q.n++
}

func (q *fifo) pop() queuedPacket {
	w := q.ring[q.head]
	q.ring[q.head] = queuedPacket{}
	q.head = (q.head + 1) & (len(q.ring) - 1)
	q.n--
	return w
}

func (q *fifo) clear() {
	clear(q.ring)
	q.head, q.n = 0, 0
}
