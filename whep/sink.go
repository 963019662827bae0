package whep

import (
	"strings"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/media/packet"
	"github.com/sluicemedia/sluice/internal/rtc/egress"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// sink returns the viewer's sink for a kind of media, or nil if it does not receive
// that kind.
func sink(kind string, v *egress.Viewer, sections []negotiate.ViewerSection) *sfu.Sink {
	stream := v.Stream(kind)
	if stream == nil {
		return nil
	}
	for _, section := range sections {
		if section.Kind != kind {
			continue
		}
		s := &sfu.Sink{Stream: stream, Format: section.Format, LacksProfile: section.LacksProfile}
		if freezesWithRTX(section) {
			restrictFormat(s, func(f *packet.Format) { f.RTXPayloadType, f.NACK = 0, f.NACK || f.RTXPayloadType != 0 })
		}
		return s
	}
	return nil
}

// freezesWithRTX reports whether a viewer should get lost packets again as they were, even if it has
// negotiated RTX. Once GStreamer has received RTX, it has time for only one request for each packet, and
// freezes whenever that request is lost. Its mids are a kind and a number, such as video0.
func freezesWithRTX(s negotiate.ViewerSection) bool {
	number, hasKind := strings.CutPrefix(s.MID, s.Kind)
	isGStreamer := hasKind && number != "" && strings.Trim(number, "0123456789") == ""
	// With these, the header of a retransmission may differ from the original's.
	needsRTX := s.Extensions[packet.ExtensionTransportCC] != 0 || s.Extensions[packet.ExtensionPlayoutDelay] != 0
	return isGStreamer && !needsRTX
}

// withoutRED makes a sink receive plain Opus.
func withoutRED(s *sfu.Sink) {
	restrictFormat(s, func(f *packet.Format) { f.REDPayloadType = 0 })
}

// restrictFormat changes each format that a sink has negotiated.
func restrictFormat(s *sfu.Sink, change func(*packet.Format)) {
	negotiated := s.Format
	s.Format = func(c webrtc.RTPCodecCapability) (packet.Format, bool) {
		f, ok := negotiated(c)
		change(&f)
		return f, ok
	}
}
