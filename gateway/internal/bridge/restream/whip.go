package restream

import (
	"strings"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// whipOutput is the output for WHIP. It sends each track as it is, with its pauses.
type whipOutput struct {
	video    *videoTrack
	conn     *connection
	audioEnd time.Duration // the earliest time of the next packet
}

func (o *whipOutput) audioOf(p *playout.Program) *sfu.Track {
	if rtpAudioFormat(p.AudioCodec) == nil {
		return nil
	}
	return p.Audio
}

func (o *whipOutput) mutedVideo(source *playout.Layer, now time.Duration) bridge.Frame {
	if source == nil {
		return bridge.Frame{PTS: now, DTS: now}
	}
	codec := source.Codec
	if source.BFrames {
		codec = frames.H264
	}
	o.video.clock.pending.Last.At = now
	return bridge.Frame{Format: &bridge.Format{Video: true, Codec: codec}, PTS: now, DTS: now}
}

func (o *whipOutput) start(c *connection, audioCodec string, _ time.Duration) *aacTrack {
	o.conn, o.audioEnd = c, c.origin
	c.audio = rtpAudioFormat(audioCodec)
	return nil
}

func (o *whipOutput) sendVideo(f bridge.Frame) { o.conn.queue.push(f) }

func (o *whipOutput) sendAudio(f frame, _ time.Duration) error {
	if o.conn.audio == nil || o.conn.audio.Codec != f.track.Codec {
		return errTracksChanged
	}
	if f.at >= o.audioEnd {
		o.audioEnd = f.at + max(f.track.Duration(f.data)/2, minStep)
		o.conn.queue.push(bridge.Frame{Format: o.conn.audio, PTS: f.at, DTS: f.at, Key: true, Data: f.data})
	}
	return nil
}

func (o *whipOutput) fillPauses(bool, bool, time.Duration, time.Duration) {}

func (o *whipOutput) close() {}

// rtpAudioFormat returns the format of a playout.Program's AudioCodec, or nil if WHIP cannot carry it.
func rtpAudioFormat(codec string) *bridge.Format {
	switch {
	case strings.EqualFold(codec, frames.Opus):
		return &bridge.Format{Codec: frames.Opus, Rate: playout.AudioRate, Channels: 2}
	case codec == frames.PCMU, codec == frames.PCMA:
		return &bridge.Format{Codec: codec, Rate: 8000, Channels: 1}
	}
	return nil
}
