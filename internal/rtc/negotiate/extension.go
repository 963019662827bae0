package negotiate

import (
	"slices"
	"strconv"
	"strings"

	"github.com/pion/sdp/v3"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

const (
	uriMID         = "urn:ietf:params:rtp-hdrext:sdes:mid"
	uriTransportCC = "http://www.ietf.org/id/draft-holmer-rmcat-transport-wide-cc-extensions-01"
	uriColorSpace  = "http://www.webrtc.org/experiments/rtp-hdrext/color-space"

	// attributeMixed allows one-byte and two-byte header extensions in one stream (RFC 8285 section 6).
	attributeMixed = "extmap-allow-mixed"
)

// extensionKind returns the header extension that uri identifies. It reports false for
// unsupported extensions, which are never negotiated. The dependency descriptor is one: its
// frame numbers restart with each publisher, and libwebrtc leaves the layers out of VP8's
// payload descriptor when it can send it.
func extensionKind(uri string) (packet.ExtensionKind, bool) {
	switch uri {
	case uriRID:
		return ExtensionRID, true
	case uriRepairedRID:
		return ExtensionRepairedRID, true
	case "http://www.webrtc.org/experiments/rtp-hdrext/abs-send-time":
		return ExtensionSendTime, true
	case uriMID:
		return packet.ExtensionMID, true
	case uriTransportCC:
		return packet.ExtensionTransportCC, true
	case "urn:ietf:params:rtp-hdrext:ssrc-audio-level":
		return packet.ExtensionAudioLevel, true
	case "urn:3gpp:video-orientation":
		return packet.ExtensionOrientation, true
	case "http://www.webrtc.org/experiments/rtp-hdrext/abs-capture-time":
		return packet.ExtensionAbsCaptureTime, true
	case "http://www.webrtc.org/experiments/rtp-hdrext/playout-delay":
		return packet.ExtensionPlayoutDelay, true
	case uriColorSpace:
		return packet.ExtensionColorSpace, true
	}
	return 0, false
}

// Extension is an a=extmap line for a supported header extension.
type Extension struct {
	ID        uint8
	direction string
	uri       string
	Kind      packet.ExtensionKind
}

// parseExtensions parses the extmap lines of a section and of the session level, which
// applies to all sections. It skips unsupported and duplicate lines.
func parseExtensions(levels ...[]sdp.Attribute) (out []Extension) {
	for _, attributes := range levels {
		for _, a := range attributes {
			if a.Key != "extmap" {
				continue
			}
			e, ok := parseExtension(a.Value)
			taken := func(o Extension) bool { return o.ID == e.ID || o.uri == e.uri }
			if ok && !slices.ContainsFunc(out, taken) {
				out = append(out, e)
			}
		}
	}
	return out
}

func parseExtension(value string) (e Extension, ok bool) {
	fields := strings.Fields(value)
	if len(fields) < 2 {
		return e, false
	}
	id, direction, _ := strings.Cut(fields[0], "/")
	n, err := strconv.ParseUint(id, 10, 8)
	if err != nil || n < 1 {
		return e, false
	}
	switch direction {
	case "", "sendonly", "recvonly", "sendrecv":
	default:
		return e, false
	}
	kind, ok := extensionKind(fields[1])
	return Extension{ID: uint8(n), direction: direction, uri: fields[1], Kind: kind}, ok
}

// answerExtensions returns the offered extensions that are compatible with the answer's
// local direction, in the form used in the answer: an explicit direction is reversed
// (RFC 8285 section 6).
func answerExtensions(offered []Extension, local string) (out []Extension) {
	remote := map[string]string{"sendonly": "recvonly", "recvonly": "sendonly"}[local]
	for _, e := range offered {
		switch e.direction {
		case "", "sendrecv":
			e.direction = ""
		case remote:
			e.direction = "/" + local
		default:
			continue
		}
		out = append(out, e)
	}
	return out
}

func (e Extension) attribute() sdp.Attribute {
	return sdp.NewAttribute("extmap", strconv.Itoa(int(e.ID))+e.direction+" "+e.uri)
}

func (s *Section) hasExtension(uri string) bool {
	return slices.ContainsFunc(s.extensions, func(e Extension) bool { return e.uri == uri })
}

// withoutSendTime returns the extensions without abs-send-time.
func withoutSendTime(extensions []Extension) []Extension {
	return slices.DeleteFunc(slices.Clone(extensions), func(e Extension) bool { return e.Kind == ExtensionSendTime })
}

// dropTransportCC removes transport-cc feedback, which is useless without the sequence
// numbers of its header extension.
func (s *Section) dropTransportCC() {
	for i := range s.Codecs {
		c := &s.Codecs[i]
		c.RTCPFeedback = slices.DeleteFunc(c.RTCPFeedback, isTransportCC)
	}
}
