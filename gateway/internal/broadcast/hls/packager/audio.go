package packager

import (
	"cmp"
	"context"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/base/aac"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// audioFormat returns the rate and channels of an audio rendition.
func (r *rendition) audioFormat() aac.Format { return cmp.Or(r.Original, playout.DefaultAAC()) }

// newAudioRendition returns the rendition for the program's audio, or nil if it cannot be packaged.
// Its format never changes.
func (p *pipeline) newAudioRendition() *rendition {
	r := &rendition{Name: "audio", Codec: frames.AAC, Audio: true, Bitrate: playout.AACBitrate}
	switch format, isOriginal := p.program.AACFormat(); {
	case isOriginal:
		r.Original = format
	case p.canEncode && (p.program.HasAudio() || p.program.AudioCodec != ""):
	case p.program.hasOpus():
		r.Codec, r.Bitrate = frames.Opus, 0
	default:
		return nil
	}
	return r
}

// assignAudio reads the program's audio, if it can be packaged. Audio that the publisher has
// only announced is silence.
func (p *pipeline) assignAudio(ctx context.Context) error {
	p.audioInput = nil
	if p.pacer == nil {
		r := p.newAudioRendition()
		if r == nil {
			return nil
		}
		if err := p.addAudio(r); err != nil {
			return err
		}
		if p.started {
			p.muxer.window.update(p.register)
		}
	}
	if track := p.audioFor(p.muxer.sound); track != nil {
		p.audioInput = p.inputs.open(ctx, track)
	}
	return nil
}

// audioFor returns the program's track that a rendition can take, or nil.
func (p *pipeline) audioFor(r *rendition) *sfu.Track {
	switch {
	case r.Codec == frames.AAC:
		return p.program.AudioForAAC(r.audioFormat(), p.canEncode)
	case p.program.hasOpus():
		return p.program.Audio
	}
	return nil
}

// isAudioIdle reports whether the audio is muted or absent.
func (p *pipeline) isAudioIdle() bool { return p.audioInput == nil || p.program.AudioMuted }

func (p *pipeline) addAudio(r *rendition) error {
	output := playout.OpusTrack()
	if r.Codec == frames.AAC {
		output = playout.AACTrack(r.audioFormat())
	}
	encoding := false // the last frame went to the encoder
	queue, err := newAudioQueue(output, func(d time.Duration) {
		if encoding {
			p.silence.AddEncoder(d)
		} else if !p.isAudioIdle() { // otherwise only the pacer's own silence was late
			p.silence.AddLate(d)
		}
	})
	if err != nil {
		return err
	}
	write := func(track *frames.Track, f playout.AudioFrame) {
		encoding = p.encoder != nil && p.encoder.Write(track, f)
		if !encoding {
			queue.push(f, p.now())
		}
	}
	p.muxer.audio, p.muxer.sound, p.pacer = queue, r, playout.NewAudioPacer(p.now(), output, write, p.silence.AddLate)
	if r.Codec == frames.AAC && p.canEncode {
		p.encoder = p.cfg.AAC.NewEncoder(p.cfg.Room, output, 0)
		p.encoded, p.pacer.Dropped = p.encoder.Frames(), p.encoder.Skip
	}
	return nil
}
