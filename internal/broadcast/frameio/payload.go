package frameio

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/pion/rtp/codecs"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/recording/frames"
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
	case frames.PCMU, frames.PCMA:
		c.MimeType, c.ClockRate = "audio/"+codec, 8000
	default:
		return webrtc.RTPCodecCapability{}, false
	}
	return c, true
}

// payloader cuts the frames of one track into RTP payloads.
type payloader struct {
	mimeType string
	picture  uint16 // VP8 picture ID
	h264     codecs.H264Payloader
	vp9      codecs.VP9Payloader
	av1      codecs.AV1Payloader
}

func (p *payloader) is(mimeType string) bool { return strings.EqualFold(p.mimeType, mimeType) }

func (p *payloader) isAudio() bool {
	return p.is(webrtc.MimeTypeOpus) || p.is(webrtc.MimeTypePCMU) || p.is(webrtc.MimeTypePCMA)
}

// split returns the RTP payloads of a frame. They do not refer to data.
func (p *payloader) split(data []byte) (payloads [][]byte, err error) {
	switch {
	case len(data) == 0:
		return nil, errors.New("empty frame")
	case p.is(webrtc.MimeTypeH264):
		nals, err := SplitNALs(data)
		return p.splitH264(nals), err
	case p.is(webrtc.MimeTypeH265):
		nals, err := SplitNALs(data)
		return splitH265(nals), err
	case p.is(webrtc.MimeTypeVP8):
		// pion's payloader changes the width of the picture ID while it counts, but a
		// viewer's IDs must continue across layer switches (RFC 7741 section 4.2).
		p.picture++
		descriptor := []byte{0x90, 0x80, 0x80 | byte(p.picture>>8), byte(p.picture)}
		for piece := range slices.Chunk(data, maxPayload-len(descriptor)) {
			payloads = append(payloads, slices.Concat(descriptor, piece))
			descriptor[0] = 0x80 // not the start of the frame
		}
		return payloads, nil
	case p.is(webrtc.MimeTypeVP9):
		return p.vp9.Payload(maxPayload, data), nil
	case p.is(webrtc.MimeTypeAV1):
		return p.av1.Payload(maxPayload, data), nil
	case !p.isAudio():
		return nil, fmt.Errorf("codec %s is not supported", p.mimeType)
	case len(data) > maxPayload:
		return nil, fmt.Errorf("audio frame of %d bytes: the limit is %d", len(data), maxPayload)
	}
	return [][]byte{slices.Clone(data)}, nil
}

func (p *payloader) splitH264(nals [][]byte) (payloads [][]byte) {
	const sps, pps = 7, 8
	var counts [32]int
	for _, nal := range nals {
		counts[nal[0]&0x1f]++
	}
	// pion aggregates exactly one SPS and one PPS, and would lose any others.
	p.h264.DisableStapA = counts[sps] != 1 || counts[pps] != 1
	for _, nal := range nals {
		payloads = append(payloads, p.h264.Payload(maxPayload, nal)...)
	}
	return payloads
}

// splitH265 returns single NAL unit packets and fragmentation units (RFC 7798 section 4.4).
func splitH265(nals [][]byte) (payloads [][]byte) {
	const fragment, start, end = 49, 0x80, 0x40
	for _, nal := range nals {
		if len(nal) <= maxPayload {
			payloads = append(payloads, slices.Clone(nal))
			continue
		}
		header := []byte{nal[0]&0x81 | fragment<<1, nal[1], start | nal[0]>>1&0x3f}
		for piece := range slices.Chunk(nal[2:], maxPayload-len(header)) {
			payloads = append(payloads, slices.Concat(header, piece))
			header[2] &^= start
		}
		payloads[len(payloads)-1][2] |= end
	}
	return payloads
}
