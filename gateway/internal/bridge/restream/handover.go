package restream

import (
	"context"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
)

// Handover describes a connection that was stopped before its stream had ended. With it, another
// Push, also on another node, connects without a publisher for the rest of the reconnect window.
// The zero value describes none.
type Handover struct {
	LastLive time.Time `json:"last_live"` // when the stream last had a publisher

	VideoCodec string `json:"video_codec"` // "" if the connection began without a source of video
	Width      int    `json:"width"`
	Height     int    `json:"height"`

	AudioCodec string `json:"audio_codec"` // "" without audio
	Rate       int    `json:"rate"`
	Channels   int    `json:"channels"`
}

// canResume reports whether the destination has a handover whose reconnect window is still open.
func (d *destination) canResume() bool {
	return !d.handover.LastLive.IsZero() && time.Since(d.handover.LastLive) < d.ReconnectWindow(d.room)
}

// audioBacklog returns how far back a new audio input begins: as far as a cached keyframe may, but
// after what the connection of the handover can have sent.
func (d *destination) audioBacklog() time.Duration {
	return min(max(time.Since(d.handover.LastLive)-refreshInterval-tickInterval, 0), playout.LateSwitch)
}

// describe returns the Handover of a pipeline that has started.
func (p *pipeline) describe() Handover {
	h := Handover{LastLive: p.inputs.Epoch.Add(p.lastLive), Width: p.video.size.width, Height: p.video.size.height}
	if !p.audioOnly {
		h.VideoCodec = p.conn.video.Codec
	}
	if audio := p.conn.audio; audio != nil {
		h.AudioCodec, h.Rate, h.Channels = audio.Codec, audio.Rate, audio.Channels
	}
	return h
}

// resume starts a connection with the tracks of the handover, so that the publisher can return to it.
func (p *pipeline) resume(ctx context.Context, now time.Duration) {
	h := p.handover
	var source *playout.Layer
	if h.VideoCodec != "" {
		source = &playout.Layer{Codec: h.VideoCodec, Width: h.Width, Height: h.Height}
	}
	p.program.AudioCodec = h.AudioCodec
	p.startMuted(ctx, source, now)
}
