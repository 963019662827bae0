package negotiate

import (
	"slices"
	"strconv"
	"strings"

	"github.com/pion/sdp/v3"
)

// source describes the stream that a section sends: its first track and the associated
// retransmission stream (RFC 5576).
type source struct {
	ssrc, rtx string // decimal, "" when not signalled

	severalTracks bool // see hasSeveralTracks
}

// parseSource reads a=msid, a=ssrc and a=ssrc-group:FID, and collects the ids of
// all MediaStreams named.
func parseSource(attributes []sdp.Attribute) (src source, streams []string) {
	msid := func(text string) {
		id, _, _ := strings.Cut(text, " ")
		if id != "" && id != "-" && !slices.Contains(streams, id) {
			streams = append(streams, id)
		}
	}
	for _, a := range attributes {
		if a.Key != "ssrc-group" || src.ssrc != "" {
			continue
		}
		fields := strings.Fields(a.Value)
		if len(fields) == 3 && strings.EqualFold(fields[0], "FID") && isSSRC(fields[1]) && isSSRC(fields[2]) {
			src.ssrc, src.rtx = fields[1], fields[2]
		}
	}
	for _, a := range attributes {
		switch a.Key {
		case "msid":
			msid(a.Value)
		case "ssrc":
			id, rest, _ := strings.Cut(a.Value, " ")
			if src.ssrc == "" && isSSRC(id) {
				src.ssrc = id
			}
			if value, ok := strings.CutPrefix(rest, "msid:"); ok {
				msid(value)
			}
		}
	}
	src.severalTracks = len(streams) > 1 && hasSeveralTracks(attributes)
	return src, streams
}

// hasSeveralTracks reports whether a section's SSRCs name different tracks, as in
// Plan B. Only the first SSRC of a group counts: the others repair or layer it.
func hasSeveralTracks(attributes []sdp.Attribute) bool {
	secondary := map[string]bool{}
	for _, a := range attributes {
		if fields := strings.Fields(a.Value); a.Key == "ssrc-group" && len(fields) > 2 {
			for _, ssrc := range fields[2:] {
				secondary[ssrc] = true
			}
		}
	}
	ssrcs, tracks := map[string]bool{}, map[string]bool{}
	for _, a := range attributes {
		if f := strings.Fields(a.Value); a.Key == "ssrc" && len(f) == 3 && strings.HasPrefix(f[1], "msid:") && !secondary[f[0]] {
			ssrcs[f[0]], tracks[f[2]] = true, true
		}
	}
	return len(ssrcs) > 1 && len(tracks) > 1
}

func isSSRC(s string) bool { return parseSSRC(s) != 0 }

// SSRCs returns the media and RTX SSRCs that the section announces, or 0 for each
// that it does not.
func (s *Section) SSRCs() (media, rtx uint32) {
	return parseSSRC(s.source.ssrc), parseSSRC(s.source.rtx)
}

// parseSSRC parses a decimal SSRC. It returns 0 if s is invalid.
func parseSSRC(s string) uint32 {
	n, err := strconv.ParseUint(s, 10, 32)
	if err != nil {
		return 0
	}
	return uint32(n)
}
