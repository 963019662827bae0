package playout

import (
	"time"

	"github.com/sluicemedia/sluice/internal/base/aac"
	"github.com/sluicemedia/sluice/recording/frames"
)

// AudioRate is the sample rate of Opus, and of AAC unless it follows an encoder's, in Hz.
const AudioRate = 48000

// AudioFrame is a frame of audio on the timeline.
type AudioFrame struct {
	At, Duration time.Duration
	Data         []byte
}

// DefaultAAC returns the format of an output that does not follow an encoder's.
func DefaultAAC() aac.Format { return aac.Format{Rate: AudioRate, Channels: 2} }

// AACTrack describes AAC.
func AACTrack(f aac.Format) *frames.Track {
	return &frames.Track{Kind: "audio", Codec: frames.AAC, Rate: uint32(f.Rate), Channels: f.Channels, Config: f.Config()}
}

// OpusTrack describes stereo Opus.
func OpusTrack() *frames.Track {
	record := []byte{0, 2, 0, 0, 0, 0, 0xbb, 0x80, 0, 0, 0} // dOps
	return &frames.Track{Kind: "audio", Codec: frames.Opus, Rate: AudioRate, Channels: 2, Config: record}
}

// Silence returns a frame of silence for a track.
func Silence(t *frames.Track) AudioFrame {
	if t.Codec == frames.AAC {
		f := aac.Format{Rate: int(t.Rate), Channels: t.Channels}
		return AudioFrame{Data: f.Silence(), Duration: f.FrameDuration()}
	}
	return AudioFrame{Data: frames.Silence(t.Codec), Duration: SilenceDuration}
}

// SameAudio reports whether two audio tracks have the same format.
func SameAudio(a, b *frames.Track) bool {
	return a.Codec == b.Codec && a.Rate == b.Rate && a.Channels == b.Channels
}
