package sfu

import "slices"

// seqMapper maps the publisher's sequence numbers to the track's, leaving gaps for
// packets that the gateway inserts. A late packet gets the number that it would have
// had on time.
type seqMapper struct {
	baseOffset uint64 // offset for packets older than all retained steps
	steps      []seqStep
}

// seqStep shifts sequence numbers at or above from by offset.
type seqStep struct{ from, offset uint64 }

// maxSteps exceeds the number of insertions that a late packet can span.
const maxSteps = 16

func (r *seqMapper) translate(wire uint64) uint64 {
	for _, s := range slices.Backward(r.steps) {
		if wire >= s.from {
			return wire + s.offset
		}
	}
	return wire + r.baseOffset
}

// latestOffset returns what translate adds to the numbers after the last insertion.
func (r *seqMapper) latestOffset() uint64 {
	if len(r.steps) == 0 {
		return r.baseOffset
	}
	return r.steps[len(r.steps)-1].offset
}

// insert reserves a sequence number before the packet numbered wire.
func (r *seqMapper) insert(wire uint64) {
	offset := r.translate(wire) - wire + 1
	if len(r.steps) == maxSteps {
		r.baseOffset = r.steps[0].offset
		r.steps = append(r.steps[:0], r.steps[1:]...)
	}
	r.steps = append(r.steps, seqStep{wire, offset})
}
