package cmaf

import (
	"bytes"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/h265"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/nalu"
)

// SetFilter removes the parameter sets from the H265 samples of a rendition, as hvc1 requires
// (ISO/IEC 14496-15 section 8.4.1). The first sample after a change of format keeps them, because
// ffmpeg reads only the first initialization section of a playlist. The zero value is ready to use.
type SetFilter struct {
	format   *Format
	diverged bool // a sample has replaced a set of the format, so later ones must be able to restore it
}

// Apply returns the sample for the rendition's next frame. It does not modify data.
func (s *SetFilter) Apply(format *Format, data []byte) []byte {
	changed := s.format != nil && !s.format.Equal(format)
	s.format, s.diverged = format, s.diverged && !changed
	if format.Track.Codec != frames.H265 || changed || s.diverged {
		return data
	}
	var before []byte // the other units before the last set
	after := data
	for unit, rest, _ := nalu.Cut(data); len(unit) > 0; unit, rest, _ = nalu.Cut(rest) {
		if t := nalu.H265Type(unit); t < h265.NALUType_VPS_NUT || t > h265.NALUType_PPS_NUT {
			continue
		}
		if !bytes.Contains(format.Track.Config, unit) {
			s.diverged = true
			return data
		}
		const lengthSize = 4
		before, after = append(before, after[:len(after)-len(rest)-len(unit)-lengthSize]...), rest
	}
	if len(before) == 0 {
		return after
	}
	return append(before, after...)
}
