package ingest

import (
	"context"
	"errors"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/base/aac"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
)

var errAudioSize = errors.New("the frame exceeds 16 KiB")

// audioInput is what follows from the format of a stream's audio.
type audioInput struct {
	format *bridge.Format
	codec  string     // that viewers get; "" for none
	aac    aac.Format // zero unless outputs can take the audio unchanged
	clock  sampleClock
}

// inspectAudio takes a new format.
func (m *media) inspectAudio(f *bridge.Format) {
	m.input = audioInput{format: f}
	switch {
	case isForwarded(f):
		m.input.codec = f.Codec
	case isConvertible(f):
		if _, err := m.cfg.FFmpeg.Path(); err == nil {
			m.input.codec = frames.Opus
		}
	case !m.loggedAudio:
		m.loggedAudio = true
		m.cfg.Log.Warn("the format of the audio is not supported, so it is neither played nor stored",
			"room", m.labels.Room, "publication", m.labels.Publication, "codec", f.Codec)
	}
	if f.Codec == bridge.AAC && m.keepsOriginal {
		m.input.aac, _ = aac.Parse(f.Config)
	}
	m.needsFFmpeg.Store(m.input.codec == "" && isConvertible(f))
}

// prepareAudio adds and replaces the audio tracks. The original comes first, so that no output
// begins with the converted audio.
func (m *media) prepareAudio() error {
	switch format := m.input.aac; {
	case format.Rate == 0, m.video != nil && m.video.codec == frames.VP8: // WebM cannot hold AAC
		m.original.close()
		m.original = nil
	case m.original == nil, m.original.rate != int64(format.Rate), m.original.channels != format.Channels:
		if err := m.replace(&m.original, frames.AAC, frameio.AACCapability(format)); err != nil {
			return err
		}
	}
	if m.input.codec == "" {
		return nil
	}
	return m.prepare(&m.audio, m.input.codec)
}

func (m *media) writeAudio(ctx context.Context, f bridge.Frame) error {
	if f.Format != m.input.format {
		m.inspectAudio(f.Format)
	}
	if err := m.prepareAudio(); err != nil {
		return err
	}
	if len(f.Data) > maxAudioFrame {
		m.logDroppedAudio(f, errAudioSize)
	}
	if m.input.codec == "" && m.original == nil || len(f.Data) > maxAudioFrame {
		m.badAudio.Store(true)
		m.reportAudioLoss(nil)
		return nil
	}
	m.advance(f)
	if len(f.Data) == 0 {
		return nil
	}
	f.PTS = m.input.clock.place(f.PTS, f.Duration())
	unchanged := m.original
	if f.Format.Codec == m.input.codec {
		unchanged = m.audio
	} else if m.input.codec != "" {
		m.convert(ctx, f)
	}
	refused := false
	if unchanged != nil {
		if err := unchanged.writeAudio(f.PTS, f.Data); err != nil {
			refused = true
			m.logDroppedAudio(f, err)
		}
	}
	m.badAudio.Store(refused || m.input.codec == "")
	switch failing := m.conversion.isFailing(); {
	case refused && unchanged == m.original && m.input.codec != "" && !failing:
		m.reportAudioLoss(m.audio)
	case refused:
		m.reportAudioLoss(nil)
	case failing:
		m.reportAudioLoss(unchanged)
	}
	return nil
}

// logDroppedAudio logs the first frame of a session that is dropped for another reason than its format.
func (m *media) logDroppedAudio(f bridge.Frame, err error) {
	if !m.loggedDrop {
		m.loggedDrop = true
		m.cfg.Log.Warn("a frame of audio is dropped; later ones are not logged",
			"room", m.labels.Room, "publication", m.labels.Publication, "codec", f.Format.Codec, "bytes", len(f.Data), "err", err)
	}
}
