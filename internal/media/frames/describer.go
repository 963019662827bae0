package frames

import (
	"bytes"
	"encoding/binary"
	"iter"
	"slices"

	"github.com/sluicemedia/sluice/internal/media/bitstream"
)

// Describer reads the codec configuration from the stored frames of a video track. Keyframes
// carry all of it, and other frames of H264 and H265 may replace single parameter sets.
type Describer struct {
	codec string
	h26x  *h26x // nil for other codecs
	// pending are parameter sets that no slice has followed yet. Some senders give them the
	// timestamp of the previous frame.
	pending [][]byte
	spans   [][2]int // of the parameter sets in the last frame
}

// maxPending limits the number of parameter sets before one slice.
const maxPending = 4 * maxSets

// NewDescriber returns a Describer for the frames of a codec.
func NewDescriber(codec string) *Describer {
	d := &Describer{codec: codec}
	switch codec {
	case H264:
		d.h26x = newH26x(h264Syntax, nil)
	case H265:
		d.h26x = newH26x(h265Syntax, nil)
	}
	return d
}

// Describe takes the next frame in decoding order and returns the configuration from
// that frame on, without Rate, or nil if the frame carries no new configuration. Width
// and height are the size that RTP announced, because a VP9 keyframe states only the
// size of its lowest spatial layer.
func (d *Describer) Describe(f Frame, width, height int) *Track {
	switch {
	case d.h26x != nil:
		return d.describeAccessUnit(f)
	case d.codec == VP9:
		if k, key := bitstream.ParseVP9Keyframe(f.Data); key && k.Size.Area() > 0 {
			return describeVP9(k, bitstream.Size{Width: width, Height: height})
		}
	case d.codec == AV1:
		return describeTemporalUnit(f.Data)
	}
	return nil
}

// Sets yields the start and end of each parameter set, length prefix included, that can be removed
// from the frame that was described last because the configurations contain it.
func (d *Describer) Sets() iter.Seq2[int, int] {
	return func(yield func(from, to int) bool) {
		for _, span := range d.spans {
			if !yield(span[0], span[1]) {
				return
			}
		}
	}
}

func (d *Describer) describeAccessUnit(f Frame) *Track {
	h := d.h26x
	var u accessUnit
	changed := false
	d.spans = d.spans[:0]
	for at, nal := range nalUnits(f.Data) {
		if len(nal) < h.header {
			continue
		}
		switch role := h.role(nal); {
		case role == roleSet && len(d.pending) < maxPending:
			d.pending, d.spans = append(d.pending, bytes.Clone(nal)), append(d.spans, [2]int{at, at + lengthSize + len(nal)})
		case role == roleSlice || role == roleKeySlice:
			for _, next := range d.pending {
				changed = changed || !slices.ContainsFunc(h.sets, func(s paramSet) bool { return bytes.Equal(s.nal, next) })
				h.inspect(&u, next)
			}
			d.pending = d.pending[:0]
		}
	}
	if changed && f.Key && u.sets.has(h.required...) {
		h.sets = u.sets // as in join
	}
	complete := h.sets.has(h.required...)
	if !complete || len(d.spans) > maxSets { // a configuration cannot stand in for these
		d.spans = nil
	}
	if !complete || !changed {
		return nil
	}
	return h.describe(h.sets)
}

// nalUnits yields the complete NAL units of a frame, each with the offset of its length prefix.
func nalUnits(data []byte) iter.Seq2[int, []byte] {
	return func(yield func(int, []byte) bool) {
		for at := 0; len(data)-at >= lengthSize; {
			size, rest := binary.BigEndian.Uint32(data[at:]), data[at+lengthSize:]
			if uint64(size) > uint64(len(rest)) || !yield(at, rest[:size]) {
				return
			}
			at += lengthSize + int(size)
		}
	}
}

// describeTemporalUnit returns the configuration in the sequence header of a stored AV1
// frame, or nil.
func describeTemporalUnit(data []byte) *Track {
	var u temporalUnit
	for u.sequence == nil && len(data) > 1 {
		_, _, rest, ok := cutOBU(data)
		if !ok || !u.addOBU(data[:len(data)-len(rest)]) {
			return nil
		}
		data = rest
	}
	return u.sequence
}
