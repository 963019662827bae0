package rtc

import (
	"fmt"
	"strings"

	"github.com/pion/webrtc/v4"
)

// pulledCodecs returns the codecs that Pull offers, in order of preference.
func pulledCodecs() []webrtc.RTPCodecCapability {
	codecs := []webrtc.RTPCodecCapability{
		{MimeType: webrtc.MimeTypeOpus, ClockRate: 48000, Channels: 2, SDPFmtpLine: "minptime=10;useinbandfec=1;stereo=1"},
		{MimeType: webrtc.MimeTypePCMU, ClockRate: 8000},
		{MimeType: webrtc.MimeTypePCMA, ClockRate: 8000},
	}
	video := func(mimeType, parameters string) {
		codecs = append(codecs, webrtc.RTPCodecCapability{MimeType: mimeType, ClockRate: 90000, SDPFmtpLine: parameters})
	}
	for _, profile := range []string{"42e0", "4200", "4d00", "6400", "640c"} {
		video(webrtc.MimeTypeH264, "level-asymmetry-allowed=1;packetization-mode=1;profile-level-id="+profile+"1f")
	}
	video(webrtc.MimeTypeVP8, "")
	video(webrtc.MimeTypeVP9, "profile-id=0")
	video(webrtc.MimeTypeAV1, "")
	video(webrtc.MimeTypeH265, "")
	return codecs
}

// newMediaEngine offers the codecs with NACK but without RTX, whose packets pion's NACK
// generator does not see.
func newMediaEngine(codecs []webrtc.RTPCodecCapability) (*webrtc.MediaEngine, error) {
	media := &webrtc.MediaEngine{}
	static := map[string]webrtc.PayloadType{webrtc.MimeTypePCMU: 0, webrtc.MimeTypePCMA: 8} // RFC 3551 section 6
	for i, codec := range codecs {
		payloadType, ok := static[codec.MimeType]
		if !ok {
			payloadType = webrtc.PayloadType(96 + i)
		}
		kind := kindOf(codec)
		codec.RTCPFeedback = []webrtc.RTCPFeedback{{Type: "nack"}}
		if kind == webrtc.RTPCodecTypeVideo {
			codec.RTCPFeedback = []webrtc.RTCPFeedback{{Type: "nack"}, {Type: "nack", Parameter: "pli"}, {Type: "ccm", Parameter: "fir"}}
		}
		if err := media.RegisterCodec(webrtc.RTPCodecParameters{RTPCodecCapability: codec, PayloadType: payloadType}, kind); err != nil {
			return nil, fmt.Errorf("register %s: %w", codec.MimeType, err)
		}
	}
	if err := media.RegisterHeaderExtension(webrtc.RTPHeaderExtensionCapability{URI: colorURI}, webrtc.RTPCodecTypeVideo); err != nil {
		return nil, fmt.Errorf("register the color-space extension: %w", err)
	}
	return media, nil
}

const colorURI = "http://www.webrtc.org/experiments/rtp-hdrext/color-space"

// colorID returns the negotiated ID of the color-space extension, or 0.
func colorID(extensions []webrtc.RTPHeaderExtensionParameter) uint8 {
	for _, e := range extensions {
		if e.URI == colorURI {
			return uint8(e.ID)
		}
	}
	return 0
}

func kindOf(codec webrtc.RTPCodecCapability) webrtc.RTPCodecType {
	kind, _, _ := strings.Cut(codec.MimeType, "/")
	return webrtc.NewRTPCodecType(kind)
}
