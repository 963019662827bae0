package sfu

import (
	"sync/atomic"

	"github.com/sluicemedia/sluice/egress"
)

// ring holds recent packets for retransmission. One goroutine stores packets and any
// goroutine may look them up without a lock, so a retransmission never waits for a
// fan-out.
type ring []atomic.Pointer[egress.Packet]

// newRing returns a ring of n packets. n must be a power of two.
func newRing(n int) ring { return make(ring, n) }

func (r ring) slot(seq uint64) *atomic.Pointer[egress.Packet] { return &r[seq&uint64(len(r)-1)] }

// packet returns the packet with sequence number seq, or nil if it is not in the ring.
func (r ring) packet(seq uint64) *egress.Packet {
	if p := r.slot(seq).Load(); p != nil && p.Seq == seq {
		return p
	}
	return nil
}

// canStore reports whether seq is neither a duplicate nor too old to store.
func (r ring) canStore(seq uint64) bool {
	p := r.slot(seq).Load()
	return p == nil || p.Seq < seq
}

func (r ring) store(p *egress.Packet) { r.slot(p.Seq).Store(p) }
