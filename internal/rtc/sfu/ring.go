package sfu

import (
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

// ring holds recent packets for retransmission. One goroutine stores packets and any
// goroutine may look them up without a lock, so a retransmission never waits for a
// fan-out.
type ring struct {
	slots []atomic.Pointer[packet.Packet] // the length is a power of two
	floor atomic.Uint64                   // packets with lower sequence numbers have expired
	bytes int                             // of the stored packets; guarded by the track's lock
}

func (r *ring) size() uint64 { return uint64(len(r.slots)) }

func (r *ring) slot(seq uint64) *atomic.Pointer[packet.Packet] { return &r.slots[seq&(r.size()-1)] }

// packet returns the packet with sequence number seq, or nil if it is not in the ring.
func (r *ring) packet(seq uint64) *packet.Packet {
	if p := r.slot(seq).Load(); p != nil && p.Seq == seq {
		return p
	}
	return nil
}

// expired reports whether expire has removed seq or a later packet.
func (r *ring) expired(seq uint64) bool { return seq < r.floor.Load() }

// canStore reports whether seq is neither a duplicate nor too old to store.
func (r *ring) canStore(seq uint64) bool {
	p := r.slot(seq).Load()
	return !r.expired(seq) && (p == nil || p.Seq < seq)
}

func (r *ring) store(p *packet.Packet) { r.replace(p.Seq, p) }

// replace puts p, which may be nil, in the slot of seq.
func (r *ring) replace(seq uint64, p *packet.Packet) {
	r.bytes += packetSize(p) - packetSize(r.slot(seq).Swap(p))
}

// skip empties the slots of the sequence numbers between newest and next. The packets in them are
// too old to be requested, and each would keep a whole slab alive.
func (r *ring) skip(newest, next uint64) {
	for seq := max(newest+1, next-min(next, r.size())); seq < next; seq++ {
		if r.slot(seq).Load() != nil {
			r.replace(seq, nil)
		}
	}
}

// expire removes the packets below keep that arrived before cutoff, in sequence order.
// newest is the highest sequence number stored. The last such frame stays, because a viewer
// notices the loss of its end only when the next frame arrives, however late that is.
func (r *ring) expire(newest, keep uint64, cutoff time.Time) {
	floor := r.floor.Load()
	start := max(floor, newest+1-min(newest, r.size()))
	end := start
	var frame *packet.Packet
	for seq := start; seq <= min(keep, newest); seq++ {
		p := r.slot(seq).Load()
		if p == nil {
			continue
		}
		if !p.Arrived.Before(cutoff) {
			break
		}
		if frame == nil || p.Timestamp != frame.Timestamp {
			frame, end = p, seq
		}
	}
	for seq := start; seq < end; seq++ {
		if p := r.slot(seq).Load(); p != nil {
			floor = max(floor, p.Seq+1)
			r.floor.Store(floor)
			r.replace(seq, nil)
		}
	}
}
