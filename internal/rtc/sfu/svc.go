package sfu

import (
	"github.com/sluicemedia/sluice/internal/media/bitstream"
	"github.com/sluicemedia/sluice/internal/media/packet"
)

// layerPosition identifies the layer of scalable video (SVC) that a packet belongs to.
type layerPosition struct {
	spatial, temporal int
	up                bool // switching point: a receiver of the lower layers may add this one
	end               bool // last packet of the layer's frame
}

// parseLayerPosition reads the VP8 or VP9 payload descriptor. Other codecs are treated
// as a single layer.
func parseLayerPosition(c bitstream.Codec, payload []byte) (p layerPosition) {
	switch c {
	case bitstream.VP8:
		if d := bitstream.ParseVP8(payload); d.Temporal > 0 && d.Length > 0 {
			p.temporal, p.up = int(payload[d.Temporal]>>6), payload[d.Temporal]&0x20 != 0
		}
	case bitstream.VP9:
		d := bitstream.ParseVP9(payload)
		p = layerPosition{spatial: d.Spatial, temporal: d.Temporal, up: d.Up, end: d.End}
	default:
	}
	return p
}

// layerLimits holds the number of SVC layers that a viewer receives. Zero means all.
type layerLimits struct{ spatial, temporal int }

// layerFilter holds a target's wanted and current SVC limits. A reduction takes effect
// at the next frame, and an increase at the next keyframe or switching point.
type layerFilter struct {
	wanted, current layerLimits
	timestamp       uint32 // of the frame for which current was last updated
}

// isStricter reports whether limit a allows fewer layers than limit b.
func isStricter(a, b int) bool { return a != 0 && (b == 0 || a < b) }

// exceedsLimit reports whether the zero-based layer is beyond limit.
func exceedsLimit(layer, limit int) bool { return limit != 0 && layer >= limit }

// filter reports whether to drop p, and whether p is the last packet of its frame that
// the viewer receives.
func (r *layerFilter) filter(p *packet.Packet, at layerPosition) (drop, last bool) {
	if p.Timestamp != r.timestamp || p.Key {
		r.timestamp = p.Timestamp
		if p.Key || isStricter(r.wanted.spatial, r.current.spatial) {
			r.current.spatial = r.wanted.spatial
		}
		if p.Key || at.up || isStricter(r.wanted.temporal, r.current.temporal) {
			r.current.temporal = r.wanted.temporal
		}
	}
	drop = exceedsLimit(at.spatial, r.current.spatial) || exceedsLimit(at.temporal, r.current.temporal)
	return drop, !drop && at.end && at.spatial+1 == r.current.spatial
}

// passesAll reports whether neither the wanted nor the current limits drop any layer.
func (r *layerFilter) passesAll() bool {
	return r.wanted == (layerLimits{}) && r.current == (layerLimits{})
}

// restrict sets a viewer's SVC limits.
func (t *Track) restrict(at *slot, l layerLimits) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := &t.targets[at.index].filter
	before := r.passesAll()
	r.wanted = l
	if isStricter(r.current.spatial, l.spatial) {
		t.RequestKeyframe()
	}
	t.updateRestricted(before, r.passesAll())
}

// updateRestricted updates t.restricted after a target's filter may have changed.
func (t *Track) updateRestricted(wasUnrestricted, unrestricted bool) {
	switch {
	case wasUnrestricted && !unrestricted:
		t.restricted++
	case !wasUnrestricted && unrestricted:
		t.restricted--
	}
}

// recordLayers records the SVC layers seen in the stream. The track's lock must be
// held.
func (t *Track) recordLayers(at layerPosition, size int) {
	if at.spatial >= int(t.spatial.Load()) {
		t.spatial.Store(int32(at.spatial) + 1)
	}
	if at.temporal >= int(t.temporal.Load()) {
		t.temporal.Store(int32(at.temporal) + 1)
	}
	if t.spatial.Load()+t.temporal.Load() > 2 {
		t.usage.add(at, size)
	}
}

// variants holds the rewritten forms of a packet for viewers with SVC limits. Each is
// created once, on first use.
type variants struct {
	slab    *slab
	skipped *packet.Packet // see skip
	ending  *packet.Packet // see end
}

// skip returns an empty placeholder for p, which viewers skip without a sequence number
// gap.
func (v *variants) skip(p *packet.Packet) *packet.Packet {
	if v.skipped == nil {
		v.skipped = v.slab.packet()
		v.skipped.Seq, v.skipped.Timestamp, v.skipped.Arrived = p.Seq, p.Timestamp, p.Arrived
	}
	return v.skipped
}

// end returns a copy of p with the marker bit, which belongs on the last packet of a
// picture (RFC 9628 section 4.1).
func (v *variants) end(p *packet.Packet) *packet.Packet {
	if v.ending == nil {
		v.ending = v.slab.packet()
		p.CopyTo(v.ending)
		v.ending.Marker, v.ending.MarkerAdded = true, true
	}
	return v.ending
}

// writeRestricted writes a packet to a viewer with SVC limits. The track's lock must be
// held.
func (t *Track) writeRestricted(v *target, p *packet.Packet, at layerPosition, variants *variants) {
	drop, last := v.filter.filter(p, at)
	t.updateRestricted(false, v.filter.passesAll())
	switch {
	case drop && p.Seq == t.newest:
		v.out.Write(variants.skip(p))
	case drop: // late: its sequence number is already reserved
	case last && !p.Marker:
		v.out.Write(variants.end(p))
	default:
		v.out.Write(p)
	}
}

// limitsFor returns the SVC limits that satisfy want, or false if the track cannot
// satisfy it.
func (t *Track) limitsFor(want Selection) (l layerLimits, ok bool) {
	spatial, temporal := max(1, int(t.spatial.Load())), max(1, int(t.temporal.Load()))
	if want.Spatial.Exact && want.Spatial.Layers > spatial || want.Temporal.Exact && want.Temporal.Layers > temporal {
		return l, false
	}
	if want.Spatial.Layers < spatial {
		l.spatial = want.Spatial.Layers
	}
	if want.Temporal.Layers < temporal {
		l.temporal = want.Temporal.Layers
	}
	// VP8 decoders wait for every missing picture ID unless the current frame is in the
	// base layer, so only the base layer or all layers work.
	if t.codec == bitstream.VP8 && l.temporal > 1 {
		l.temporal = 1
		return l, !want.Temporal.Exact
	}
	return l, true
}
