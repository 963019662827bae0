package sfu

import (
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

// lateSets holds the start of a keyframe that lacks parameter sets and follows a gap, because
// the missing packets may have new ones. libwebrtc would decode the keyframe without waiting
// for them. Every method in this file requires the track's lock.
type lateSets struct {
	inserted, slice *packet.Packet // nil unless a keyframe waits
	from, to        uint64         // the publisher's numbers of the gap's first packet and of the slice
}

func (l *lateSets) has(seq uint64) bool {
	return l.inserted != nil && (seq == l.inserted.Seq || seq == l.slice.Seq)
}

// releaseLateSets passes the waiting packets once their gap is filled or given up, and reports whether it did.
func (t *Track) releaseLateSets(now time.Time) bool {
	l := t.lateSets
	if l.inserted == nil || t.recv.awaits(l.from, l.to, now) {
		return false
	}
	t.lateSets = lateSets{}
	if sets := t.params.packet(); sets != nil {
		l.inserted.Payload = sets
	}
	for _, p := range []*packet.Packet{l.inserted, l.slice} {
		if t.ring.canStore(p.Seq) {
			t.pass(p, nil)
		}
	}
	return true
}

// awaits reports whether a missing packet in the range [from, to) may still arrive.
func (r *receiver) awaits(from, to uint64, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.ContainsFunc(r.losses.list, func(m missingPacket) bool {
		mayArrive := r.losses.nackEnabled || now.Before(m.due)
		return m.seq >= from && m.seq < to && mayArrive
	})
}
