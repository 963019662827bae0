package rtsp

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"strconv"

	"github.com/bluenviron/mediacommon/v2/pkg/bits"
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/mpeg1audio"
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/mpeg4audio"
	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/base/aac"
)

// fragments joins the payloads that have one timestamp. The reader limits their size.
type fragments struct {
	timestamp uint32
	data      []byte
}

func (f *fragments) add(timestamp uint32, b []byte) {
	if timestamp != f.timestamp {
		*f = fragments{timestamp: timestamp}
	}
	f.data = append(f.data, b...)
}

// take removes and returns the first n bytes, or nil if there are fewer.
func (f *fragments) take(n int) (b []byte) {
	if n > 0 && n <= len(f.data) {
		b, f.data = f.data[:n:n], f.data[n:]
	}
	return b
}

// aacFormat returns the format of an AudioSpecificConfig and the ticks of one frame at a clock
// rate, or nil if it is invalid.
func aacFormat(config []byte, rate int) (format *bridge.Format, ticks uint32) {
	var c mpeg4audio.AudioSpecificConfig
	if c.Unmarshal(config) != nil || c.SampleRate <= 0 {
		return nil, 0
	}
	samples, channels := int64(mpeg4audio.SamplesPerAccessUnit), cmp.Or(int(c.ChannelConfig), 2)
	if c.FrameLengthFlag {
		samples = 960
	}
	if channels == 7 { // the configuration for 7.1
		channels = 8
	}
	return &bridge.Format{Codec: bridge.AAC, Rate: c.SampleRate, Channels: channels, Config: config}, uint32(samples * int64(rate) / int64(c.SampleRate))
}

// genericAAC depacketizes RFC 3640, without interleaving.
type genericAAC struct {
	fragments
	rate                           int // of the clock
	format                         *bridge.Format
	ticks                          uint32
	sizeBits, indexBits, deltaBits int
}

// newAAC returns nil if the parameters are invalid.
func newAAC(e encoding) depacketizer {
	length := func(name string) int {
		n, _ := strconv.ParseUint(e.parameter(name), 10, 5) // at most 31
		return int(n)
	}
	a := &genericAAC{rate: e.rate, sizeBits: length("sizelength"), indexBits: length("indexlength"), deltaBits: length("indexdeltalength")}
	config, _ := hex.DecodeString(e.parameter("config"))
	if len(config) == 0 {
		config, _ = mpeg4audio.AudioSpecificConfig{Type: mpeg4audio.ObjectTypeAACLC, SampleRate: e.rate, ChannelConfig: uint8(e.channels)}.Marshal()
	}
	if a.sizeBits == 0 { // as in the mode AAC-hbr
		a.sizeBits, a.indexBits, a.deltaBits = 13, 3, 3
	}
	a.format, a.ticks = aacFormat(config, e.rate)
	if a.format == nil {
		return nil
	}
	return a
}

// followADTS takes the format from the header of a frame if the SDP has another one.
func (a *genericAAC) followADTS(frame []byte) {
	if config, _ := aac.CutADTS(frame); aac.Contradicts(config, a.format.Config) {
		a.format, a.ticks = aacFormat(config, a.rate)
	}
}

func (a *genericAAC) push(p *rtp.Packet, emit emitter) {
	if len(p.Payload) < 2 {
		return
	}
	if adts := new(mpeg4audio.ADTSPackets); p.Payload[0] == 0xff && adts.Unmarshal(p.Payload) == nil { // without AU headers
		a.followADTS(p.Payload)
		for i, frame := range *adts {
			emit(p.Timestamp+uint32(i)*a.ticks, bridge.Frame{Format: a.format, Data: frame.AU})
		}
		return
	}
	headerBits, b := int(binary.BigEndian.Uint16(p.Payload)), p.Payload[2:]
	if headerBits > 8*len(b) {
		return
	}
	a.add(p.Timestamp, b[(headerBits+7)/8:])
	timestamp := p.Timestamp
	for at, skip := 0, a.indexBits; at+a.sizeBits <= headerBits; at, skip = at+skip, a.deltaBits {
		data := a.take(int(bits.ReadBitsUnsafe(b, &at, a.sizeBits))) // a fragment states the size of the whole frame
		if data == nil {
			return
		}
		if adts := new(mpeg4audio.ADTSPackets); data[0] == 0xff && adts.Unmarshal(data) == nil && len(*adts) == 1 { // from some cameras
			a.followADTS(data)
			data = (*adts)[0].AU
		}
		emit(timestamp, bridge.Frame{Format: a.format, Data: data})
		timestamp += a.ticks
	}
}

// latm depacketizes RFC 6416 with one program and layer.
type latm struct {
	fragments
	rate   int
	inBand bool // the packets carry the configuration
	config *mpeg4audio.StreamMuxConfig
	format *bridge.Format
	ticks  uint32
}

// newLATM returns nil if the parameters are invalid.
func newLATM(e encoding) depacketizer {
	encoded, _ := hex.DecodeString(e.parameter("config"))
	l := &latm{rate: e.rate, inBand: len(encoded) == 0 || e.parameter("cpresent") == "1"}
	// The AudioSpecificConfig begins at bit 15. GStreamer omits the fields after it.
	var shifted []byte
	for i := 2; i < len(encoded); i++ {
		shifted = append(shifted, encoded[i-1]<<7|encoded[i]>>1)
	}
	if config := new(mpeg4audio.AudioSpecificConfig); config.Unmarshal(shifted) == nil && encoded[0]>>7 == 0 { // audioMuxVersion
		program := &mpeg4audio.StreamMuxConfigProgram{Layers: []*mpeg4audio.StreamMuxConfigLayer{{AudioSpecificConfig: config}}}
		l.configure(&mpeg4audio.StreamMuxConfig{NumSubFrames: uint(encoded[0] & 0x3f), Programs: []*mpeg4audio.StreamMuxConfigProgram{program}})
	}
	if l.format == nil && !l.inBand {
		return nil
	}
	return l
}

func (l *latm) configure(c *mpeg4audio.StreamMuxConfig) {
	l.config = c
	if config, _ := c.Programs[0].Layers[0].AudioSpecificConfig.Marshal(); l.format == nil || !bytes.Equal(config, l.format.Config) {
		l.format, l.ticks = aacFormat(config, l.rate)
	}
}

func (l *latm) push(p *rtp.Packet, emit emitter) {
	l.add(p.Timestamp, p.Payload)
	element := mpeg4audio.AudioMuxElement{MuxConfigPresent: l.inBand, StreamMuxConfig: l.config}
	if !p.Marker || element.Unmarshal(l.take(len(l.data))) != nil {
		return
	}
	if element.StreamMuxConfig != l.config {
		l.configure(element.StreamMuxConfig)
	}
	for i, programs := range element.Payloads {
		if data := programs[0][0]; l.format != nil && len(data) > 0 {
			emit(p.Timestamp+uint32(i)*l.ticks, bridge.Frame{Format: l.format, Data: data})
		}
	}
}

// mpegAudio depacketizes RFC 2250 section 3.5.
type mpegAudio struct {
	fragments
	rate   int
	format *bridge.Format
}

func (m *mpegAudio) push(p *rtp.Packet, emit emitter) {
	const headerSize = 4
	m.add(p.Timestamp, p.Payload[min(headerSize, len(p.Payload)):])
	var h mpeg1audio.FrameHeader
	for samples := int64(0); h.Unmarshal(m.data) == nil; samples += int64(h.SampleCount()) {
		size, channels := h.SampleCount()/8*h.Bitrate/h.SampleRate, 2 // FrameLen is wrong below 32 kHz
		if h.Padding {
			size++
		}
		if h.ChannelMode == mpeg1audio.ChannelModeMono {
			channels = 1
		}
		data := m.take(size)
		if data == nil {
			return
		}
		if m.format == nil || m.format.Rate != h.SampleRate || m.format.Channels != channels {
			m.format = &bridge.Format{Codec: bridge.MP3, Rate: h.SampleRate, Channels: channels}
		}
		emit(p.Timestamp+uint32(samples*int64(m.rate)/int64(h.SampleRate)), bridge.Frame{Format: m.format, Data: data})
	}
}
