package negotiate

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/pion/sdp/v3"
)

// fecParameters asks a receiver to keep packets for ten seconds. The parameter is required
// (draft-ietf-payload-flexible-fec-scheme-03 section 5.1.1), and libwebrtc offers this value.
const fecParameters = "repair-window=10000000"

// AcceptFEC makes the answer to a viewer declare a FlexFEC-03 stream if the video section offers one.
func (o *Offer) AcceptFEC() { o.acceptsFEC = true }

// parseFEC returns the payload type of FlexFEC-03 in a section, or 0 if it has none that is free.
func (s *Section) parseFEC(attributes []sdp.Attribute) uint8 {
	if s.Kind != "video" {
		return 0
	}
	fec := supportedCodec{name: "flexfec-03", clockRate: 90000}
	for _, a := range attributes {
		format, rtpmap, _ := strings.Cut(a.Value, " ")
		if a.Key != "rtpmap" || !fec.matchesRTPMap(rtpmap) {
			continue
		}
		pt, err := strconv.ParseUint(format, 10, 7)
		if err == nil && !conflictsWithRTCP(pt) && s.isFreeFormat(format, uint8(pt)) {
			return uint8(pt)
		}
	}
	return 0
}

// isFreeFormat reports whether the section lists a payload type that none of its codecs uses.
func (s *Section) isFreeFormat(format string, pt uint8) bool {
	isTaken := func(c Codec) bool { return c.PayloadType == pt || c.RTXPayloadType == pt }
	return slices.Contains(s.formats, format) && !slices.ContainsFunc(s.Codecs, isTaken)
}

// fecStream is the repair stream of a viewer's video. The zero value is none.
type fecStream struct {
	payloadType uint8
	ssrc        uint32
}

func (f fecStream) formats() []string {
	if f.ssrc == 0 {
		return nil
	}
	return []string{strconv.Itoa(int(f.payloadType))}
}

func (f fecStream) describeFormat(m *sdp.MediaDescription) {
	if f.ssrc != 0 {
		m.WithValueAttribute("rtpmap", fmt.Sprintf("%d flexfec-03/90000", f.payloadType))
		m.WithValueAttribute("fmtp", fmt.Sprintf("%d %s", f.payloadType, fecParameters))
	}
}
