package rtsp

import (
	"cmp"
	"slices"
	"time"

	"github.com/pion/rtp"
)

const (
	// How long packets wait for an earlier one over UDP, and how many may wait.
	maxHold, maxHeld = 100 * time.Millisecond, 64
	// maxLate is how many numbers a packet may be behind. Beyond that, the sender has restarted them.
	maxLate = 256
	// maxGaps is how many packets in a row may follow a loss. Beyond that, the numbers mean nothing.
	maxGaps = 8
)

// sequencer orders the packets of a track, and tells losses from flaws in their numbers. Over
// TCP, a packet is lost only if the server has dropped it.
type sequencer struct {
	lossy bool // the transport loses, repeats and reorders packets

	started  bool
	last     rtp.Header // of the last packet that was passed on
	skipped  int16      // the numbers after it that packets of other types or tracks have had
	interval int32      // the last step of the timestamps that had no gap
	gaps     int        // packets in a row that followed a gap
	reuses   bool       // a packet has had a number that was taken for skipped
	number   uint16     // the last one that was given out

	received, lost uint64 // totals

	held []heldPacket // after a gap, in order
}

type heldPacket struct {
	*rtp.Packet
	arrived time.Time
}

// missing returns how many numbers are unexplained before a packet. It is negative if a number is used again.
func (s *sequencer) missing(p *rtp.Packet) int16 {
	return int16(p.SequenceNumber-s.last.SequenceNumber) - 1 - s.skipped
}

// skip notes a packet that is not part of the track's media, but may have used up a number.
func (s *sequencer) skip(p *rtp.Packet) {
	if s.missing(p) == 0 && s.skipped < maxLate {
		s.skipped++
	}
}

// push passes the packets that are ready to use, with new numbers.
func (s *sequencer) push(p *rtp.Packet, now time.Time, use func(*rtp.Packet)) {
	switch step := int16(p.SequenceNumber - s.last.SequenceNumber); {
	case !s.lossy, !s.started, p.SSRC != s.last.SSRC, step < -maxLate:
		s.held = nil
		s.pass(p, use)
		return
	case step <= 0:
		return
	}
	i, repeated := slices.BinarySearchFunc(s.held, p, func(a heldPacket, b *rtp.Packet) int { return int(int16(a.SequenceNumber - b.SequenceNumber)) })
	if !repeated {
		s.held = slices.Insert(s.held, i, heldPacket{p, now})
	}
	for len(s.held) > 0 && (s.isNext(s.held[0].Packet) || len(s.held) > maxHeld || now.Sub(s.held[0].arrived) >= maxHold) {
		s.pass(s.held[0].Packet, use)
		s.held = slices.Delete(s.held, 0, 1)
	}
}

// isNext reports whether no earlier packet is to be expected.
func (s *sequencer) isNext(p *rtp.Packet) bool {
	if s.reuses && s.skipped > 0 {
		return s.missing(p) < 0
	}
	return s.missing(p) <= 0
}

func (s *sequencer) pass(p *rtp.Packet, use func(*rtp.Packet)) {
	lost := s.started && s.followsLoss(p)
	s.received++
	if lost {
		s.lost += uint64(min(s.missing(p), maxLate))
	}
	s.reuses = s.reuses || s.skipped > 0 && s.missing(p) < 0
	s.started, s.last, s.skipped = true, p.Header, 0
	s.number++
	if lost {
		s.number++
	}
	p.SequenceNumber = s.number
	use(p)
}

// followsLoss reports whether packets are missing before the next one.
func (s *sequencer) followsLoss(p *rtp.Packet) bool {
	step := int32(p.Timestamp - s.last.Timestamp)
	if s.missing(p) <= 0 {
		s.gaps, s.interval = 0, cmp.Or(step, s.interval)
		return false
	}
	s.gaps++
	isNextFrame := s.last.Marker && step > s.interval/2 && step < s.interval+s.interval/2
	return !isNextFrame && (s.lossy || s.gaps <= maxGaps)
}

// size returns the bytes of the packets that wait.
func (s *sequencer) size() (size int) {
	for _, p := range s.held {
		size += p.MarshalSize() + packetOverhead
	}
	return size
}
