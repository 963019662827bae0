package gatewaytest

import (
	"container/heap"
	"math/rand/v2"
	"sync"
	"time"
)

// Impairment describes the faults of one direction of an emulated link. The zero value
// passes all packets at once.
type Impairment struct {
	Delay  time.Duration
	Jitter time.Duration // uniform within plus or minus this; reorders packets
	Stall  time.Duration // packets leave in bursts, in order, at random intervals of up to this

	Loss      float64 // probability that a packet is lost, 0 to 1
	Duplicate float64 // probability that a packet is duplicated, 0 to 1

	// Gilbert-Elliott bursts: the per-packet probabilities of entering and leaving the
	// state in which all packets are lost. A BurstEnter of 0 disables bursts.
	BurstEnter, BurstLeave float64

	Rate     int           // bit/s; 0: no limit
	Overhead int           // bytes added to each packet's size for the rate limit
	Queue    time.Duration // maximum queueing delay before packets are dropped; 0: 200 ms

	Down bool // drop all packets
}

// Counts holds the packet counters of one direction of a link.
type Counts struct {
	In         uint64 // packets that entered
	Lost       uint64 // lost through Loss, a burst or Down
	Overflowed uint64 // dropped because the rate limiter's queue was full
	Out        uint64 // delivered, duplicates included
}

// Fate is what happened to a packet that entered a link.
type Fate uint8

// The fates.
const (
	Passed Fate = iota
	Lost
	Overflowed
)

const defaultQueue = 200 * time.Millisecond

// Direction is one direction of an emulated link. Its settings may change while
// it runs. It starts one goroutine, which Close ends.
type Direction struct {
	observe func(packet []byte, f Fate) // set before the first packet

	mu      sync.Mutex // guards the fields below
	imp     Impairment
	rng     *rand.Rand
	inBurst bool
	idleAt  time.Time // when the rate limiter will have sent its queue
	burstAt time.Time // when the current stall ends
	heldTo  time.Time // see Hold
	queue   packetQueue
	seq     uint64
	counts  Counts

	kick   chan struct{} // capacity 1: the queue has a new head
	done   chan struct{}
	closed sync.WaitGroup
}

// NewDirection starts a direction. The same seed loses the same packets. observe, if
// not nil, is called with each entering packet and its fate, and must not retain the
// packet.
func NewDirection(seed uint64, observe func(packet []byte, f Fate)) *Direction {
	d := &Direction{
		observe: observe,
		rng:     rand.New(rand.NewPCG(seed, 0x5107ce)),
		kick:    make(chan struct{}, 1),
		done:    make(chan struct{}),
	}
	d.closed.Go(d.deliver)
	return d
}

// Set changes the impairment for packets that enter from now on.
func (d *Direction) Set(i Impairment) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.imp = i
}

// Hold keeps the packets that enter from now on for a time, and then releases them in order.
func (d *Direction) Hold(length time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.heldTo = time.Now().Add(length)
}

// Counts returns the direction's counters.
func (d *Direction) Counts() Counts {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.counts
}

// Close stops the direction and drops the packets in transit.
func (d *Direction) Close() {
	close(d.done)
	d.closed.Wait()
}

// Queued returns the current queueing delay of the rate limiter.
func (d *Direction) Queued() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	return max(0, time.Until(d.idleAt))
}

// Send submits a packet and takes ownership of it. deliver is called on another
// goroutine for each copy that leaves the link: never, once or twice.
func (d *Direction) Send(packet []byte, deliver func([]byte)) {
	d.mu.Lock()
	fate, at := d.schedule(len(packet), time.Now())
	if fate == Passed {
		copies := 1
		if d.imp.Duplicate > 0 && d.rng.Float64() < d.imp.Duplicate {
			copies = 2
		}
		for range copies {
			d.seq++
			heap.Push(&d.queue, queuedPacket{at: at, seq: d.seq, packet: packet, deliver: deliver})
		}
	}
	d.mu.Unlock()
	if d.observe != nil {
		d.observe(packet, fate)
	}
	select {
	case d.kick <- struct{}{}:
	default: // already signaled
	}
}

// schedule returns the fate and the delivery time of a packet of n bytes. The caller
// must hold d.mu.
func (d *Direction) schedule(n int, now time.Time) (Fate, time.Time) {
	i := d.imp
	d.counts.In++
	switch {
	case i.BurstEnter <= 0:
		d.inBurst = false
	case d.inBurst:
		d.inBurst = d.rng.Float64() >= i.BurstLeave
	default:
		d.inBurst = d.rng.Float64() < i.BurstEnter
	}
	if i.Down || d.inBurst || i.Loss > 0 && d.rng.Float64() < i.Loss {
		d.counts.Lost++
		return Lost, now
	}
	if now.Before(d.heldTo) {
		now = d.heldTo
	}
	at := now
	if i.Rate > 0 {
		longest := i.Queue
		if longest == 0 {
			longest = defaultQueue
		}
		if d.idleAt.Before(now) {
			d.idleAt = now
		}
		if d.idleAt.Sub(now) > longest {
			d.counts.Overflowed++
			return Overflowed, now
		}
		d.idleAt = d.idleAt.Add(time.Duration(float64((n+i.Overhead)*8) / float64(i.Rate) * float64(time.Second)))
		at = d.idleAt
	}
	if i.Stall > 0 {
		if d.burstAt.Before(at) {
			d.burstAt = at.Add(time.Duration(d.rng.Int64N(int64(i.Stall))))
		}
		at = d.burstAt
	}
	at = at.Add(i.Delay)
	if i.Jitter > 0 {
		at = at.Add(time.Duration((d.rng.Float64()*2 - 1) * float64(i.Jitter)))
	}
	return Passed, at
}

// deliver delivers packets when they are due, until Close.
func (d *Direction) deliver() {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		next, wait := d.due()
		if next != nil {
			next.deliver(next.packet)
			continue
		}
		timer.Reset(wait)
		select {
		case <-timer.C:
		case <-d.kick:
		case <-d.done:
			return
		}
	}
}

// due removes and returns the next packet that is due, or returns how long to wait for
// one.
func (d *Direction) due() (*queuedPacket, time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.queue) == 0 {
		return nil, time.Hour
	}
	if wait := time.Until(d.queue[0].at); wait > 0 {
		return nil, wait
	}
	p := heap.Pop(&d.queue).(queuedPacket)
	d.counts.Out++
	return &p, 0
}

// queuedPacket is a packet in transit.
type queuedPacket struct {
	at      time.Time
	seq     uint64 // keeps the order of packets that arrive together
	packet  []byte
	deliver func([]byte)
}

// packetQueue is a heap ordered by delivery time.
type packetQueue []queuedPacket

func (q packetQueue) Len() int { return len(q) }
func (q packetQueue) Less(i, j int) bool {
	if !q[i].at.Equal(q[j].at) {
		return q[i].at.Before(q[j].at)
	}
	return q[i].seq < q[j].seq
}
func (q packetQueue) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q *packetQueue) Push(x any)   { *q = append(*q, x.(queuedPacket)) }
func (q *packetQueue) Pop() any {
	old := *q
	last := old[len(old)-1]
	old[len(old)-1] = queuedPacket{} // release the packet
	*q = old[:len(old)-1]
	return last
}
