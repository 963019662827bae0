package negotiate

import (
	"slices"
	"strings"

	"github.com/pion/sdp/v3"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

const (
	uriRID         = "urn:ietf:params:rtp-hdrext:sdes:rtp-stream-id"
	uriRepairedRID = "urn:ietf:params:rtp-hdrext:sdes:repaired-rtp-stream-id"
)

// Header extensions that only publishers use; the first two identify layers (RFC 8852).
// They are never forwarded to viewers, so package egress does not define them.
const (
	ExtensionRID packet.ExtensionKind = 128 + iota
	ExtensionRepairedRID
	// ExtensionSendTime is abs-send-time, which is accepted only for estimates sent as REMB.
	ExtensionSendTime
)

// maxLayers is the maximum number of layers per track. An offer with more is refused
// rather than trimmed, because OBS gives up if the answer has fewer.
const maxLayers = 4

// maxRID is the longest rid that fits a one-byte header extension.
const maxRID = 16

// layer is one simulcast stream that a section offers to send.
type layer struct {
	rid     string
	formats []string // payload types that the layer is restricted to; nil if unrestricted
}

// parseLayers parses a=rid (RFC 8851) and a=simulcast (RFC 8853). It returns the
// streams offered for sending, in order, or nil if there is no simulcast. It takes the
// first of several alternatives and ignores the pause marker, which needs RFC 7728. It
// skips invalid entries: if the answer has no simulcast attribute, the publisher sends
// one stream.
func parseLayers(attributes []sdp.Attribute) (layers []layer) {
	known := parseRIDs(attributes)
	for _, a := range attributes {
		if a.Key != "simulcast" {
			continue
		}
		for streams := range strings.SplitSeq(sendList(a.Value), ";") {
			for alternative := range strings.SplitSeq(streams, ",") {
				rid := strings.TrimPrefix(alternative, "~")
				formats, ok := known[rid]
				if ok {
					layers = append(layers, layer{rid, formats})
					delete(known, rid) // ignore duplicates
					break
				}
			}
		}
		break // a section has only one such line (RFC 8853 section 5.1)
	}
	return layers
}

// sendList returns the list that follows "send" in an a=simulcast value, or "".
func sendList(value string) string {
	fields := strings.Fields(value)
	for i := 0; i+1 < len(fields); i += 2 {
		if fields[i] == "send" {
			return fields[i+1]
		}
	}
	return ""
}

// parseRIDs returns the payload type restriction of each a=rid line in the send
// direction. The other restrictions matter only to a decoder, and RFC 8851 section 6.3
// lets an answerer drop them.
func parseRIDs(attributes []sdp.Attribute) map[string][]string {
	known := make(map[string][]string)
	for _, a := range attributes {
		if a.Key != "rid" {
			continue
		}
		fields := strings.Fields(a.Value)
		if len(fields) < 2 || fields[1] != "send" || !isRID(fields[0]) {
			continue
		}
		if _, twice := known[fields[0]]; twice {
			continue
		}
		known[fields[0]] = nil
		for restriction := range strings.SplitSeq(strings.Join(fields[2:], ""), ";") {
			if list, ok := strings.CutPrefix(restriction, "pt="); ok {
				known[fields[0]] = strings.Split(list, ",")
			}
		}
	}
	return known
}

// isRID reports whether s is a rid-id (RFC 8851 section 10) that fits in a one-byte
// header extension.
func isRID(s string) bool {
	return len(s) >= 1 && len(s) <= maxRID && !strings.ContainsFunc(s, func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && r != '-' && r != '_'
	})
}

// WithoutSimulcast returns a copy of the offer without simulcast. Its answer does not
// mention simulcast, so the publisher sends one stream (RFC 8853 section 5.3.3).
func (o *Offer) WithoutSimulcast() *Offer {
	single := *o
	single.Sections = slices.Clone(o.Sections)
	for i := range single.Sections {
		s := &single.Sections[i]
		s.layers, s.extensions = nil, withoutRID(s.extensions)
	}
	return &single
}

// withoutRID returns the extensions without those that identify layers.
func withoutRID(extensions []Extension) []Extension {
	return slices.DeleteFunc(slices.Clone(extensions), func(e Extension) bool {
		return e.Kind == ExtensionRID || e.Kind == ExtensionRepairedRID
	})
}

// checkLayers returns an error unless all layers of the section can be received with
// codec c.
func (s *Section) checkLayers(c Codec) error {
	if len(s.layers) == 0 {
		return nil
	}
	if len(s.layers) > maxLayers {
		return refuse(ProblemSimulcast, "section %q offers %d simulcast layers; at most %d are supported", s.MID, len(s.layers), maxLayers)
	}
	if !slices.ContainsFunc(answerExtensions(s.extensions, "recvonly"), func(e Extension) bool { return e.Kind == ExtensionRID }) {
		return refuse(ProblemSimulcast, "section %q offers simulcast without the header extension %s, so its layers cannot be distinguished", s.MID, uriRID)
	}
	for _, l := range s.layers {
		if l.formats != nil && !slices.Contains(l.formats, c.formats()[0]) {
			return refuse(ProblemSimulcast, "the layer %q of section %q is not offered with %s (payload type %s), which the other layers use; offer one codec for all layers", l.rid, s.MID, c.name(), c.formats()[0])
		}
	}
	return nil
}

// describeLayers writes the receiver's a=rid and a=simulcast lines for exactly the
// offered layers (RFC 8853 section 5.3.2). OBS counts the semicolons in the a=simulcast
// line.
func describeLayers(m *sdp.MediaDescription, layers []layer) {
	if len(layers) == 0 {
		return
	}
	rids := make([]string, len(layers))
	for i, l := range layers {
		rids[i] = l.rid
		line := l.rid + " recv"
		kept := slices.DeleteFunc(slices.Clone(l.formats), func(pt string) bool { return !slices.Contains(m.MediaName.Formats, pt) })
		if len(kept) > 0 {
			line += " pt=" + strings.Join(kept, ",")
		}
		m.WithValueAttribute("rid", line)
	}
	m.WithValueAttribute("simulcast", "recv "+strings.Join(rids, ";"))
}

// RIDs returns the IDs of the simulcast layers that the section offers to send. They
// share no memory with the offer.
func (s *Section) RIDs() (rids []string) {
	for _, l := range s.layers {
		rids = append(rids, strings.Clone(l.rid))
	}
	return rids
}
