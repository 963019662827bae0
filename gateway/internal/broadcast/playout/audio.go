package playout

import (
	"time"
	"weak"

	"github.com/sluicemedia/sluice/internal/base/aac"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// AudioRate is the sample rate of Opus, and of AAC unless it follows an encoder's, in Hz.
const AudioRate = 48000

// AudioFrame is a frame of audio on the timeline.
type AudioFrame struct {
	At, Duration time.Duration
	Data         []byte
	Packet       PacketID
}

// PacketID tells which packet of a track a frame is. It is zero for silence, and for converted audio.
type PacketID struct {
	track     weak.Pointer[sfu.Track] // so that a track that has ended frees its packets
	timestamp uint32
}

// PacketOf returns the ID of a track's packet, given its frameio.Frame.Time.
func PacketOf(track *sfu.Track, timestamp int64) PacketID {
	return PacketID{weak.Make(track), uint32(timestamp)}
}

// At returns the ID of another packet of the same track.
func (id PacketID) At(timestamp int64) PacketID { return PacketID{id.track, uint32(timestamp)} }

func (id PacketID) isSilence() bool { return id == PacketID{} }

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
	return kindOf(a) == kindOf(b)
}
