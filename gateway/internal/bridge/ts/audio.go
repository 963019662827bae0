package ts

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/mpeg1audio"
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/mpeg4audio"
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/opus"
	"github.com/bluenviron/mediacommon/v2/pkg/formats/mpegts/substructs"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

// maxSkipped is how many bytes may yield no frame before the audio is reported as unsupported.
const maxSkipped = 2 << 10

var (
	unreadableAudio = &bridge.Format{Codec: "unreadable audio"}
	customLayout    = &bridge.Format{Codec: "AAC with a custom channel layout"}
)

// audioSplitter finds the audio frames in PES packets, which need not be aligned with them.
//
// Its read methods take the frame at the start of b, if it is complete. They return how many bytes
// to skip, which exceeds len(b) if more are needed.
type audioSplitter struct {
	stream
	rest      []byte // an incomplete frame; its length field limits it to about 8 KiB
	skipped   int    // bytes since the last frame
	format    *bridge.Format
	refused   *bridge.Format // of those bytes, if it is known
	muxConfig *mpeg4audio.StreamMuxConfig
	pts       time.Duration // of the next frame
	frames    []bridge.Frame
}

// split appends the frames of a PES packet to out. If timed, pts is that of the first one that begins in it.
func (a *audioSplitter) split(out []bridge.Frame, payload []byte, pts time.Duration, timed bool) []bridge.Frame {
	read := a.readADTS
	switch {
	case a.latm:
		read = a.readLATM
	case a.codec == bridge.MP3:
		read = a.readMP3
	case a.codec == frames.Opus:
		read = a.readOpus
	}
	a.frames = out
	for a.rest = slices.Concat(a.rest, payload); len(a.rest) > 0; {
		if timed && len(a.rest) <= len(payload) {
			a.pts, timed = pts, false
		}
		before := len(a.frames)
		n := read(a.rest)
		if n > len(a.rest) {
			break
		}
		a.rest, a.skipped = a.rest[n:], a.skipped+n
		if len(a.frames) > before {
			a.skipped, a.refused = 0, nil
		}
	}
	if a.skipped > maxSkipped {
		a.frames = append(a.frames, bridge.Frame{Format: cmp.Or(a.refused, unreadableAudio), PTS: a.pts, DTS: a.pts})
	}
	out, a.frames = a.frames, nil
	return out
}

func (a *audioSplitter) add(data []byte, samples, rate, channels int, config []byte) {
	if f := a.format; f == nil || f.Rate != rate || f.Channels != channels || !bytes.Equal(f.Config, config) {
		a.format = &bridge.Format{Codec: a.codec, Rate: rate, Channels: channels, Config: config}
	}
	a.frames = append(a.frames, bridge.Frame{Format: a.format, PTS: a.pts, DTS: a.pts, Data: bytes.Clone(data)})
	a.pts += rtptime.Duration(int64(samples), int64(rate))
}

func (a *audioSplitter) addAAC(data []byte, c *mpeg4audio.AudioSpecificConfig) {
	config, err := c.Marshal()
	if err != nil || c.SampleRate <= 0 || len(data) == 0 {
		return
	}
	samples, channels := mpeg4audio.SamplesPerAccessUnit, int(c.ChannelConfig)
	if c.FrameLengthFlag {
		samples = 960
	}
	if channels == 7 {
		channels = 8
	}
	a.add(data, samples, c.SampleRate, channels, config)
}

// readADTS parses the header itself, because mediacommon does not tell the size of a frame that
// is incomplete or unsupported.
func (a *audioSplitter) readADTS(b []byte) int {
	if len(b) < 7 {
		return 7
	}
	header, size := 9-2*int(b[1]&1), int(b[3]&3)<<11|int(b[4])<<3|int(b[5]>>5)
	if b[0] != 0xff || b[1]&0xf6 != 0xf0 || size <= header {
		return 1
	}
	object, rate, channels := b[2]>>6+1, b[2]>>2&0x0f, b[2]&1<<2|b[3]>>6
	var c mpeg4audio.AudioSpecificConfig
	if channels == 0 {
		a.refused = customLayout
	} else if size <= len(b) && b[6]&3 == 0 && c.Unmarshal([]byte{object<<3 | rate>>1, rate<<7 | channels<<3}) == nil {
		a.addAAC(b[header:size], &c)
	}
	return size
}

func (a *audioSplitter) readLATM(b []byte) int {
	if len(b) < 3 {
		return 3
	}
	if b[0] != 0x56 || b[1]&0xe0 != 0xe0 {
		return 1
	}
	size := 3 + int(b[1]&0x1f)<<8 + int(b[2])
	e := mpeg4audio.AudioMuxElement{MuxConfigPresent: true, StreamMuxConfig: a.muxConfig}
	if size <= len(b) && e.Unmarshal(b[3:size]) == nil {
		a.muxConfig = e.StreamMuxConfig
		for _, programs := range e.Payloads {
			a.addAAC(programs[0][0], a.muxConfig.Programs[0].Layers[0].AudioSpecificConfig)
		}
	}
	return size
}

func (a *audioSplitter) readMP3(b []byte) int {
	if len(b) < 5 {
		return 5
	}
	var h mpeg1audio.FrameHeader
	if b[0] != 0xff || h.Unmarshal(b) != nil {
		return 1
	}
	// h.FrameLen is wrong for layer 3 of MPEG-2, whose frames have half the samples.
	size, channels := h.SampleCount()/8*h.Bitrate/h.SampleRate, 2
	if h.Padding {
		size++
	}
	if h.ChannelMode == mpeg1audio.ChannelModeMono {
		channels = 1
	}
	if size <= len(b) {
		a.add(b[:size], h.SampleCount(), h.SampleRate, channels, nil)
	}
	return size
}

func (a *audioSplitter) readOpus(b []byte) int {
	var unit substructs.OpusAccessUnit
	size, err := unit.Unmarshal(b)
	if err != nil {
		return len(b)
	}
	a.add(unit.Packet, int(opus.PacketDuration2(unit.Packet)), 48000, a.channels, nil)
	return size
}
