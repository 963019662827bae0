package rtsp

import (
	"bytes"
	"encoding/base64"
	"slices"
	"strings"
	"time"

	"github.com/bluenviron/gortsplib/v5/pkg/format/rtph264"
	"github.com/bluenviron/gortsplib/v5/pkg/format/rtph265"
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/h264"
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/h265"
	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/media/bitstream"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/nalu"
	"github.com/sluicemedia/sluice/internal/media/packet"
)

// firstSeq is the lowest Seq that a packet.Packet may have.
const firstSeq = 1 << 16

// video depacketizes the video codecs of WebRTC. After a loss it resumes at a keyframe.
type video struct {
	format    *bridge.Format
	assembler *frames.Assembler
	unit      []byte // the fragments of an unfinished NAL unit; the reader limits their size
	previous  rtp.Header
	seq       uint64 // last number given to the assembler
	lastFrame uint32 // the timestamp of the last picture with a marker
	hasFrame  bool
}

// newVideo returns nil for another codec.
func newVideo(e encoding) depacketizer {
	format := &bridge.Format{Video: true, Codec: e.name}
	var encoded []string
	for _, nal := range bitstream.Announced(bitstream.CodecOf("video/"+e.name), e.fmtp) {
		nal = trimStartCode(nal)
		if len(nal) > 0 { // some cameras include the start code
			format.ParameterSets = append(format.ParameterSets, nal)
			encoded = append(encoded, base64.StdEncoding.EncodeToString(nal))
		}
	}
	key := "sprop-parameter-sets="
	if e.name == frames.H265 {
		key = "sprop-sps=" // the assembler goes by the type of each set
	}
	codec := webrtc.RTPCodecCapability{MimeType: "video/" + e.name, ClockRate: uint32(e.rate), SDPFmtpLine: key + strings.Join(encoded, ",")}
	// Over TCP, a missing packet does not arrive later.
	assembler, err := frames.New(frames.Config{Codec: codec, Hold: time.Nanosecond, TrustMarker: true})
	if err != nil {
		return nil
	}
	return &video{format: format, assembler: assembler, seq: firstSeq}
}

func trimStartCode(nal []byte) []byte {
	return bytes.TrimPrefix(bytes.TrimPrefix(nal, []byte("\x00"+nalu.StartCode)), []byte(nalu.StartCode))
}

// detectCodec returns the codec of a track after a payload. The SDP of some cameras does not follow
// their setting. The SPS of H264 and the VPS of H265 each have a header that the other codec does not use.
func detectCodec(e encoding, payload []byte) string {
	const h264Profiles, h265VPS = "\x42\x4d\x58\x64\x6e\x7a\xf4", "\x40\x01\x0c"
	if !e.video || e.name == frames.VP8 || e.name == frames.VP9 || e.name == frames.AV1 || e.name == transportStreamName {
		return e.name
	}
	payload = trimStartCode(payload)
	if e.name != frames.H264 {
		if sps := bitstream.ScanH264(payload).SPS; len(sps) > 3 && strings.IndexByte(h264Profiles, sps[1]) >= 0 {
			return frames.H264
		}
	}
	if e.name != frames.H265 && bytes.HasPrefix(bitstream.ScanH265(payload).VPS, []byte(h265VPS)) {
		return frames.H265
	}
	return e.name
}

func (v *video) push(p *rtp.Packet, emit emitter) {
	payloads, ok := v.split(*p)
	if !ok || p.SequenceNumber != v.previous.SequenceNumber+1 {
		v.seq++ // a gap
	}
	v.previous = p.Header
	payloads = slices.DeleteFunc(payloads, v.isPrivate)
	// The assembler's time advances only with each payload, so that it
	// gives up a gap at once, but never ends a frame by a timeout.
	for i, payload := range payloads {
		v.seq++
		now := time.Unix(0, int64(v.seq))
		marker := p.Marker && i == len(payloads)-1 && !v.precedesPicture(payload)
		timestamp := p.Timestamp
		if marker {
			v.lastFrame, v.hasFrame = timestamp, true
		} else if v.hasFrame && timestamp == v.lastFrame && v.precedesPicture(payload) {
			timestamp++ // it belongs to the next picture
		}
		v.assembler.Push(&packet.Packet{Seq: v.seq, Timestamp: timestamp, Marker: marker, Payload: payload, Arrived: now})
		for u, ok := v.assembler.Next(now); ok; u, ok = v.assembler.Next(now) {
			if u.Data != nil {
				emit(uint32(u.Time), bridge.Frame{Format: v.format, Key: u.Key, Data: u.Data})
			}
		}
	}
}

// isPrivate reports whether a payload is a NAL unit of an unspecified type, in which cameras send
// their own data. Decoders ignore those.
func (v *video) isPrivate(payload []byte) bool {
	switch {
	case len(payload) == 0:
		return false
	case v.format.Codec == frames.H264:
		return nalu.H264Type(payload) == 0 || nalu.H264Type(payload) > h264.NALUTypeFUB
	}
	return v.format.Codec == frames.H265 && nalu.H265Type(payload) > h265.NALUType_PACI
}

// precedesPicture reports whether a payload is a parameter set, a delimiter or a leading SEI.
// These end no frame, although some cameras mark them.
func (v *video) precedesPicture(payload []byte) bool {
	switch {
	case len(payload) == 0:
		return false
	case v.format.Codec == frames.H264:
		t := nalu.H264Type(payload)
		return t == h264.NALUTypeSPS || t == h264.NALUTypePPS || t == h264.NALUTypeAccessUnitDelimiter || t == h264.NALUTypeSEI
	case v.format.Codec == frames.H265:
		t := nalu.H265Type(payload)
		isSet := t == h265.NALUType_VPS_NUT || t == h265.NALUType_SPS_NUT || t == h265.NALUType_PPS_NUT
		return isSet || t == h265.NALUType_AUD_NUT || t == h265.NALUType_PREFIX_SEI_NUT
	}
	return false
}

// split returns the payload or, for H264 and H265, the NAL units that it completes. Some cameras
// send several as one, with start codes between them. ok is false for a damaged packet.
func (v *video) split(p rtp.Packet) (payloads [][]byte, ok bool) {
	if v.format.Codec != frames.H264 && v.format.Codec != frames.H265 {
		return [][]byte{p.Payload}, true
	}
	p.Payload = trimStartCode(p.Payload)
	if len(p.Payload) == 0 {
		return [][]byte{p.Payload}, true
	}
	if p.Timestamp != v.previous.Timestamp || p.SequenceNumber != v.previous.SequenceNumber+1 {
		v.unit = nil
	}
	if header := v.fragmentedHeader(p.Payload); header != nil {
		return v.join(header, p.Payload[len(header):])
	}
	v.unit = nil
	// Each packet gets a new decoder, because one that has seen a unit discards the SEI of that picture.
	p.Marker = true // the assembler finds the end of the frame
	var err error
	switch {
	case v.format.Codec == frames.H264:
		payloads, _, err = new(rtph264.Decoder).Decode2(&p)
	case nalu.H265Type(p.Payload) < h265.NALUType_AggregationUnit: // the decoder would not split it
		payloads = slices.Collect(nalu.AnnexB(append([]byte(nalu.StartCode), p.Payload...)))
	default:
		payloads, _, err = new(rtph265.Decoder).Decode2(&p)
	}
	return payloads, err == nil
}

// fragmentedHeader returns the header of the NAL unit of which a payload is a fragment (RFC 6184
// section 5.8, RFC 7798 section 4.4.3), or nil for another payload.
func (v *video) fragmentedHeader(payload []byte) []byte {
	switch {
	case v.format.Codec == frames.H264 && len(payload) > 1 && nalu.H264Type(payload) == h264.NALUTypeFUA:
		return []byte{payload[0]&0x60 | payload[1]&0x1f}
	case v.format.Codec == frames.H265 && len(payload) > 2 && nalu.H265Type(payload) == h265.NALUType_FragmentationUnit:
		return []byte{payload[0]&0x81 | payload[2]&0x3f<<1, payload[1]}
	}
	return nil
}

// join adds a fragment, which begins with its FU header, and returns the units that it completes.
// Unlike gortsplib, it accepts a fragment without data, which RFC 6184 allows.
func (v *video) join(header, fragment []byte) (units [][]byte, ok bool) {
	const start, end = 0x80, 0x40
	if fragment[0]&start != 0 {
		v.unit = header
	}
	if v.unit == nil {
		return nil, false
	}
	v.unit = append(v.unit, fragment[1:]...)
	if fragment[0]&end == 0 {
		return nil, true
	}
	units, err := nalu.Split(nalu.Append(nil, v.unit))
	v.unit = nil
	return units, err == nil
}
