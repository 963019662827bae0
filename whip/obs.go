package whip

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/rtc/transport"
)

// retransmitsAudio reports whether a User-Agent is that of an encoder which answers NACKs for audio
// although its offer does not say so. All versions of OBS do, but 30.1 encrypts the packet twice.
func retransmitsAudio(agent string) bool {
	_, version, _ := strings.Cut(agent, "OBS-Studio/")
	var major, minor int
	if _, err := fmt.Sscanf(version, "%d.%d", &major, &minor); err != nil {
		return false
	}
	return major > 30 || major == 30 && minor >= 2
}

// trackCodec returns the codec of a track. With requestsAudio, that of audio has NACK feedback.
func trackCodec(in *transport.IncomingTrack, requestsAudio bool) webrtc.RTPCodecCapability {
	codec := in.Codec
	if requestsAudio && in.Kind == "audio" {
		codec.RTCPFeedback = append(slices.Clip(codec.RTCPFeedback), webrtc.RTCPFeedback{Type: "nack"})
	}
	return codec
}
