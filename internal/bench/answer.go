package bench

import (
	"encoding/hex"
	"errors"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicemedia/sluice/internal/base/dtlsclient"
)

// answer holds the parts of the server's SDP answer that a viewer needs.
type answer struct {
	ufrag, pwd  string
	fingerprint fingerprint
	passive     bool // the server waits for our ClientHello
	candidates  []netip.AddrPort
	video, rtx  payloadTypes // of video sections, and of retransmissions
	fec         payloadTypes // of FlexFEC
	twccID      uint8        // of the transport-wide sequence number; 0 if there is none
}

// fingerprint is a hash function and a digest (RFC 8122 section 5).
type fingerprint struct {
	hash string
	sum  []byte
}

// payloadTypes is a set of payload types.
type payloadTypes [2]uint64

func (s *payloadTypes) has(payloadType uint8) bool {
	return s[payloadType>>6&1]>>(payloadType&63)&1 == 1
}

// add adds a payload type, unless text is not one.
func (s *payloadTypes) add(text string) {
	if pt, err := strconv.ParseUint(text, 10, 7); err == nil {
		s[pt>>6] |= 1 << (pt & 63)
	}
}

// maxCandidates limits how many candidates of an answer are tried.
const maxCandidates = 16

// parseAnswer parses an SDP answer. All sections share one BUNDLE transport, so the
// transport attributes of the session or of the first accepted section apply to all of
// them (RFC 9143 section 7.3).
func parseAnswer(sdp string) (*answer, error) {
	a := &answer{}
	var setup string
	media, accepted := 0, 0
	refused := false // whether the current section is rejected
	for line := range strings.SplitSeq(sdp, "\n") {
		line = strings.TrimRight(line, "\r")
		if m, ok := strings.CutPrefix(line, "m="); ok {
			media++
			refused = !a.addSection(strings.Fields(m))
			if !refused {
				accepted++
			}
			continue
		}
		if refused {
			continue
		}
		name, value, _ := strings.Cut(line, ":")
		switch name {
		case "a=ice-ufrag":
			setOnce(&a.ufrag, value)
		case "a=ice-pwd":
			setOnce(&a.pwd, value)
		case "a=setup":
			setOnce(&setup, value)
		case "a=rtpmap", "a=extmap":
			a.addMapping(value)
		case "a=fingerprint":
			if f, ok := parseFingerprint(value); ok && a.fingerprint.hash == "" {
				a.fingerprint = f
			}
		case "a=candidate":
			if c, ok := parseCandidate(value); ok && len(a.candidates) < maxCandidates && !slices.Contains(a.candidates, c) {
				a.candidates = append(a.candidates, c)
			}
		}
	}
	a.passive = setup == "passive"
	switch {
	case media == 0:
		return nil, errors.New("the answer has no media section")
	case accepted == 0:
		return nil, errors.New("the answer refuses every media section")
	case a.ufrag == "" || a.pwd == "":
		return nil, errors.New("the answer has no ICE credentials")
	case setup != "passive" && setup != "active":
		return nil, errors.New("the answer does not choose a DTLS role")
	case a.fingerprint.hash == "":
		return nil, errors.New("the answer has no fingerprint of a known hash")
	}
	return a, nil
}

// addSection records the video payload types of an m= line and reports whether the
// section is accepted.
func (a *answer) addSection(m []string) bool {
	if len(m) < 4 || m[1] == "0" {
		return false
	}
	if m[0] != "video" {
		return true
	}
	for _, f := range m[3:] {
		a.video.add(f)
	}
	return true
}

// addMapping records an rtpmap or extmap attribute that feedback depends on.
func (a *answer) addMapping(value string) {
	number, name, _ := strings.Cut(value, " ")
	number, _, _ = strings.Cut(number, "/") // an extension's direction
	if strings.HasPrefix(strings.ToLower(name), "rtx/") {
		a.rtx.add(number)
	} else if strings.HasPrefix(strings.ToLower(name), "flexfec-03/") {
		a.fec.add(number)
	} else if id, err := strconv.ParseUint(number, 10, 8); err == nil && name == twccURI {
		a.twccID = uint8(id)
	}
}

func setOnce(to *string, value string) {
	if *to == "" {
		*to = value
	}
}

func parseFingerprint(value string) (f fingerprint, ok bool) {
	hash, digits, _ := strings.Cut(value, " ")
	sum, err := hex.DecodeString(strings.ReplaceAll(strings.TrimSpace(digits), ":", ""))
	if dtlsclient.Digest(strings.ToLower(hash), nil) == nil || err != nil {
		return f, false
	}
	return fingerprint{strings.ToLower(hash), sum}, true
}

// parseCandidate returns the address of a UDP candidate (RFC 8839 section 5.1). It
// skips candidates with host names, which are meant for browsers on the same link.
func parseCandidate(value string) (c netip.AddrPort, ok bool) {
	f := strings.Fields(value)
	if len(f) < 8 || f[1] != "1" || !strings.EqualFold(f[2], "udp") {
		return c, false
	}
	ip, err := netip.ParseAddr(f[4])
	port, portErr := strconv.ParseUint(f[5], 10, 16)
	if err != nil || portErr != nil || port == 0 || ip.Zone() != "" {
		return c, false
	}
	return netip.AddrPortFrom(ip.Unmap(), uint16(port)), true
}

// reachable returns the candidates in the address family of bind, in the order to try
// them: bind itself, then those that match it in being loopback or not, then the rest.
func (a *answer) reachable(bind netip.Addr) []netip.AddrPort {
	rank := func(c netip.AddrPort) int {
		switch {
		case c.Addr() == bind:
			return 0
		case c.Addr().IsLoopback() == bind.IsLoopback():
			return 1
		}
		return 2
	}
	candidates := slices.DeleteFunc(slices.Clone(a.candidates), func(c netip.AddrPort) bool { return c.Addr().Is4() != bind.Is4() })
	slices.SortStableFunc(candidates, func(x, y netip.AddrPort) int { return rank(x) - rank(y) })
	return candidates
}
