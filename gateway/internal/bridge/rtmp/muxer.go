package rtmp

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/nalu"
)

// sounds has the sound format of each audio codec that can be sent.
var sounds = map[string]byte{bridge.AAC: soundAAC, frames.PCMA: soundPCMA, frames.PCMU: soundPCMU, frames.Opus: soundEnhanced}

// checkFormat returns an error unless f is nil or can be sent.
func checkFormat(f *bridge.Format) error {
	if f == nil || f.Video && f.Codec == frames.H264 || !f.Video && sounds[f.Codec] != 0 {
		return nil
	}
	return fmt.Errorf("the codec %s cannot be sent by RTMP", f.Codec)
}

// muxer turns frames into messages. It puts metadata and sequence headers before the first frame,
// and again before a frame that changes them.
type muxer struct {
	audio, video *bridge.Format // the latest; nil without such a track
	describer    *frames.Describer
	picture      *frames.Track // nil until the parameter sets are known
	stale        bool          // the headers may differ from those sent
	sent         [3][]byte     // the bodies that headers returned last
	body         []byte        // reused for each frame
}

func newMuxer(audio, video *bridge.Format) *muxer {
	m := &muxer{audio: audio, describer: frames.NewDescriber(frames.H264), stale: true}
	if video != nil {
		m.setVideo(video)
	}
	return m
}

func (m *muxer) setVideo(f *bridge.Format) {
	m.video, m.stale = f, true
	var sets []byte
	for _, set := range f.ParameterSets {
		sets = nalu.Append(sets, set)
	}
	const idrSlice = 0x65 // parameter sets take effect at a slice
	m.describe(frames.Frame{Key: true, Data: nalu.Append(sets, []byte{idrSlice})})
}

func (m *muxer) describe(f frames.Frame) {
	if picture := m.describer.Describe(f, 0, 0); picture != nil {
		m.picture, m.stale = picture, true
	}
}

// encode returns messages without a stream ID, which are valid until the next call.
func (m *muxer) encode(f bridge.Frame) ([]message, error) {
	if err := checkFormat(f.Format); err != nil {
		return nil, err
	}
	if len(f.Data) > bridge.MaxFrameSize {
		return nil, errFrameSize
	}
	frame := message{kind: typeAudio, time: uint32(f.DTS.Milliseconds())}
	if f.Format.Video {
		if f.Format != m.video {
			m.setVideo(f.Format)
		}
		m.describe(frames.Frame{Key: f.Key, Data: f.Data})
		frame.kind = typeVideo
		m.body = appendVideoTag(m.body[:0], f.Key, packetFrame, uint32(f.PTS.Milliseconds())-frame.time)
	} else {
		if f.Format != m.audio {
			m.audio, m.stale = f.Format, true
		}
		m.body = appendAudioTag(m.body[:0], f.Format, packetFrame)
	}
	m.body = append(m.body, f.Data...)
	frame.body = m.body
	return append(m.headers(frame.time), frame), nil
}

// headers returns the metadata and the sequence headers that have changed.
func (m *muxer) headers(time uint32) (changed []message) {
	if !m.stale {
		return nil
	}
	m.stale = false
	for i, header := range [...]message{
		{kind: typeData, body: m.metadata()}, // at a later time, ffmpeg takes it for a track
		{kind: typeAudio, time: time, body: m.audioHeader()},
		{kind: typeVideo, time: time, body: m.videoHeader()},
	} {
		if header.body != nil && !bytes.Equal(header.body, m.sent[i]) {
			changed = append(changed, header)
		}
		m.sent[i] = header.body
	}
	return changed
}

func (m *muxer) metadata() []byte {
	data := ecmaArray{{"duration", 0}, {"fileSize", 0}}
	if m.picture != nil {
		data = append(data, ecmaArray{{"width", m.picture.Width}, {"height", m.picture.Height}}...)
	}
	if m.video != nil {
		data = append(data, property{"videocodecid", videoH264})
	}
	if a := m.audio; a != nil {
		id := int(sounds[a.Codec])
		if a.Codec == frames.Opus {
			id = int(binary.BigEndian.Uint32([]byte(opusFourCC)))
		}
		data = append(data, ecmaArray{
			{"audiocodecid", id}, {"audiosamplerate", a.Rate}, {"audiosamplesize", 16}, {"audiochannels", a.Channels}, {"stereo", a.Channels == 2},
		}...)
	}
	return appendAMF(nil, "@setDataFrame", "onMetaData", append(data, property{"encoder", "Sluice"}))
}

func (m *muxer) audioHeader() []byte {
	if m.audio == nil {
		return nil
	}
	switch b := appendAudioTag(nil, m.audio, packetHeader); m.audio.Codec {
	case bridge.AAC:
		return append(b, m.audio.Config...)
	case frames.Opus: // version 1 without pre-skip, gain and channel mapping (RFC 7845 section 5.1)
		b = append(append(b, "OpusHead"...), 1, byte(m.audio.Channels), 0, 0)
		return append(binary.LittleEndian.AppendUint32(b, opusRate), 0, 0, 0)
	}
	return nil
}

func (m *muxer) videoHeader() []byte {
	if m.picture == nil {
		return nil
	}
	return append(appendVideoTag(nil, true, packetHeader, 0), m.picture.Config...)
}

func appendAudioTag(b []byte, f *bridge.Format, packet byte) []byte {
	const rate44k, size16, stereo = 0x0c, 0x02, 0x01
	first := sounds[f.Codec] << 4
	switch {
	case f.Codec == bridge.AAC: // FLV prescribes these flags
		return append(b, first|rate44k|size16|stereo, packet)
	case f.Codec == frames.Opus:
		return append(append(b, first|packet), opusFourCC...)
	case f.Channels == 2:
		first |= stereo
	}
	return append(b, first|size16)
}

func appendVideoTag(b []byte, key bool, packet byte, offset uint32) []byte {
	frameType := byte(frameInter)
	if key {
		frameType = frameKey
	}
	return appendUint24(append(b, frameType<<4|videoH264, packet), offset)
}
