package ts

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"github.com/bluenviron/mediacommon/v2/pkg/formats/mpegts"
	"github.com/bluenviron/mediacommon/v2/pkg/formats/mpegts/codecs"
	"github.com/bluenviron/mediacommon/v2/pkg/formats/mpegts/substructs"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/nalu"
)

// ErrCodec means that a Muxer cannot write a format.
var ErrCodec = errors.New("SRT sends only H264, and AAC or Opus, as announced at the start")

// Muxer turns frames into MPEG-TS.
type Muxer struct {
	writer       mpegts.Writer
	buffer       bytes.Buffer
	audio, video mpegts.Track // without a Codec if absent
}

// NewMuxer returns a Muxer for two formats, either of which may be nil.
func NewMuxer(audio, video *bridge.Format) (*Muxer, error) {
	m := &Muxer{}
	m.writer.W = &m.buffer
	if video != nil {
		if video.Codec != frames.H264 {
			return nil, ErrCodec
		}
		m.video.Codec = &codecs.H264{}
		m.writer.Tracks = append(m.writer.Tracks, &m.video)
	}
	if audio != nil {
		switch audio.Codec {
		case bridge.AAC:
			m.audio.Codec = &codecs.MPEG4Audio{} // each frame brings its configuration
		case frames.Opus:
			m.audio.Codec = &codecs.Opus{Desc: &substructs.OpusAudioDescriptor{ChannelConfigCode: 2}}
		default:
			return nil, ErrCodec
		}
		m.writer.Tracks = append(m.writer.Tracks, &m.audio)
	}
	return m, m.writer.Initialize()
}

// Mux returns the packets of a frame, which are valid until the next call.
func (m *Muxer) Mux(f bridge.Frame) (b []byte, err error) {
	m.buffer.Reset()
	aac, isAAC := m.audio.Codec.(*codecs.MPEG4Audio)
	switch {
	case f.Format.Codec == frames.H264 && m.video.Codec != nil:
		err = m.writeVideo(f)
	case f.Format.Codec == bridge.AAC && isAAC:
		if err = aac.Unmarshal(f.Format.Config); err == nil {
			err = m.writer.WriteMPEG4Audio(&m.audio, ticks(f.PTS), [][]byte{f.Data})
		}
	case f.Format.Codec == frames.Opus && m.audio.Codec != nil && !isAAC:
		err = m.writer.WriteOpus(&m.audio, ticks(f.PTS), [][]byte{f.Data})
	default:
		err = ErrCodec
	}
	return m.buffer.Bytes(), err
}

// writeVideo splits the frame itself, because mediacommon limits the number of slices.
func (m *Muxer) writeVideo(f bridge.Frame) error {
	var units [][]byte
	for b := f.Data; len(b) > 0; {
		unit, rest, ok := nalu.Cut(b)
		if !ok {
			return fmt.Errorf("%w: a NAL unit is truncated", bridge.ErrMalformed)
		}
		if len(unit) > 0 {
			units = append(units, unit)
		}
		b = rest
	}
	if units == nil {
		return nil
	}
	return m.writer.WriteH264(&m.video, ticks(f.PTS), ticks(f.DTS), units)
}

// ticks converts a time to 90 kHz. It adds a second, because the PCR precedes the first frame.
func ticks(t time.Duration) int64 {
	return rtptime.NearestTicks((t + time.Second).Truncate(time.Microsecond), 90000)
}
