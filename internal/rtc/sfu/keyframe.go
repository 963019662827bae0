package sfu

import (
	"cmp"
	"slices"

	"github.com/sluicemedia/sluice/internal/media/bitstream"
	"github.com/sluicemedia/sluice/internal/media/packet"
)

// prepare inspects a video packet before it is forwarded. key reports that a keyframe
// has started. If ready is false, the packet is held until its frame's picture data
// arrives. Every method in this file requires the track's lock.
func (t *Track) prepare(p *packet.Packet, c *bitstream.Content, wire uint64) (key, ready bool) {
	t.params.observe(&c.NALs, p.Timestamp)
	t.readFrameSize(&c.NALs, p.Payload)
	t.checkFrameOrder(p, c)
	if t.hold(p, c) {
		return false, false
	}
	if c.Part == bitstream.Picture {
		defer func() { t.params.pictures++ }()
	}
	if !t.startsKeyframe(p, c) {
		if t.isRecoveryPoint(p, c) {
			cmp.Or(t.firstHeld(p), p).Key = true
		}
		return false, true
	}
	t.markKeyframe(p, c, wire)
	return true, true
}

// startsKeyframe reports whether p is the first sign of a keyframe, or moves the start
// of the last one back.
func (t *Track) startsKeyframe(p *packet.Packet, c *bitstream.Content) bool {
	switch {
	case !c.Intra && c.SPS == nil && c.VPS == nil:
		return false
	case t.hasKey && p.Timestamp == t.keyTime:
		return p.Seq < t.keySeq && !c.Continues
	case !c.Intra, t.hasKey && p.Seq < t.keySeq:
		return false
	case c.Continues: // the picture's start is missing, but the parameter sets can begin the frame
		return t.params.cameWith(p.Timestamp) && t.firstHeld(p) != nil
	case t.codec == bitstream.AV1: // it needs a sequence header, which may be late
		return t.params.cameWith(p.Timestamp) || p.Seq < t.newest || !t.hasPredecessor(cmp.Or(t.firstHeld(p), p))
	}
	return true
}

// isRecoveryPoint reports whether p starts a recovery point that should stand in for an
// overdue keyframe. Browsers cannot start decoding there, but other players can.
func (t *Track) isRecoveryPoint(p *packet.Packet, c *bitstream.Content) bool {
	isRecovery := func(e heldPacket) bool { return e.recovery && e.Timestamp == p.Timestamp }
	return (c.Recovery || slices.ContainsFunc(t.headers.held, isRecovery)) &&
		p.Seq > t.newest && t.params.cameWith(p.Timestamp) && t.KeyframeOverdue(p.Arrived)
}

// firstHeld returns the first held packet of the frame of p, or nil.
func (t *Track) firstHeld(p *packet.Packet) *packet.Packet {
	for _, e := range t.headers.held {
		if e.Seq < p.Seq && e.Timestamp == p.Timestamp && len(e.Payload) > 0 {
			return e.Packet
		}
	}
	return nil
}

// markKeyframe sets Key on the first packet of the keyframe of p. If the keyframe lacks
// its parameter sets, it inserts a packet with them before p, which shifts the sequence
// numbers of p and all later packets by one.
func (t *Track) markKeyframe(p *packet.Packet, c *bitstream.Content, wire uint64) {
	h := &t.headers
	if before, _ := h.find(p.Seq); c.Intra && p.Seq > t.newest && before == len(h.held) && !t.numbered {
		if sets := t.params.missing(p.Timestamp); sets != nil {
			repeated := &packet.Packet{Seq: p.Seq, Timestamp: p.Timestamp, Payload: sets, Arrived: p.Arrived}
			span := p.Seq - t.newest - 1
			if followsGap := t.hasKey && span > uint64(len(h.held)); followsGap && t.lateSets.inserted == nil {
				t.lateSets = lateSets{inserted: repeated, slice: p, from: wire - span, to: wire}
			}
			h.held = append(h.held, heldPacket{Packet: repeated})
			t.inserted.insert(wire)
			p.Seq++
		}
	}
	first := cmp.Or(t.firstHeld(p), p)
	first.Key = true
	if !t.hasKey || p.Timestamp != t.keyTime {
		t.gop.onKeyframe(p.Arrived, p.Timestamp, t.cfg.Codec.ClockRate)
	}
	t.hasKey, t.keyTime, t.keySeq = true, p.Timestamp, first.Seq
	if t.params.known() {
		t.diagnostics.keyframe.Store(p.Arrived.UnixNano())
	}
}

// frameStart returns the packet at which the keyframe of key begins. That is an earlier one
// if its headers had to be forwarded before the picture data arrived.
func (t *Track) frameStart(key *packet.Packet) *packet.Packet {
	first := key
	for seq := key.Seq - 1; t.kind == video && seq > t.lastMutedSeq; seq-- {
		p := t.ring.packet(seq)
		if p == nil || p.Timestamp != key.Timestamp || p.Marker {
			break
		}
		if len(p.Payload) > 0 {
			first = p
		}
	}
	return first
}

// cacheFrom restarts the cache at the keyframe of key, which is in the ring.
func (t *Track) cacheFrom(key *packet.Packet) {
	first := t.frameStart(key)
	if !first.Key {
		marked := t.slab.packet()
		first.CopyTo(marked)
		marked.Key, first = true, marked
	}
	t.cache.start(first)
	for seq := first.Seq + 1; seq <= t.newest; seq++ {
		if later := t.ring.packet(seq); later != nil {
			t.cache.add(later)
		}
	}
}
