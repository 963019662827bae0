package negotiate

import (
	"strings"

	"github.com/pion/sdp/v3"
)

// Limits on offers and fragments. Each is far above what browsers and encoders send.
// Together they limit the work that one request can cause.
const (
	MaxBody          = 64 << 10 // bytes of an offer or a fragment
	maxLine          = 4 << 10  // bytes of one line
	maxSections      = 32       // m-lines
	maxSectionLines  = 512      // lines of one section, and of the session part
	maxPayloadTypes  = 64       // formats of one m-line
	maxRIDs          = 8        // a=rid lines of one section
	maxCandidates    = 64       // remote candidates kept of one fragment
	maxAnswer        = 8 << 10  // bytes; ffmpeg reads no more than 8192
	maxMID           = 64       // bytes of a mid
	minUFrag, minPwd = 4, 22    // RFC 8839 section 5.4
	maxICE           = 256      // bytes of a ufrag or pwd, RFC 8839 section 5.4
)

func malformed(format string, args ...any) error {
	return refuse(ProblemMalformed, format, args...)
}

// scanOffer checks the limits that need no interpretation of the offer, and parses its
// m= and a= lines. It skips candidates, because a lite agent learns addresses from
// checks and an offer must not direct the gateway's traffic. It also skips the
// descriptive lines, whose order and syntax a strict parser would often refuse.
func scanOffer(body []byte) (*sdp.SessionDescription, error) {
	if len(body) > MaxBody {
		return nil, refuse(ProblemTooComplex, "the offer is larger than %d bytes", MaxBody)
	}
	const header = "o=- 0 0 IN IP4 0.0.0.0\r\ns=-\r\nt=0 0\r\n"
	var out strings.Builder
	out.Grow(len(body) + len(header))
	var count sectionCount
	var name string
	for number, line := range lines(string(body)) {
		first := out.Len() == 0
		if first && !strings.HasPrefix(line, "v=") {
			return nil, malformed("the body does not begin with \"v=\"; send an SDP offer and nothing before it")
		}
		if len(line) > maxLine {
			return nil, refuse(ProblemTooComplex, "line %d is longer than %d bytes", number, maxLine)
		}
		if err := checkLine(number, line, malformed); err != nil {
			return nil, err
		}
		line = normalizeLine(line)
		keep, err := count.add(line)
		if err != nil {
			return nil, err
		}
		if keep {
			out.WriteString(line)
			out.WriteString("\r\n")
		}
		if first {
			out.WriteString(header)
		}
		if line[0] == 's' {
			name = line[2:]
		}
	}
	if out.Len() == 0 {
		return nil, malformed("the body is empty; send an SDP offer")
	}
	var parsed sdp.SessionDescription
	if err := parsed.UnmarshalString(out.String()); err != nil {
		return nil, malformed("not an SDP session description: %.200v", err)
	}
	parsed.SessionName = sdp.SessionName(name)
	return &parsed, nil
}

// sectionCount counts the sections of an offer, and the lines and rids of the current
// section.
type sectionCount struct{ sections, lines, rids int }

// add counts a line and reports whether the parser needs it.
func (c *sectionCount) add(line string) (keep bool, err error) {
	switch line[0] {
	case 'm':
		c.sections++
		c.lines, c.rids = 0, 0
		if c.sections > maxSections {
			return false, refuse(ProblemTooComplex, "the offer has more than %d media sections", maxSections)
		}
		if len(strings.Fields(line)) > 3+maxPayloadTypes {
			return false, refuse(ProblemTooComplex, "a media section offers more than %d formats", maxPayloadTypes)
		}
		return true, nil
	case 'a':
		if strings.HasPrefix(line, "a=candidate:") {
			return false, nil
		}
		if strings.HasPrefix(line, "a=rid:") {
			c.rids++
		}
	case 'v': // kept so that the parser refuses another version or a second description
	default:
		return false, nil
	}
	c.lines++
	if c.lines > maxSectionLines {
		return false, refuse(ProblemTooComplex, "a section of the offer has more than %d lines", maxSectionLines)
	}
	if c.rids > maxRIDs {
		return false, refuse(ProblemTooComplex, "a media section has more than %d simulcast layers", maxRIDs)
	}
	return true, nil
}

// checkLine checks that a line has the form "<letter>=<value>". It calls fail to create
// the error.
func checkLine(number int, line string, fail func(string, ...any) error) error {
	if len(line) < 2 || line[1] != '=' || line[0] < 'a' || line[0] > 'z' {
		return fail("line %d (%.40q) is not of the form \"a=...\"", number, line)
	}
	if i := strings.IndexFunc(line, isControl); i >= 0 {
		return fail("line %d has the control character %q", number, line[i])
	}
	return nil
}

func isControl(r rune) bool { return r < ' ' && r != '\t' || r == 0x7f }

// checkICE checks the length and alphabet of ICE credentials (RFC 8839 section 5.4). It
// accepts characters outside ice-char unless they could break a STUN USERNAME or an SDP
// line.
func checkICE(ufrag, pwd string, fail func(string, ...any) error) error {
	switch {
	case len(ufrag) < minUFrag || len(ufrag) > maxICE:
		return fail("ice-ufrag must have %d to %d characters, has %d", minUFrag, maxICE, len(ufrag))
	case len(pwd) < minPwd || len(pwd) > maxICE:
		return fail("ice-pwd must have %d to %d characters, has %d", minPwd, maxICE, len(pwd))
	case strings.ContainsFunc(ufrag+pwd, func(r rune) bool { return r <= ' ' || r > '~' || r == ':' }):
		return fail("ice-ufrag and ice-pwd may hold letters, digits, \"+\" and \"/\" only")
	}
	return nil
}
