package egress

import (
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

// segment is a run of packets of one binding whose outgoing index is their
// incoming sequence number plus a constant. It ends where the next begins.
type segment struct {
	in, out uint64 // first incoming sequence number and its outgoing packet index
	from    *binding
}

// maxSegments limits the history kept for late packets and NACKs. A segment starts at a
// new binding, a jump or skipped padding, which can follow every frame.
const maxSegments = 128

// history maps incoming sequence numbers to outgoing packet indexes and back.
type history struct {
	segments []segment
}

// begin starts a segment that maps the binding's sequence number in to the index out.
func (h *history) begin(from *binding, in, out uint64) {
	if n := len(h.segments); n > 0 && h.segments[n-1].out == out {
		h.segments[n-1] = segment{in: in, out: out, from: from} // the last one was never used
		return
	}
	if len(h.segments) == maxSegments {
		copy(h.segments, h.segments[1:])
		h.segments = h.segments[:maxSegments-1]
	}
	h.segments = append(h.segments, segment{in: in, out: out, from: from})
}

// index returns the outgoing index of a packet of the binding. It returns false if the
// packet precedes the binding's first, was skipped, or is too old.
func (h *history) index(from *binding, in uint64) (uint64, bool) {
	end := ^uint64(0)
	for i := len(h.segments) - 1; i >= 0; i-- {
		s := &h.segments[i]
		if s.from != from {
			break
		}
		if in >= s.in {
			out := s.out + (in - s.in)
			return out, out < end
		}
		end = s.out
	}
	return 0, false
}

// source returns the binding and sequence number of the packet with index out.
func (h *history) source(out uint64) (from *binding, in uint64, ok bool) {
	for i := len(h.segments) - 1; i >= 0; i-- {
		if s := &h.segments[i]; out >= s.out {
			return s.from, s.in + (out - s.out), true
		}
	}
	return nil, 0, false
}

// forget drops the leading segments for which old is true, so that a past binding's
// source and its buffers can be freed.
func (h *history) forget(old func(*binding) bool) {
	n := 0
	for n < len(h.segments) && old(h.segments[n].from) {
		n++
	}
	if n > 0 {
		rest := copy(h.segments, h.segments[n:])
		clear(h.segments[rest:])
		h.segments = h.segments[:rest]
	}
}

// windowSize is the number of recent indexes that an indexWindow tracks.
const windowSize = 2048

// indexWindow records which recent indexes have been used, so that no index encrypts
// two different packets.
type indexWindow struct {
	high uint64 // highest index used; 0 if none
	bits [windowSize / 64]uint64
}

// take marks index as used. It returns false if the index was already used or is older
// than the window.
func (w *indexWindow) take(index uint64) bool {
	switch {
	case index > w.high:
		from := w.high + 1
		if index-w.high > windowSize {
			from = index - windowSize + 1
		}
		for i := from; i <= index; i++ {
			w.bits[i%windowSize/64] &^= 1 << (i % 64)
		}
		w.high = index
	case w.has(index):
		return false
	}
	w.bits[index%windowSize/64] |= 1 << (index % 64)
	return true
}

// has reports whether index, which must not exceed high, was used or is older than the
// window.
func (w *indexWindow) has(index uint64) bool {
	return w.high-index >= windowSize || w.bits[index%windowSize/64]&(1<<(index%64)) != 0
}

// checksumLog holds the checksums of recent packets, so that an index is reused only
// for an identical packet. Otherwise a source that restarts its sequence numbers could
// break the encryption.
type checksumLog struct {
	entries []uint32
	count   int           // packets recorded since from
	from    time.Duration // see Viewer.age
}

const (
	// A checksumLog doubles until it holds the packets of checksumSpan. Only those can be retransmitted.
	minChecksums, maxChecksums = 256, 2048
	checksumSpan               = 4 * time.Second
)

// record stores the checksum of the packet sent with index and that outgoing timestamp.
func (c *checksumLog) record(p *packet.Packet, timestamp uint32, index uint64, now time.Duration) {
	switch n := len(c.entries); {
	case c.count < n:
	case n == 0:
		c.entries, c.from = make([]uint32, minChecksums), now
	case n < maxChecksums && now-c.from < checksumSpan:
		c.entries = slices.Concat(c.entries, c.entries) // each entry is then also at its new position
	default:
		c.count, c.from = 0, now
	}
	c.count++
	c.entries[index%uint64(len(c.entries))] = entryFor(p, timestamp, index)
}

// match reports whether p is the packet sent with index. It returns false if the entry
// has been overwritten.
func (c *checksumLog) match(p *packet.Packet, timestamp uint32, index uint64) bool {
	return c.entries[index%uint64(len(c.entries))] == entryFor(p, timestamp, index)
}

// entryFor combines what identifies a packet. The odd factor keeps a change of the index from
// cancelling one of the timestamp.
func entryFor(p *packet.Packet, timestamp uint32, index uint64) uint32 {
	return p.Checksum() ^ timestamp ^ uint32(index)*0x9e3779b1
}
