package frameio

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/pion/rtp/codecs"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/base/aac"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/nalu"
)

// Capability returns the RTP format of a codec of package frames, or false if a Source
// cannot packetize it.
func Capability(codec string) (webrtc.RTPCodecCapability, bool) {
	c := webrtc.RTPCodecCapability{MimeType: "video/" + codec, ClockRate: 90000}
	switch codec {
	case frames.H264: // the SFU takes the real profile from the SPS
		c.SDPFmtpLine = "level-asymmetry-allowed=1;packetization-mode=1;profile-level-id=42e01f"
	case frames.VP9:
		c.SDPFmtpLine = "profile-id=0"
	case frames.H265, frames.VP8, frames.AV1:
	case frames.Opus:
		c.MimeType, c.ClockRate, c.Channels, c.SDPFmtpLine = webrtc.MimeTypeOpus, 48000, 2, "minptime=10;useinbandfec=1;stereo=1;sprop-stereo=1"
	case frames.PCMU, frames.PCMA, frames.G722:
		c.MimeType, c.ClockRate = "audio/"+codec, 8000
	default:
		return webrtc.RTPCodecCapability{}, false
	}
	return c, true
}

const mimeTypeAAC = "audio/" + frames.AAC

// AACCapability is like Capability for a track that only outputs and other nodes read.
func AACCapability(f aac.Format) webrtc.RTPCodecCapability {
	return webrtc.RTPCodecCapability{MimeType: mimeTypeAAC, ClockRate: uint32(f.Rate), Channels: uint16(f.Channels)}
}

// payloader cuts the frames of one track into RTP payloads.
type payloader struct {
	mimeType string
	// emit receives each payload in two parts, which it must not keep.
	emit    func(header, body []byte)
	header  []byte // reused
	picture uint16 // VP8 picture ID
	vp9     codecs.VP9Payloader
	av1     codecs.AV1Payloader
}

func (p *payloader) is(mimeType string) bool { return strings.EqualFold(p.mimeType, mimeType) }

func (p *payloader) isAudio() bool {
	return p.is(webrtc.MimeTypeOpus) || p.is(webrtc.MimeTypePCMU) || p.is(webrtc.MimeTypePCMA) || p.is(webrtc.MimeTypeG722) || p.is(mimeTypeAAC)
}

// split emits the RTP payloads of a frame, or nothing if it returns an error.
func (p *payloader) split(data []byte) error {
	switch {
	case len(data) == 0:
		return errors.New("empty frame")
	case p.is(webrtc.MimeTypeH264):
		nals, err := nalu.Split(data)
		p.splitH264(nals)
		return err
	case p.is(webrtc.MimeTypeH265):
		nals, err := nalu.Split(data)
		p.splitH265(nals)
		return err
	case p.is(webrtc.MimeTypeVP8):
		// pion's payloader changes the width of the picture ID while it counts, but a
		// viewer's IDs must continue across layer switches (RFC 7741 section 4.2).
		p.picture++
		p.header = append(p.header[:0], 0x90, 0x80, 0x80|byte(p.picture>>8), byte(p.picture))
		for piece := range slices.Chunk(data, maxPayload-len(p.header)) {
			p.emit(p.header, piece)
			p.header[0] = 0x80 // not the start of the frame
		}
	case p.is(webrtc.MimeTypeVP9):
		p.emitAll(p.vp9.Payload(maxPayload, data))
	case p.is(webrtc.MimeTypeAV1):
		p.emitAll(p.av1.Payload(maxPayload, data))
	case !p.isAudio():
		return fmt.Errorf("codec %s is not supported", p.mimeType)
	case p.is(mimeTypeAAC) && len(data) <= aac.MaxFrameSize: // it is never sent in a datagram
		p.emit(nil, data)
	case len(data) > maxPayload:
		return fmt.Errorf("audio frame of %d bytes: the limit is %d", len(data), maxPayload)
	default:
		p.emit(nil, data)
	}
	return nil
}

func (p *payloader) emitAll(payloads [][]byte) {
	for _, payload := range payloads {
		p.emit(nil, payload)
	}
}

// splitH264 follows RFC 6184 sections 5.6 to 5.8. It aggregates only an SPS with the next PPS.
func (p *payloader) splitH264(nals [][]byte) {
	const sps, pps, delimiter, filler, aggregate, fragment = 7, 8, 9, 12, 24, 28
	for len(nals) > 0 {
		nal, nalType := nals[0], nals[0][0]&0x1f
		nals = nals[1:]
		switch {
		case nalType == delimiter, nalType == filler:
		case nalType == sps && len(nals) > 0 && nals[0][0]&0x1f == pps && 5+len(nal)+len(nals[0]) <= maxPayload:
			p.header = binary.BigEndian.AppendUint16(append(p.header[:0], 0x60|aggregate), uint16(len(nal)))
			p.header = binary.BigEndian.AppendUint16(append(p.header, nal...), uint16(len(nals[0])))
			p.emit(p.header, nals[0])
			nals = nals[1:]
		case len(nal) <= maxPayload:
			p.emit(nil, nal)
		default:
			p.fragment(nal[1:], nal[0]&0x60|fragment, nalType)
		}
	}
}

// splitH265 follows RFC 7798 section 4.4, without aggregation.
func (p *payloader) splitH265(nals [][]byte) {
	const fragment = 49
	for _, nal := range nals {
		if len(nal) <= maxPayload {
			p.emit(nil, nal)
		} else {
			p.fragment(nal[2:], nal[0]&0x81|fragment<<1, nal[1], nal[0]>>1&0x3f)
		}
	}
}

// fragment emits fragmentation units. The last byte of the header gets their start and end bits.
func (p *payloader) fragment(body []byte, header ...byte) {
	const start, end = 0x80, 0x40
	p.header = append(p.header[:0], header...)
	flags, size := &p.header[len(header)-1], maxPayload-len(header)
	for *flags |= start; len(body) > size; body = body[size:] {
		p.emit(p.header, body[:size])
		*flags &^= start
	}
	*flags |= end
	p.emit(p.header, body)
}
