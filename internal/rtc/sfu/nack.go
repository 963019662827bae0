package sfu

import (
	"sort"
	"time"
)

// Limits for loss tracking and NACKs. pion's NACK generator repeats a request every 100
// ms and does not notice a packet that arrives on the RTX SSRC. lossTracker sees every
// arrival, measures the RTT and eventually gives up.
const (
	reorderTime      = 10 * time.Millisecond // delay before the first NACK
	reorderPackets   = 3                     // later packets that trigger the first NACK early
	minRetryInterval = 40 * time.Millisecond
	defaultRTT       = 100 * time.Millisecond // used until the first measurement
	maxNACKAttempts  = 5
	maxNACKAge       = time.Second
	maxMissing       = 512 // more is an outage that only a keyframe repairs
)

// missingPacket is a packet that has not arrived.
type missingPacket struct {
	seq       uint64
	since     time.Time
	due       time.Time // when to send the next NACK or give up
	firstNACK time.Time
	attempts  int
}

// lossTracker tracks missing packets and schedules NACKs for them. The caller supplies
// the time.
type lossTracker struct {
	nackEnabled bool // the publisher negotiated generic NACK
	started     bool
	highest     uint64
	list        []missingPacket // sorted by seq
	rtt         time.Duration

	lost, requested, recovered uint64
}

// arrived records a packet. urgent reports that a deadline has moved earlier, and
// outage that too many packets are missing to request them.
func (l *lossTracker) arrived(seq uint64, now time.Time) (urgent, outage bool) {
	if !l.started {
		l.started, l.highest = true, seq
		return false, false
	}
	if seq <= l.highest {
		l.removeMissing(seq, now)
		return false, false
	}
	gap := int(min(seq-l.highest-1, maxDropout))
	if gap+len(l.list) > maxMissing {
		l.lost += uint64(gap + len(l.list))
		l.list = l.list[:0]
		outage = true
	} else {
		for s := l.highest + 1; s < seq; s++ {
			l.list = append(l.list, missingPacket{seq: s, since: now, due: now.Add(reorderTime)})
			urgent = true
		}
	}
	before := l.highest
	l.highest = seq
	for i := len(l.list) - 1; i >= 0; i-- {
		m := &l.list[i]
		if before >= m.seq+reorderPackets {
			break // earlier calls handled this entry and the older ones
		}
		if m.attempts == 0 && seq-m.seq >= reorderPackets {
			m.due = now
			urgent = true
		}
	}
	if !l.nackEnabled {
		l.sweep(now)
		urgent = false
	}
	return urgent, outage
}

// removeMissing removes a late packet from the list.
func (l *lossTracker) removeMissing(seq uint64, now time.Time) {
	i := sort.Search(len(l.list), func(i int) bool { return l.list[i].seq >= seq })
	if i == len(l.list) || l.list[i].seq != seq {
		if l.lost > 0 {
			l.lost-- // it was already counted as lost
		}
		return
	}
	if m := l.list[i]; m.attempts > 0 {
		l.recovered++
		l.updateRTT(now.Sub(m.firstNACK), m.attempts > 1)
	}
	l.list = append(l.list[:i], l.list[i+1:]...)
}

// updateRTT updates the RTT with d, the time from the first NACK to the packet. The
// estimate rises immediately and falls slowly, because a low estimate duplicates every
// NACK. A sample is ambiguous after several NACKs, but must still count or a low
// estimate would never recover.
func (l *lossTracker) updateRTT(d time.Duration, ambiguous bool) {
	switch {
	case l.rtt == 0, !ambiguous && d > l.rtt:
		l.rtt = d
	case !ambiguous || d > l.rtt:
		l.rtt += (d - l.rtt) / 8
	}
}

// sweep gives up on expired packets and returns the sequence numbers to NACK now.
func (l *lossTracker) sweep(now time.Time) (nacks []uint16) {
	kept := l.list[:0]
	for _, m := range l.list {
		if now.Sub(m.since) >= maxNACKAge || m.attempts >= maxNACKAttempts && !m.due.After(now) {
			l.lost++
			continue
		}
		if l.nackEnabled && !m.due.After(now) {
			if m.attempts == 0 {
				m.firstNACK = now
			}
			m.due = now.Add(l.retryInterval(m.attempts))
			m.attempts++
			l.requested++
			nacks = append(nacks, uint16(m.seq))
		}
		kept = append(kept, m)
	}
	l.list = kept
	return nacks
}

// retryInterval returns how long to wait after a NACK, given the number of earlier
// attempts.
func (l *lossTracker) retryInterval(attempts int) time.Duration {
	rtt := l.rtt
	if rtt == 0 {
		rtt = defaultRTT
	}
	d := max(rtt*6/5, minRetryInterval)
	for range attempts {
		d += d / 2
	}
	return d
}

// next returns the earliest deadline, or the zero time if there is nothing to request.
func (l *lossTracker) next() (next time.Time) {
	if !l.nackEnabled {
		return next
	}
	for _, m := range l.list {
		if next.IsZero() || m.due.Before(next) {
			next = m.due
		}
	}
	return next
}

// restart gives up on all missing packets after the publisher resets its sequence
// numbers.
func (l *lossTracker) restart() {
	l.lost += uint64(len(l.list))
	l.list, l.started = l.list[:0], false
}
