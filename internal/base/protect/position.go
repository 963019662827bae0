package protect

import "math"

// maxRollovers is how many rollover counters a resumed Decrypter tries for a stream. That is enough for
// half a minute at 150 Mbit/s.
const maxRollovers = 8

// A Position is the highest index that a Decrypter has accepted for one stream.
type Position struct {
	SSRC  uint32 `json:"ssrc"`
	Index uint64 `json:"index"`
	RTCP  bool   `json:"rtcp,omitempty"`
}

// AppendPositions appends the position of each stream to list.
func (d *Decrypter) AppendPositions(list []Position) []Position {
	for _, s := range d.rtpStreams {
		list = append(list, Position{SSRC: s.ssrc, Index: s.window.highest})
	}
	for _, s := range d.rtcpStreams {
		list = append(list, Position{SSRC: s.ssrc, Index: s.window.highest, RTCP: true})
	}
	return list
}

// Resume makes a new Decrypter continue from the positions of another with the same key. It rejects
// all packets up to them, and finds the later rollover counters by trial.
func (d *Decrypter) Resume(positions []Position) {
	d.isResumed = true
	for _, p := range positions {
		list := &d.rtpStreams
		if p.RTCP {
			list = &d.rtcpStreams
		}
		w := d.addWindow(list, p.SSRC)
		if w == nil {
			return
		}
		*w = replayWindow{highest: p.Index, isStale: true}
		for i := range w.seen {
			w.seen[i] = math.MaxUint64
		}
	}
}

// guessIndex returns the lowest index that a packet may have, and how many rollover counters to try
// from there. w is nil for a new stream.
func (d *Decrypter) guessIndex(w *replayWindow, seq uint16) (index uint64, attempts int) {
	switch {
	case w != nil && !w.isStale:
		return estimateIndex(w.highest, seq), 1
	case w != nil:
		next := w.highest + 1
		return next + uint64(seq-uint16(next)), maxRollovers
	case d.isResumed:
		return uint64(seq), maxRollovers
	case seq < sequenceCycle/2:
		// A stream's first sequence number is random, so all packets before its first rollover may have been lost.
		return uint64(seq), 2
	default:
		return uint64(seq), 1
	}
}
