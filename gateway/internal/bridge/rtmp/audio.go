package rtmp

import (
	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/base/aac"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

// Sound formats, in the upper half of the first byte of an audio message.
const (
	soundPCMA     = 7
	soundPCMU     = 8
	soundEnhanced = 9
	soundAAC      = 10
)

const (
	opusFourCC = "Opus"
	opusRate   = 48000
	// maxUndescribed is the number of frames, about a second, that are dropped while the format
	// is unknown. After them the codec is reported as not supported.
	maxUndescribed = 50
)

var (
	audioCodecs = [16]string{
		0: "PCM", 1: "ADPCM", 2: bridge.MP3, 3: "PCM", 4: "Nellymoser", 5: "Nellymoser", 6: "Nellymoser",
		soundPCMA: frames.PCMA, soundPCMU: frames.PCMU, soundAAC: bridge.AAC, 11: "Speex", 14: bridge.MP3,
	}
	audioFourCCs = map[string]string{
		"mp4a": bridge.AAC, ".mp3": bridge.MP3, opusFourCC: frames.Opus, "ac-3": "AC-3", "ec-3": "E-AC-3", "fLaC": "FLAC",
	}
)

// audioTrack turns audio messages into frames.
type audioTrack struct {
	track
	undescribed int
}

func (a *audioTrack) decode(body []byte) (f bridge.Frame, err error) {
	sound := body[0] >> 4
	t := tag{rest: body[1:], codec: audioCodecs[sound], packet: packetFrame}
	switch sound {
	case soundEnhanced:
		t.readEnhanced(int(body[0]&15), packetAudioMultitrack, audioFourCCs)
	case soundAAC:
		t.packet = t.number(1)
	}
	if ok, err := a.selects(&t); !ok {
		return f, err
	}
	if t.packet == packetHeader {
		a.configure(t.rest)
		return f, nil
	}
	data := a.inspect(body[0], t.rest)
	if a.format == nil {
		a.undescribed++
		if a.undescribed <= maxUndescribed {
			return f, nil
		}
		a.setFormat(bridge.Format{Codec: a.codec + " without a valid header"})
	}
	return bridge.Frame{Format: a.format, Key: true, Data: data}, nil
}

// configure applies a sequence header, unless it is invalid.
func (a *audioTrack) configure(header []byte) {
	switch a.codec {
	case bridge.AAC:
		if rate, channels := parseAACConfig(header); rate > 0 {
			a.setFormat(bridge.Format{Codec: a.codec, Rate: rate, Channels: channels, Config: header})
		}
	case frames.Opus:
		a.setFormat(opusFormat(header))
	}
}

// inspect takes the format from a frame if the codec allows that, and returns the frame's data.
func (a *audioTrack) inspect(flags byte, data []byte) []byte {
	switch a.codec {
	case bridge.AAC:
		if config, raw := aac.CutADTS(data); config != nil { // FLV does not allow that
			if a.format == nil || aac.Contradicts(config, a.format.Config) {
				a.configure(config)
			}
			return raw
		}
	case bridge.MP3: // the flags cannot state 48 kHz
		if rate, channels := parseMP3Header(data); rate > 0 {
			a.setFormat(bridge.Format{Codec: a.codec, Rate: rate, Channels: channels})
		}
	case frames.Opus:
		if a.format == nil {
			a.configure(nil)
		}
	case frames.PCMA, frames.PCMU:
		a.setFormat(bridge.Format{Codec: a.codec, Rate: 8000, Channels: 1 + int(flags&1)})
	default:
		a.setFormat(bridge.Format{Codec: a.codec})
	}
	return data
}

// opusFormat reads an identification header (RFC 7845 section 5.1). Stereo needs none.
func opusFormat(header []byte) bridge.Format {
	const channelCount, mappingFamily, streamCount = 9, 18, 19
	f := bridge.Format{Codec: frames.Opus, Rate: opusRate, Channels: 2}
	if len(header) > mappingFamily {
		f.Channels = max(int(header[channelCount]), 1)
	}
	if f.Channels > 2 || len(header) > streamCount && header[mappingFamily] != 0 && header[streamCount] > 1 {
		f.Codec = "multistream Opus"
	}
	return f
}

// parseMP3Header returns a rate of 0 unless a frame begins with a header of MPEG-1, 2 or 2.5.
func parseMP3Header(frame []byte) (rate, channels int) {
	if len(frame) < 4 || frame[0] != 0xff || frame[1] < 0xe0 {
		return 0, 0
	}
	version, frequency, mode := frame[1]>>3&3, frame[2]>>2&3, frame[3]>>6
	return [4]int{11025, 12000, 8000, 0}[frequency] * [4]int{1, 0, 2, 4}[version], [4]int{2, 2, 2, 1}[mode]
}
