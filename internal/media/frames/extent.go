package frames

import "time"

// extent records how much of the frame at the head of the queue has been scanned, so
// that no packet is scanned twice.
type extent struct {
	front  uint64 // sequence number of the frame's first packet
	seen   int    // number of consecutive packets, padding included
	last   int    // index of the last one with a payload
	weight int
}

// frameEnd is the state of a frame's end.
type frameEnd uint8

const (
	frameOpen      frameEnd = iota // more packets may arrive
	frameComplete                  // the last packet has arrived
	frameTruncated                 // the last packet is missing and no longer awaited
)

// findEnd finds the end of the frame at the head of the queue.
func (a *Assembler) findEnd(now time.Time) frameEnd {
	packets, e := a.queue.packets, &a.extent
	if e.seen == 0 || e.front != packets[0].Seq {
		*e = extent{front: packets[0].Seq, seen: 1, weight: weight(packets[0])}
	}
	if !a.video {
		return frameComplete
	}
	for ; e.seen < len(packets); e.seen++ {
		p := packets[e.seen]
		if p.Seq != packets[e.seen-1].Seq+1 {
			return a.endBeforeHole(now)
		}
		if len(p.Payload) > 0 {
			if p.Timestamp != packets[0].Timestamp {
				a.unmarked = !packets[e.last].Marker
				a.marked = a.marked || !a.unmarked
				return frameComplete
			}
			a.strayMarker = a.strayMarker || packets[e.last].Marker
			e.last = e.seen
		}
		e.weight += weight(p)
		if e.weight > maxFrame {
			e.last = e.seen
			return frameTruncated
		}
	}
	return a.endAtTail(now)
}

// endBeforeHole classifies a frame that is followed by missing packets. They may belong
// to this frame or to later ones.
func (a *Assembler) endBeforeHole(now time.Time) frameEnd {
	packets, last := a.queue.packets, a.queue.packets[a.extent.last]
	next := packets[a.extent.seen]
	if last.Marker && !a.strayMarker && (len(next.Payload) == 0 || next.Timestamp != last.Timestamp) {
		return frameComplete
	}
	if a.timedOut(a.queue.missingSince(packets[a.extent.seen-1].Seq), now) {
		return frameTruncated
	}
	return frameOpen
}

// endAtTail classifies a frame that is followed by no packets yet.
func (a *Assembler) endAtTail(now time.Time) frameEnd {
	last := a.queue.packets[a.extent.last]
	switch {
	case last.Marker && a.cfg.TrustMarker && a.marked && !a.strayMarker:
		return frameComplete
	case !a.timedOut(last.Arrived, now):
		return frameOpen
	case last.Marker || a.unmarked:
		a.marked = a.marked || last.Marker && !a.flushed // at a low rate, no frame is ended by the next
		return frameComplete
	case a.flushed:
		return frameTruncated
	}
	return frameOpen // the rest of the frame may still arrive
}
