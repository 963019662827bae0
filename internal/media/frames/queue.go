package frames

import (
	"cmp"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

const (
	maxFrame = 8 << 20      // largest weight of one frame
	maxHeld  = 2 * maxFrame // largest weight of the whole queue
	// overhead is the memory that a packet uses besides its payload, so that empty
	// packets also count.
	overhead = 256
)

// weight returns the number of bytes that a packet counts towards the limits.
func weight(p *packet.Packet) int { return len(p.Payload) + overhead }

// queue holds packets in sequence number order.
type queue struct {
	packets      []*packet.Packet
	weight       int
	newest       uint64    // highest sequence number so far; 0 before the first packet
	firstArrival time.Time // arrival time of the first packet
	holes        []hole    // in order; drop removes those that it passes
}

// hole is a range of sequence numbers that a later packet skipped.
type hole struct {
	last  uint64 // last missing sequence number
	since time.Time
}

// put inserts a packet, unless it is a duplicate or the queue is full.
func (q *queue) put(p *packet.Packet) {
	if q.weight+weight(p) > maxHeld {
		return
	}
	at := len(q.packets)
	if at > 0 && p.Seq <= q.packets[at-1].Seq {
		var found bool
		at, found = slices.BinarySearchFunc(q.packets, p.Seq, func(o *packet.Packet, seq uint64) int { return cmp.Compare(o.Seq, seq) })
		if found {
			return
		}
	}
	q.packets = slices.Insert(q.packets, at, p)
	q.weight += weight(p)
	switch {
	case p.Seq <= q.newest:
		return
	case q.newest == 0:
		q.firstArrival = p.Arrived
	case p.Seq > q.newest+1:
		q.holes = append(q.holes, hole{p.Seq - 1, p.Arrived})
	}
	q.newest = p.Seq
}

// drop removes the first n packets.
func (q *queue) drop(n int) {
	for _, p := range q.packets[:n] {
		q.weight -= weight(p)
	}
	last := q.packets[n-1].Seq
	clear(q.packets[:n])
	q.packets = q.packets[n:] // moving the rest would make emptying a full queue quadratic
	passed := 0
	for passed < len(q.holes) && q.holes[passed].last < last {
		passed++
	}
	q.holes = q.holes[passed:]
}

// missingSince returns when the packet that follows sequence number after was found to
// be missing.
func (q *queue) missingSince(after uint64) time.Time {
	for _, h := range q.holes {
		if h.last > after {
			return h.since
		}
	}
	return q.firstArrival // holes before the first packet received are not tracked
}
