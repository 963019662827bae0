package frameio

import (
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/media/packet"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	// Limits of a queue in bytes. The one for video exceeds a track's keyframe cache.
	maxVideoQueue = 24 << 20
	maxAudioQueue = 512 << 10
	// packetOverhead is the memory that a packet uses besides its payload.
	packetOverhead = 256
	// storageLag is how long packets may wait for a reader that stores them, whatever its allowance.
	// Such a reader polls a few times a second, and what it loses is lost for good.
	storageLag = 2 * time.Second
)

// packetQueue is the sfu.Output of a Reader. The track calls it with its lock held, so
// it does no other work.
type packetQueue struct {
	limit     int
	video     bool
	ready     chan struct{} // signalled when a frame may be complete; capacity 1
	account   *memory.Account
	normalLag time.Duration // does not count as being behind

	mu      sync.Mutex       // guards the fields below
	packets []*packet.Packet // nil marks a discontinuity
	head    int              // index of the oldest element
	size    int
	last    *packet.Packet // the newest element, even if it was taken
	dropped time.Duration  // see Reader.TakeDropped
}

var _ sfu.Output = (*packetQueue)(nil)

// Bind implements sfu.Output.
func (q *packetQueue) Bind(_ packet.Source, _ packet.Format, backlog []*packet.Packet) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.push(nil)
	for _, p := range backlog {
		q.push(p)
	}
}

// Join implements sfu.Output.
func (q *packetQueue) Join(src packet.Source, f packet.Format, packets []*packet.Packet) {
	q.Bind(src, f, packets)
}

// Write implements sfu.Output.
func (q *packetQueue) Write(p *packet.Packet) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.push(p)
}

// Hold implements sfu.Output.
func (q *packetQueue) Hold() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.push(nil)
}

// Unbind implements sfu.Output. It is only called at the Reader's request.
func (*packetQueue) Unbind(packet.Source) {}

func weight(p *packet.Packet) int {
	if p == nil {
		return packetOverhead
	}
	return len(p.Payload) + packetOverhead
}

// push adds a packet or a discontinuity. A full queue drops what it holds, because a
// reader that is so far behind needs the newest packets. q.mu must be held.
func (q *packetQueue) push(p *packet.Packet) {
	if q.size+weight(p) > q.limit || q.mustDrop() {
		q.drop()
	}
	if q.head > len(q.packets)/2 { // reuse the space of the packets that were taken
		n := copy(q.packets, q.packets[q.head:])
		clear(q.packets[n:])
		q.packets, q.head = q.packets[:n], 0
	}
	q.packets = append(q.packets, p)
	q.size += weight(p)
	q.account.SetRounded(q.size)
	last := q.last
	q.last = p
	if q.video && isInsideFrame(p, last) {
		return
	}
	select {
	case q.ready <- struct{}{}:
	default:
	}
}

// mustDrop reports whether the reader is further behind than the allowance lets it be. q.mu must be held.
func (q *packetQueue) mustDrop() bool {
	return int64(q.size) > q.account.Allowance() && q.account.MustDrop(q.size, q.lag()-q.normalLag)
}

// lag returns the time between the arrivals of the oldest packet and the newest. q.mu must be held.
func (q *packetQueue) lag() time.Duration {
	if q.last == nil {
		return 0
	}
	for _, oldest := range q.packets[q.head:] {
		if oldest != nil {
			return q.last.Arrived.Sub(oldest.Arrived)
		}
	}
	return 0
}

// drop is reset for a reader that is too far behind. q.mu must be held.
func (q *packetQueue) drop() {
	q.dropped += q.lag()
	q.reset()
}

// shrink obeys a lower allowance without waiting for the next packet.
func (q *packetQueue) shrink() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.mustDrop() {
		q.drop()
	}
}

// isInsideFrame reports whether p follows last and ends no frame, while the reader is still
// polling because of last. Such a packet need not wake the reader.
func isInsideFrame(p, last *packet.Packet) bool {
	return p != nil && last != nil && !p.Marker && (p.Timestamp == last.Timestamp || last.Marker) && p.Seq == last.Seq+1 &&
		p.Arrived.Sub(last.Arrived) < videoHold/pollsPerHold
}

// reset replaces the contents with a discontinuity. q.mu must be held.
func (q *packetQueue) reset() {
	clear(q.packets)
	q.packets, q.head, q.size, q.last = append(q.packets[:0], nil), 0, weight(nil), nil
	q.account.SetRounded(q.size)
}

// pop removes the oldest element. ok is false if the queue is empty.
func (q *packetQueue) pop() (p *packet.Packet, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.head == len(q.packets) {
		return nil, false
	}
	p, q.packets[q.head] = q.packets[q.head], nil
	q.head++
	q.size -= weight(p)
	q.account.SetRounded(q.size)
	return p, true
}
