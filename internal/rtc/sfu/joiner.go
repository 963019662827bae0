package sfu

import (
	"cmp"
	"slices"

	"github.com/sluicemedia/sluice/internal/media/bitstream"
	"github.com/sluicemedia/sluice/internal/media/packet"
)

// maxJoints limits the packets that wait in a joiner. A picture's padding at 40 Mbit/s fits.
const maxJoints = 256

// joiner holds a packet until a neighbor has arrived, which shows whether they belong to one picture:
// AV1 that begins or ends between OBUs, and H264 or H265 with wrong markers. Empty packets wait
// behind it to keep their order. Every method in this file requires the track's lock.
type joiner struct {
	held     []joint // by sequence number
	short    uint64  // a held packet that has given bytes to the one before it, and waits to be filled in turn
	size     int     // of the largest payload
	rewriter bitstream.AV1Rewriter
}

type joint struct {
	*packet.Packet
	awaitsPrevious, awaitsNext bool
	toPrevious, toNext         bool // see bitstream.AV1Rewriter.Join
	hidden                     bool // it ends a frame that is not shown
}

func (j *joiner) search(seq uint64) (int, bool) {
	return slices.BinarySearchFunc(j.held, seq, func(e joint, seq uint64) int { return cmp.Compare(e.Seq, seq) })
}

// find returns the held packet with the number seq, or nil.
func (j *joiner) find(seq uint64) *joint {
	if i, ok := j.search(seq); ok {
		return &j.held[i]
	}
	return nil
}

// last returns the held packet of the picture of p that waits for it, if only empty packets lie
// between them and there is room for one more.
func (j *joiner) last(p *packet.Packet) *joint {
	if len(j.held) >= maxJoints-1 {
		return nil
	}
	seq := p.Seq - 1
	i := len(j.held) - 1
	for i >= 0 && j.held[i].Seq == seq && len(j.held[i].Payload) == 0 {
		i--
		seq--
	}
	if i < 0 || j.held[i].Seq != seq || j.held[i].Timestamp != p.Timestamp {
		return nil
	}
	if e := &j.held[i]; e.awaitsNext || e.Seq == j.short {
		return e
	}
	return nil
}

// pass forwards a packet that is not a held header, or holds it in the joiner or in lateSets. It reports
// whether the joiner has released the start of a keyframe. c is nil for a packet that has been held.
func (t *Track) pass(p *packet.Packet, c *bitstream.Content) (key bool) {
	j, e := &t.joiner, joint{Packet: p}
	hasSlices := t.codec == bitstream.H264 || t.codec == bitstream.H265
	repairsMarker := hasSlices && t.markers.observe(p, c)
	switch {
	case t.lateSets.has(p.Seq):
		t.advance(p.Seq)
		return false
	case t.codec == bitstream.AV1 && !t.scanner.IsOpaque():
		t.prepareAV1Joint(&e, c)
	case repairsMarker && len(p.Payload) > 0:
		p.Marker = false
		e.awaitsNext = true
	case len(j.held) == 0:
		t.forward(p)
		return false
	}
	t.advance(p.Seq)
	i, _ := j.search(p.Seq)
	j.held = slices.Insert(j.held, i, e)
	t.meetNeighbors(&j.held[i])
	return t.releaseJoints()
}

// meetNeighbors decides what the new packet e shows about itself and the packets next to it.
func (t *Track) meetNeighbors(e *joint) {
	next, _ := t.neighbor(e.Seq, 1)
	if len(e.Payload) == 0 && next == nil && !e.Marker {
		return
	}
	previous, expired := t.neighbor(e.Seq, -1)
	if len(e.Payload) > 0 {
		startsKeyframe := previous == nil && e.Key && t.params.cameWith(e.Timestamp)
		e.awaitsPrevious = e.awaitsPrevious && !expired && !startsKeyframe
		t.meet(previous, e.Packet)
		t.meet(e.Packet, next)
		return
	}
	if e.Marker && previous != nil && previous.Timestamp == e.Timestamp {
		t.endPicture(previous.Seq, e.Extensions)
		e.Marker = false
	}
	t.meet(previous, next)
}

// neighbor returns the nearest packet with a payload before seq (step -1) or after it (step 1). It
// returns nil if a packet between them is missing or has expired.
func (t *Track) neighbor(seq uint64, step int) (p *packet.Packet, expired bool) {
	for range maxJoints {
		seq += uint64(step)
		p = t.passed(seq)
		if p == nil || len(p.Payload) > 0 {
			return p, p == nil && t.ring.expired(seq)
		}
	}
	return nil, true
}

// passed returns the packet seq from the joiner or the ring, or nil.
func (t *Track) passed(seq uint64) *packet.Packet {
	if e := t.joiner.find(seq); e != nil {
		return e.Packet
	}
	return t.ring.packet(seq)
}

// meet settles the boundary between the neighbors a and b, if both have arrived.
func (t *Track) meet(a, b *packet.Packet) {
	if a == nil || b == nil {
		return
	}
	first, second := t.joiner.find(a.Seq), t.joiner.find(b.Seq)
	bBegins, _ := bitstream.AV1Edges(b.Payload)
	canContinue := t.codec != bitstream.AV1 || !bBegins || second != nil && second.awaitsPrevious
	joins := first != nil && first.awaitsNext && a.Timestamp == b.Timestamp && canContinue
	switch {
	case joins:
		first.awaitsNext = false
		first.toNext = true
	case first != nil:
		t.endPicture(a.Seq, nil)
	}
	if second != nil && second.awaitsPrevious {
		second.awaitsPrevious = false
		second.toPrevious = joins
	}
}

// endPicture gives the marker to the packet seq, if it waits for the next one. extensions, unless
// nil, are those of the dropped padding that ended the picture.
func (t *Track) endPicture(seq uint64, extensions []packet.HeaderExtension) {
	e := t.joiner.find(seq)
	if e == nil || !e.awaitsNext {
		return
	}
	e.awaitsNext = false
	e.Marker = true
	if extensions != nil {
		e.Extensions = extensions
	}
	if e.hidden {
		t.diagnostics.hidden.record(e.Arrived)
	}
}

// releaseJoints forwards the packets that need not wait, and reports whether one starts a keyframe.
// It discards those whose neighbor has been lost for too long.
func (t *Track) releaseJoints() (key bool) {
	all := t.joiner.held
	waits := func(e joint) bool { return e.awaitsPrevious || e.awaitsNext || e.Seq == t.joiner.short }
	lastReady := -1
	for i, e := range all {
		if len(e.Payload) > 0 && !waits(e) {
			lastReady = i
		}
	}
	kept := all[:0]
	for i, e := range all {
		isStale := !t.ring.canStore(e.Seq) || len(all)-i > maxJoints
		keepsOrder := len(e.Payload) == 0 && len(kept) > 0 && i > lastReady
		switch {
		case isStale:
		case waits(e), keepsOrder:
			kept = append(kept, e)
		default:
			if t.codec == bitstream.AV1 {
				t.finishAV1Joint(e)
			}
			t.forward(e.Packet)
			key = key || e.Key
		}
	}
	clear(all[len(kept):])
	t.joiner.held = kept
	return key
}
