package packager

import (
	"cmp"
	"context"
	"time"

	"github.com/sluicemedia/sluice/internal/base/aac"
	"github.com/sluicemedia/sluice/internal/media/playout"
	"github.com/sluicemedia/sluice/recording/frames"
	"github.com/sluicemedia/sluice/sfu"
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
		if err := p.addAudio(ctx, r); err != nil {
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

func (p *pipeline) addAudio(ctx context.Context, r *rendition) error {
	output := playout.OpusTrack()
	if r.Codec == frames.AAC {
		output = playout.AACTrack(r.audioFormat())
	}
	encoding := false // the last frame went to the encoder
	queue, err := newAudioQueue(output, func(d time.Duration) {
		if encoding {
			p.silence.addEncoder(d)
		} else if !p.isAudioIdle() { // otherwise only the pacer's own silence was late
			p.silence.addLate(d)
		}
	})
	if err != nil {
		return err
	}
	var encoder *playout.AACEncoder
	first := output
	if r.Codec == frames.AAC && p.canEncode {
		encoder = playout.NewAACEncoder(output, p.cfg.FFmpeg, "HLS audio", p.muxer.window.account, p.cfg.Log)
		p.encoder.Go(func() { encoder.Run(ctx) })
		p.encoded = encoder.Frames()
		if r.Original.Rate == 0 && p.program.Original == nil { // so that ffmpeg runs when the audio begins
			first = playout.OpusTrack()
		}
	}
	write := func(track *frames.Track, f playout.AudioFrame) {
		encoding = encoder != nil && encoder.Write(track, f)
		if !encoding {
			queue.push(f, p.now())
		}
	}
	p.muxer.audio, p.muxer.sound, p.pacer = queue, r, playout.NewAudioPacer(p.now(), first, write, p.silence.addLate)
	return nil
}
