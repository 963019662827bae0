package matroska

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

// maxTracks is the largest track number that fits in one byte of a block.
const maxTracks = 126

// opusPreRoll is how much audio a player must decode before a seek target (RFC 7845
// section 4.6).
const opusPreRoll = 80 * time.Millisecond

// Codecs that only streams use.
const (
	l16  = "L16" // uncompressed audio (RFC 3551 section 4.5.11)
	mp3  = "MP3"
	g726 = "G726-" // followed by the rate in kbit/s
)

// codecIDs maps codecs to their IDs in the Matroska codec registry.
var codecIDs = map[string]string{
	frames.H264: "V_MPEG4/ISO/AVC",
	frames.H265: "V_MPEGH/ISO/HEVC",
	frames.VP8:  "V_VP8",
	frames.VP9:  "V_VP9",
	frames.AV1:  "V_AV1",
	frames.Opus: "A_OPUS",
	frames.PCMU: "A_MS/ACM",
	frames.PCMA: "A_MS/ACM",
	frames.G722: "A_MS/ACM",
	l16:         "A_PCM/INT/BIG",
	frames.AAC:  "A_AAC",
	mp3:         "A_MPEG/L3",
	g726 + "16": "A_MS/ACM",
	g726 + "24": "A_MS/ACM",
	g726 + "32": "A_MS/ACM",
	g726 + "40": "A_MS/ACM",
}

// waveFormats describe the codecs that Matroska knows only by their WAVE format tags. G.722 is
// sampled at 16 kHz although its RTP clock has 8 kHz (RFC 3551 section 4.5.2).
var waveFormats = map[string]struct{ tag, rate, bits uint32 }{
	frames.PCMU: {0x0007, 8000, 8},
	frames.PCMA: {0x0006, 8000, 8},
	frames.G722: {0x028F, 16000, 4},
	g726 + "16": {0x0045, 8000, 2},
	g726 + "24": {0x0045, 8000, 3},
	g726 + "32": {0x0045, 8000, 4},
	g726 + "40": {0x0045, 8000, 5},
}

// appendTracks appends a TrackEntry for each track. durations holds the typical frame
// duration of the tracks where it is known.
func appendTracks(b []byte, tracks []frames.Track, durations map[int]time.Duration) ([]byte, error) {
	if len(tracks) == 0 || len(tracks) > maxTracks {
		return nil, fmt.Errorf("matroska: %d tracks: want 1 to %d", len(tracks), maxTracks)
	}
	for i, t := range tracks {
		var err error
		if b, err = appendTrack(b, i+1, t, durations[i]); err != nil {
			return nil, fmt.Errorf("matroska: track %d: %w", i, err)
		}
	}
	return b, nil
}

func appendTrack(b []byte, number int, t frames.Track, duration time.Duration) ([]byte, error) {
	codec, ok := codecIDs[t.Codec]
	if !ok {
		return nil, fmt.Errorf("codec %q is not supported in Matroska", t.Codec)
	}
	b, entry := beginElement(b, idTrackEntry)
	b = appendUint(b, idTrackNumber, uint64(number), 1)
	b = appendUint(b, idTrackUID, uint64(number), 1)
	b = appendUint(b, idFlagLacing, 0, 1)
	b = appendString(b, idLanguage, "und")
	b = appendString(b, idCodecID, codec)
	if duration > 0 {
		b = appendUint(b, idDefaultDuration, uint64(duration), 8)
	}
	switch t.Codec {
	case frames.Opus:
		head, err := opusHead(t)
		if err != nil {
			return nil, err
		}
		b = appendAudio(appendOpus(b, head), t, 48000)
	case frames.PCMU, frames.PCMA, frames.G722, g726 + "16", g726 + "24", g726 + "32", g726 + "40":
		b = appendAudio(appendBytes(b, idCodecPrivate, waveFormat(t)), t, waveFormats[t.Codec].rate)
	case frames.AAC:
		b = appendAudio(appendBytes(b, idCodecPrivate, t.Config), t, t.Rate)
	case l16, mp3:
		b = appendAudio(b, t, t.Rate)
	case frames.H264, frames.H265, frames.AV1:
		if len(t.Config) == 0 {
			return nil, errors.New("no configuration record")
		}
		b = appendVideo(appendBytes(b, idCodecPrivate, t.Config), t)
	default: // VP8 and VP9 carry their configuration in the frames
		b = appendVideo(b, t)
	}
	endElement(b, entry)
	return b, nil
}

func appendVideo(b []byte, t frames.Track) []byte {
	b = appendUint(b, idTrackType, 1, 1)
	b, video := beginElement(b, idVideo)
	b = appendUint(b, idPixelWidth, uint64(t.Width), 4)
	b = appendUint(b, idPixelHeight, uint64(t.Height), 4)
	if width, height := t.PixelAspect(); width != height { // without these, players take the pixels as square
		const aspectRatio = 3
		b = appendUint(b, idDisplayWidth, uint64(t.Width*width), 4)
		b = appendUint(b, idDisplayHeight, uint64(t.Height*height), 4)
		b = appendUint(b, idDisplayUnit, aspectRatio, 1)
	}
	if c := t.OuterColor(); c.Range != 0 {
		var color int
		b, color = beginElement(b, idColor)
		b = appendUint(b, idMatrix, uint64(c.Matrix), 1)
		b = appendUint(b, idRange, uint64(c.Range), 1)
		b = appendUint(b, idTransfer, uint64(c.Transfer), 1)
		b = appendUint(b, idPrimaries, uint64(c.Primaries), 1)
		endElement(b, color)
	}
	if t.Rotation != 0 {
		var projection int
		b, projection = beginElement(b, idProjection)
		// The roll is counterclockwise, from -180 to 180 degrees.
		b = appendFloat(b, idProjectionPoseRoll, math.Remainder(-float64(t.Rotation), 360))
		endElement(b, projection)
	}
	endElement(b, video)
	return b
}

func appendOpus(b, head []byte) []byte {
	// Players subtract the codec delay from the timestamps. It is 0 for audio from RTP,
	// which does not signal it.
	delay := time.Duration(binary.LittleEndian.Uint16(head[10:])) * time.Second / 48000
	b = appendBytes(b, idCodecPrivate, head)
	b = appendUint(b, idCodecDelay, uint64(delay), 8)
	return appendUint(b, idSeekPreRoll, uint64(opusPreRoll), 8)
}

func appendAudio(b []byte, t frames.Track, rate uint32) []byte {
	b = appendUint(b, idTrackType, 2, 1)
	b, audio := beginElement(b, idAudio)
	b = appendFloat(b, idSamplingFrequency, float64(rate))
	b = appendUint(b, idChannels, uint64(max(t.Channels, 1)), 1)
	if t.Codec == l16 {
		b = appendUint(b, idBitDepth, 16, 1)
	}
	endElement(b, audio)
	return b
}

// opusHead converts MP4's dOps to the identification header of RFC 7845 section 5.1,
// which has the same fields in little-endian order. Without a dOps it uses only the
// channel count.
func opusHead(t frames.Track) ([]byte, error) {
	c := t.Config
	if c == nil {
		c = []byte{0, byte(max(t.Channels, 1)), 0, 0, 0, 0, 0xBB, 0x80, 0, 0, 0}
	}
	if len(c) < 11 || c[0] != 0 {
		return nil, errors.New("invalid Opus configuration record")
	}
	h := append([]byte("OpusHead"), 1, c[1])
	h = binary.LittleEndian.AppendUint16(h, binary.BigEndian.Uint16(c[2:]))
	h = binary.LittleEndian.AppendUint32(h, binary.BigEndian.Uint32(c[4:]))
	h = binary.LittleEndian.AppendUint16(h, binary.BigEndian.Uint16(c[8:]))
	return append(h, c[10:]...), nil
}

// waveFormat builds a WAVEFORMATEXTENSIBLE. The shorter WAVEFORMATEX has no channel
// layout, which makes ffmpeg warn that it is guessing one.
func waveFormat(t frames.Track) []byte {
	f, le := waveFormats[t.Codec], binary.LittleEndian
	channels, layout := uint16(1), uint32(4) // front centre
	if t.Channels > 1 {
		channels, layout = 2, 3 // front left and right
	}
	b := le.AppendUint16(nil, 0xFFFE)
	b = le.AppendUint16(b, channels)
	b = le.AppendUint32(b, f.rate)
	b = le.AppendUint32(b, f.rate*f.bits/8*uint32(channels)) // bytes per second
	b = le.AppendUint16(b, channels)                         // block alignment
	b = le.AppendUint16(b, uint16(f.bits))
	b = le.AppendUint16(b, 22) // bytes that follow
	b = le.AppendUint16(b, uint16(f.bits))
	b = le.AppendUint32(b, layout)
	// The tag as a GUID: RFC 2361 section 4.
	return append(le.AppendUint32(b, f.tag), "\x00\x00\x10\x00\x80\x00\x00\xAA\x00\x38\x9B\x71"...)
}
