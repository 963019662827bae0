package egress

import (
	"errors"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"

	"github.com/sluicemedia/sluice/internal/base/protect"
)

// ErrClosed is returned by operations on a closed Plane or Viewer.
var ErrClosed = errors.New("egress: closed")

// bufferSize is the maximum size of an encrypted packet, including header and tag.
const bufferSize = 2048

// maxPayload is the longest payload that is forwarded, with room for the
// original sequence number of a retransmission (RFC 4588) and a longer picture ID.
const maxPayload = bufferSize - maxHeader - protect.MaxOverhead - 3

// Plane is the sending side of the media sockets, shared by all viewers. Viewers are
// distributed over shards, one per socket. Each shard has a goroutine that sleeps while
// idle.
type Plane struct {
	log     *slog.Logger
	shards  []*shard
	count   counters
	batches sync.Pool // of *batch, for sending outside the shards
	// borrowMu is read-locked while a batch is borrowed. It is acquired before
	// Viewer.mu.
	borrowMu sync.RWMutex

	working atomic.Int32 // shards that are not idle
	done    atomic.Bool  // the shards must return
	wg      sync.WaitGroup

	redundancy redundancyPool

	mu      sync.Mutex // guards the fields below; acquired after Viewer.mu
	closed  bool
	viewers map[*Viewer]struct{} // started and not stopped
}

// PlaneStats holds a plane's counters, summed over all viewers.
type PlaneStats struct {
	Packets, Bytes uint64 // first transmissions of RTP, payload bytes
	Retransmitted  uint64 // packets retransmitted
	Dropped        uint64 // packets dropped because the socket, the link or a connection stayed full
	Oversize       uint64 // packets not sent because their payload was too long
	WriteErrors    uint64 // datagrams that could not be written for any other reason
	Probes         uint64 // bandwidth probes
	Viewers        int    // started and not stopped
	CatchingUp     int    // streams currently being paced
	Redundant      uint64 // bytes, as in ViewerStats
}

// NewPlane starts a plane with one shard per socket. It needs at least one socket, and
// all sockets must send from the same address.
func NewPlane(log *slog.Logger, sockets ...PacketWriter) *Plane {
	p := newPlane(log, sockets...)
	for _, sh := range p.shards {
		p.wg.Go(sh.run)
	}
	return p
}

// newPlane returns a plane without starting its goroutines.
func newPlane(log *slog.Logger, sockets ...PacketWriter) *Plane {
	p := &Plane{
		log:     log,
		viewers: make(map[*Viewer]struct{}),
	}
	p.redundancy.limit.Store(math.MaxInt64)
	for _, s := range sockets {
		sh := newShard(p, s)
		sh.socket.overflow.alone = len(sockets) == 1
		p.shards = append(p.shards, sh)
	}
	return p
}

// assignShard assigns a new viewer to the shard with the fewest.
func (p *Plane) assignShard() *shard {
	best := p.shards[0]
	for _, sh := range p.shards[1:] {
		if sh.viewers.Load() < best.viewers.Load() {
			best = sh
		}
	}
	best.viewers.Add(1)
	return best
}

// borrowBatch returns a batch for sending to v outside its shard. A goroutine must not
// borrow two at once.
func (p *Plane) borrowBatch(v *Viewer) *batch {
	p.borrowMu.RLock()
	b, ok := p.batches.Get().(*batch)
	if !ok {
		return newBatch(v.shard.socket, &p.count, pooledArena, pooledMessages)
	}
	b.socket = v.shard.socket
	return b
}

// returnBatch flushes a borrowed batch and returns it to the pool.
func (p *Plane) returnBatch(b *batch) {
	b.flush()
	p.batches.Put(b)
	p.borrowMu.RUnlock()
}

// Close stops all viewers and waits for the plane's goroutines. Nothing is sent after
// it returns.
func (p *Plane) Close() error {
	p.mu.Lock()
	first := !p.closed
	p.closed = true
	viewers := make([]*Viewer, 0, len(p.viewers))
	for v := range p.viewers {
		viewers = append(viewers, v)
	}
	p.mu.Unlock()
	for _, v := range viewers {
		v.Stop()
	}
	p.borrowMu.Lock() // wait for borrowed batches to be flushed
	p.done.Store(true)
	p.borrowMu.Unlock()
	for _, sh := range p.shards {
		wake(sh.wake)
	}
	p.wg.Wait()
	if first {
		st := p.Stats()
		p.log.Debug("egress closed", "packets", st.Packets, "retransmitted", st.Retransmitted,
			"dropped", st.Dropped, "write_errors", st.WriteErrors)
	}
	return nil
}

// Stats returns a copy of the plane's counters.
func (p *Plane) Stats() PlaneStats {
	catching := 0
	for _, sh := range p.shards {
		catching += int(sh.paced.Load())
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return PlaneStats{
		Probes:        p.count.probes.Load(),
		Packets:       p.count.packets.Load(),
		Bytes:         p.count.bytes.Load(),
		Retransmitted: p.count.retransmitted.Load(),
		Dropped:       p.count.dropped.Load(),
		Oversize:      p.count.oversize.Load(),
		WriteErrors:   p.count.failed.Load(),
		Viewers:       len(p.viewers),
		CatchingUp:    catching,
		Redundant:     p.count.redundant.Load(),
	}
}

// add registers a started viewer.
func (p *Plane) add(v *Viewer) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return ErrClosed
	}
	p.viewers[v] = struct{}{}
	v.shard.startReports(v)
	return nil
}

// remove unregisters a viewer.
func (p *Plane) remove(v *Viewer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.viewers, v)
}

// wake signals on a channel of capacity one; a pending signal is enough.
func wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
