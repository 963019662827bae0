package sfu

import (
	"bytes"
	"slices"

	"github.com/sluicemedia/sluice/internal/media/bitstream"
	"github.com/sluicemedia/sluice/internal/media/packet"
)

// Without a dependency descriptor, libwebrtc ends a frame wherever two AV1 packets meet between
// OBUs, and its decoder fails on a frame without a whole picture. So no such boundary may remain
// inside a picture (ADR 102). Every method in this file requires the track's lock.

// prepareAV1Joint drops a new packet's padding or moves its bytes forward, and notes which neighbors it needs.
func (t *Track) prepareAV1Joint(e *joint, c *bitstream.Content) {
	j := &t.joiner
	j.size = max(j.size, len(e.Payload))
	e.hidden = c != nil && c.Hidden && len(e.Payload) > 0
	var last *joint
	if e.Seq > t.newest && len(e.Payload) > 0 { // a late packet has a number reserved, and must not become empty
		last = j.last(e.Packet)
	}
	j.short = 0
	isPadding := c != nil && c.Part == bitstream.Filler
	if isPadding && last != nil && last.awaitsNext {
		e.Payload = nil
	} else {
		e.Marker = e.Marker && !e.hidden // the frame that is shown should follow
		t.fill(last, e)
	}
	if len(e.Payload) > 0 {
		begins, ends := bitstream.AV1Edges(e.Payload)
		e.awaitsPrevious = begins && t.newest > 0
		e.awaitsNext = ends && !e.Marker
	}
}

// fill moves bytes from the new packet e into last, which may be nil, until that is full. The
// kernel sends packets of equal size to a viewer at a fraction of the cost.
func (t *Track) fill(last, e *joint) {
	if last == nil {
		return
	}
	j := &t.joiner
	begins, _ := bitstream.AV1Edges(e.Payload)
	followsDroppedPadding := begins != last.awaitsNext
	hasOwnExtensions := len(e.Extensions) > 0 && !e.Marker && !slices.EqualFunc(e.Extensions, last.Extensions, isSameExtension)
	mustRemain := e.Key || hasOwnExtensions || bitstream.AV1BeginsLayer(e.Payload)
	isFull := len(last.Payload) >= j.size && !begins
	if followsDroppedPadding || mustRemain || isFull {
		return
	}
	filled, rest := j.rewriter.Fill(last.Payload, e.Payload, j.size)
	t.replacePayload(last.Packet, filled)
	t.replacePayload(e.Packet, rest)
	_, last.awaitsNext = bitstream.AV1Edges(filled)
	switch {
	case len(rest) == 0:
		last.hidden = e.hidden
		j.short = last.Seq
	case !e.Marker:
		j.short = e.Seq
	}
	if e.Marker {
		j.short = 0
	}
}

func isSameExtension(a, b packet.HeaderExtension) bool {
	return a.Kind == b.Kind && bytes.Equal(a.Value, b.Value)
}

// replacePayload copies payload to p, which has not been forwarded.
func (t *Track) replacePayload(p *packet.Packet, payload []byte) {
	if len(payload) > cap(p.Payload) {
		p.Payload = t.slab.bytes(len(payload))
	}
	p.Payload = append(p.Payload[:0], payload...)
}

// finishAV1Joint rewrites a packet that the joiner releases.
func (t *Track) finishAV1Joint(e joint) {
	if e.toPrevious || e.toNext {
		t.replacePayload(e.Packet, t.joiner.rewriter.Join(e.Payload, e.toPrevious, e.toNext))
	}
	if len(e.Payload) > 0 && !t.scanner.IsOpaque() {
		bitstream.SetAV1NewSequence(e.Payload, e.Key || t.hasKey && t.keyTime == e.Timestamp)
	}
}
