package rtmp

import (
	"bytes"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/nalu"
)

const (
	maxParameterSets = 64
	h265VPS, h265PPS = 32, 34
)

// parseNALConfig reads an AVC or HEVC decoder configuration record (ISO/IEC 14496-15).
func parseNALConfig(codec string, record []byte) (sets [][]byte, lengthSize int, err error) {
	c := cursor{rest: record}
	readUnits := func(count int, keep bool) {
		for ; count > 0 && !c.failed; count-- {
			if nal := c.prefixed(2); keep && len(nal) > 0 {
				sets = append(sets, nal)
			}
		}
	}
	if codec == frames.H264 {
		c.bytes(4)
		lengthSize = c.number(1)&3 + 1
		readUnits(c.number(1)&31, true)
		readUnits(c.number(1), true)
	} else {
		c.bytes(21)
		lengthSize = c.number(1)&3 + 1
		for range c.number(1) {
			kind := c.number(1) & 63
			readUnits(c.number(2), kind >= h265VPS && kind <= h265PPS)
		}
	}
	switch {
	case c.failed:
		err = malformed("truncated %s sequence header", codec)
	case len(sets) > maxParameterSets:
		err = malformed("more than %d parameter sets", maxParameterSets)
	}
	return sets, lengthSize, err
}

// normalizeNALUnits returns a frame with four-byte lengths and without empty units. It does not
// copy a frame that is in that form.
func normalizeNALUnits(data []byte, lengthSize int) (out []byte, err error) {
	c, normal := cursor{rest: data}, lengthSize == 4
	for len(c.rest) > 0 {
		if len(c.rest) < lengthSize && len(bytes.TrimLeft(c.rest, "\x00")) == 0 {
			data = data[:len(data)-len(c.rest)] // padding
			break
		}
		normal = len(c.prefixed(lengthSize)) > 0 && normal
	}
	switch {
	case normal:
		return data, nil
	case !c.failed:
		for c.rest = data; len(c.rest) > 0 && len(out) <= bridge.MaxFrameSize; {
			out = nalu.Append(out, c.prefixed(lengthSize))
		}
	case bytes.HasPrefix(data, []byte(nalu.StartCode)), bytes.HasPrefix(data, []byte("\x00"+nalu.StartCode)):
		for nal := range nalu.AnnexB(data) {
			out = nalu.Append(out, nal)
		}
	default:
		return nil, malformed("a NAL unit is longer than its frame")
	}
	return out, nil
}
