package egress

import (
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

// maxQueue limits the packets that wait for the shard. It is a few seconds of video,
// which accumulates only if the process stalls.
const maxQueue = 2048

// queue holds the packets written to a stream and not yet sent.
type queue struct {
	mu      sync.Mutex // guards the fields below; held only briefly
	packets []*packet.Packet
	flow    *flow // of the bound source; nil if there is none
	state   queueState
}

// queueState is the scheduling state of a queue.
type queueState uint8

const (
	queueEmpty   queueState = iota
	queueHeld               // holds an incomplete frame
	queueDue                // has packets to send now, and waits in a flow
	queuePartial            // holds the rest of a burst
)

// setQueueState changes the state of the queue. queue.mu must be held.
func (s *Stream) setQueueState(to queueState) {
	switch from := s.queue.state; {
	case from == to:
	case to == queueHeld:
		s.viewer.shard.scheduler.holding.Add(1)
	case from == queueHeld:
		s.viewer.shard.scheduler.holding.Add(-1)
	}
	s.queue.state = to
}

// setFlow sets the flow in which the stream waits from now on.
func (s *Stream) setFlow(f *flow) {
	s.queue.mu.Lock()
	defer s.queue.mu.Unlock()
	s.queue.flow = f
}

// Write queues a packet of the bound source. The track calls it in
// arrival order. The shard sends the packet when its frame is complete, or after about
// a millisecond.
//
// After a video source is bound without a backlog, packets before its first keyframe
// are dropped. A packet with an empty payload is skipped without leaving a sequence
// number gap.
func (s *Stream) Write(p *packet.Packet) {
	due := p.Marker || s.kind == "audio"
	q := &s.queue
	q.mu.Lock()
	if len(q.packets) >= maxQueue {
		q.mu.Unlock()
		s.viewer.plane.count.dropped.Add(1)
		return
	}
	q.packets = append(q.packets, p)
	was, f := q.state, q.flow
	switch {
	case due && (was == queueEmpty || was == queueHeld):
		s.setQueueState(queueDue)
	case was == queueEmpty:
		s.setQueueState(queueHeld)
	default:
		q.mu.Unlock()
		return
	}
	q.mu.Unlock()
	if sh := s.viewer.shard; due && sh.scheduler.add(f, s, time.Time{}) || !due && sh.scheduler.hold(s) {
		wake(sh.wake)
	}
}

// release schedules the stream if its queue is still in the given state, in which it has
// waited since the given time. Only the shard calls it.
func (s *Stream) release(from queueState, since time.Time) {
	q := &s.queue
	q.mu.Lock()
	waits, f := q.state == from, q.flow
	if waits {
		s.setQueueState(queueDue)
	}
	q.mu.Unlock()
	if waits {
		s.viewer.shard.scheduler.add(f, s, since)
	}
}

// takeQueue removes the queued packets and returns them in into. Unless whole is set,
// it takes only the first part of a long video queue and reports more.
func (s *Stream) takeQueue(into []*packet.Packet, whole bool) (packets []*packet.Packet, more bool) {
	q := &s.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	n := len(q.packets)
	if n > burstLimit && !whole && s.kind == "video" {
		n = max(burstLimit/2, (n+spreadTicks-1)/spreadTicks)
		packets = append(into[:0], q.packets[:n]...)
		rest := copy(q.packets, q.packets[n:])
		clear(q.packets[rest:])
		q.packets = q.packets[:rest]
		s.setQueueState(queuePartial)
		return packets, true
	}
	packets = append(into[:0], q.packets...)
	clear(q.packets)
	q.packets = q.packets[:0]
	s.setQueueState(queueEmpty)
	return packets, false
}

// serve sends the queued packets. more reports that some remain because they exceed one
// burst. Only the shard calls it.
func (s *Stream) serve(out *batch, now time.Time) (more bool) {
	s.queue.mu.Lock()
	served := s.queue.state != queueDue // by a change of source
	s.queue.mu.Unlock()
	if served {
		return false
	}
	v := s.viewer
	v.mu.Lock()
	if b := s.current; b != nil && !b.open && !b.times.clock.ok && s.catchup == nil && v.live() {
		// The first packet needs a sender report, but the source had no clock at Bind.
		// Read it again, without the lock (see the package comment).
		v.mu.Unlock()
		var c sourceTimes
		c.read(b.source, now)
		v.mu.Lock()
		if !b.open {
			b.times = c
		}
	}
	out.scratch, more = s.takeQueue(out.scratch, false)
	keyframeSource := s.deliver(out, out.scratch, now)
	v.mu.Unlock()
	clear(out.scratch)
	if keyframeSource != nil {
		keyframeSource.RequestKeyframe()
	}
	return more
}

// flushQueue sends all queued packets before the source changes. Viewer.mu must be
// held.
func (s *Stream) flushQueue(out *batch, now time.Time) {
	out.scratch, _ = s.takeQueue(out.scratch, true)
	s.deliver(out, out.scratch, now) // ignore the keyframe request: the source is about to change
	clear(out.scratch)
}

// deliver sends packets of the current binding, or queues them behind a running
// catch-up. It returns the source from which to request a keyframe, if any. Viewer.mu
// must be held.
func (s *Stream) deliver(out *batch, packets []*packet.Packet, now time.Time) (keyframeSource packet.Source) {
	b := s.current
	if b == nil || len(packets) == 0 {
		return nil
	}
	s.fillCredit(now)
	for _, p := range packets {
		if b.keyframes != nil && !s.passesKeyframeFilter(p, now) {
			continue
		}
		if p.Key {
			s.dropStaleRepairs(p)
			s.endBlindStart()
			s.fillCredit(now)
		}
		switch {
		case s.catchup != nil:
			if !s.catchup.push(p) {
				s.abandon()
				keyframeSource = b.source
			}
		case !s.viewer.live():
		case p.Key && s.adaptedLink().pacingRate() > 0:
			s.adaptedLink().paceKeyframe(p, now)
		case s.kind == "video" && (s.viewer.spare.isFull(0) || len(s.repairs) > 0):
			s.holdBack(p)
		default:
			s.forward(out, p, now)
		}
	}
	return keyframeSource
}
