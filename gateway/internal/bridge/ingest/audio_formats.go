package ingest

import (
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/g711"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

// Limits of uncompressed audio.
const maxSampleRate, maxChannels = 192_000, 8

// isForwarded reports whether WebRTC carries audio of a format.
func isForwarded(f *bridge.Format) bool {
	switch f.Codec {
	case frames.Opus:
		return f.Channels <= 2
	case frames.PCMU, frames.PCMA:
		return f.Rate == 8000 && f.Channels <= 1
	case frames.G722:
		return f.Channels <= 1
	}
	return false
}

// isConvertible reports whether a converter takes audio of a format.
func isConvertible(f *bridge.Format) bool {
	switch f.Codec {
	case bridge.AAC, bridge.MP3:
		return f.Rate > 0
	case bridge.L16, frames.PCMU, frames.PCMA:
		return f.Rate > 0 && f.Rate <= maxSampleRate && f.Channels <= maxChannels
	}
	return bridge.G726Bits(f.Codec) > 0 && f.Rate == 8000 && f.Channels == 1
}

// converterTrack describes the results of converterData.
func converterTrack(f *bridge.Format) frames.Track {
	t := frames.Track{Kind: "audio", Codec: f.Codec, Rate: uint32(f.Rate), Channels: f.Channels, Config: f.Config}
	if t.Codec == frames.PCMU || t.Codec == frames.PCMA {
		t.Codec = bridge.L16
	}
	return t
}

// converterData returns a frame for ffmpeg. It expands G.711, which package matroska writes only at 8 kHz.
func converterData(f bridge.Frame) []byte {
	switch f.Format.Codec {
	case frames.PCMU:
		var samples g711.Mulaw
		samples.Unmarshal(f.Data)
		return samples
	case frames.PCMA:
		var samples g711.Alaw
		samples.Unmarshal(f.Data)
		return samples
	}
	return f.Data
}
