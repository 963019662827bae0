package sfu

import "time"

// The methods in this file are used by recorders.

// Moment returns the best estimate of the RTP timestamp at now. reported is true if the
// estimate comes from sender reports rather than from packet arrival times. Unlike
// Clock, the result may jump as the estimate improves. ok is false until a packet has
// arrived.
func (t *Track) Moment(now time.Time) (timestamp uint32, reported, ok bool) {
	return t.time.targetTimestamp(now)
}

// First returns the sequence number of the first keyframe or audio that the track has
// published, or 0 before that. A Feed that begins later lacks the start of the track.
func (t *Track) First() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.firstSeq
}

// AnswersKeyframeRequests reports whether the publisher accepts keyframe requests, and whether it
// is known to answer them quickly.
func (t *Track) AnswersKeyframeRequests() (accepts, isKnown bool) {
	_, _, accepts = t.recv.requestState()
	isKnown, _ = t.recv.responsiveness()
	return accepts, isKnown
}

// maxLead limits how far before the requested time Before looks for a keyframe.
const maxLead = 4 * time.Second

// Before returns the sequence number to pass to Feed in order to receive the packets
// that arrived since the given time, or 0 if there are none. Audio starts as early as
// the buffer allows, and video at the keyframe that it depends on. The range never
// extends into a muted period.
func (t *Track) Before(since time.Time) (seq uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maxMisorder := t.ring.size() * 7 / 8 // leave a margin for packets that arrive before Feed is called
	for n := t.newest; n > t.lastMutedSeq && t.newest-n < maxMisorder; n-- {
		switch p := t.ring.packet(n); {
		case p == nil, t.kind == video && !p.Key:
		case !p.Arrived.Before(since):
			seq = t.frameStart(p).Seq - 1
		case t.kind == video && since.Sub(p.Arrived) <= maxLead:
			return t.frameStart(p).Seq - 1
		}
	}
	return seq
}
