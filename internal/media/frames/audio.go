package frames

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/sluicemedia/sluice/internal/base/aac"
	"github.com/sluicemedia/sluice/internal/media/packet"
)

// Silence returns a newly allocated frame of 20 ms of silence, in mono for G.711 and
// G.722. It returns nil if codec is not an audio codec of WebRTC.
func Silence(codec string) []byte {
	const octets = 160 // at 64 kbit/s
	switch codec {
	case Opus:
		return []byte{0xf8, 0xff, 0xfe}
	case PCMU:
		return bytes.Repeat([]byte{0xff}, octets)
	case PCMA:
		return bytes.Repeat([]byte{0xd5}, octets)
	case G722:
		return bytes.Repeat([]byte{0xfd}, octets) // the smallest step in both sub-bands
	}
	return nil
}

// HalfSilence is like [Silence] but lasts 10 ms.
func HalfSilence(codec string) []byte {
	if codec == Opus {
		return []byte{0xf0, 0xff, 0xfe}
	}
	data := Silence(codec)
	return data[:len(data)/2]
}

// Duration returns how long an audio frame of the track lasts. It returns 0 for video and for a
// malformed frame.
func (t *Track) Duration(data []byte) time.Duration {
	switch t.Codec {
	case Opus:
		return opusDuration(data)
	case AAC:
		return aac.Format{Rate: int(max(t.Rate, 1))}.FrameDuration()
	case PCMU, PCMA, G722:
		return time.Duration(len(data)/max(t.Channels, 1)) * time.Second / 8000 // 64 kbit/s
	}
	return 0
}

// opusDuration reads the TOC byte and the frame count (RFC 6716 sections 3.1 and 3.2).
func opusDuration(packet []byte) time.Duration {
	const shortest, longest = 2500 * time.Microsecond, 120 * time.Millisecond
	if len(packet) == 0 {
		return 0
	}
	var frame time.Duration
	switch config := packet[0] >> 3; {
	case config < 12: // SILK: 10, 20, 40 or 60 ms
		frame = min(4*shortest<<(config%4), longest/2)
	case config < 16: // hybrid: 10 or 20 ms
		frame = 4 * shortest << (config % 2)
	default: // CELT: 2.5, 5, 10 or 20 ms
		frame = shortest << (config % 4)
	}
	switch code := packet[0] & 3; {
	case code == 0:
		return frame
	case code < 3:
		return 2 * frame
	case len(packet) < 2:
		return 0
	}
	if total := frame * time.Duration(packet[1]&0x3f); total <= longest {
		return total
	}
	return 0
}

// audio depacketizes RFC 7587 and RFC 3551 section 4.5. Each payload is one frame, DTX
// included.
type audio struct{ track Track }

func newAudio(codec string, channels uint16) *audio {
	t := Track{Kind: "audio", Codec: codec, Channels: max(1, min(int(channels), 2))}
	if codec == Opus {
		t.Config = opusRecord(t.Channels)
	}
	return &audio{t}
}

func newAAC(rate uint32, channels uint16) (format, error) {
	config := aac.Format{Rate: int(rate), Channels: int(channels)}.Config()
	if config == nil {
		return nil, fmt.Errorf("%w: AAC with %d channels at %d Hz", ErrCodec, channels, rate)
	}
	return &audio{Track{Kind: "audio", Codec: AAC, Channels: int(channels), Config: config}}, nil
}

func (*audio) isFrameStart([]byte) bool { return true }

func (a *audio) join(packets []*packet.Packet) joinResult {
	return joinResult{data: bytes.Clone(packets[0].Payload), ok: true, hasMedia: true, track: &a.track}
}

// opusRecord builds the OpusSpecificBox (Encapsulation of Opus in ISO BMFF, section
// 4.3.2). The pre-skip is 0, because a recording starts in the middle of the encoder's
// output.
func opusRecord(channels int) []byte {
	b := []byte{0, byte(channels), 0, 0}        // version, channels, pre-skip
	b = binary.BigEndian.AppendUint32(b, 48000) // input sample rate, informational only
	return append(b, 0, 0, 0)                   // gain; mapping family: mono or stereo
}
