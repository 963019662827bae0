package negotiate

import (
	"bytes"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// Fragment is a trickle ICE SDP fragment (RFC 8840).
type Fragment struct {
	UFrag, Pwd      string
	MIDs            []string
	Candidates      []string // values of the usable a=candidate lines
	EndOfCandidates bool
}

// Credentials returns the fragment's ICE credentials, which may be empty.
func (f *Fragment) Credentials() Credentials { return Credentials{UFrag: f.UFrag, Pwd: f.Pwd} }

// ParseFragment parses the body of a PATCH request. Clients differ in layout (RFC 8840
// sections 4.4 and 9.2), so credentials are accepted at session level or in a section,
// and an m-line only starts a section, which its mid identifies. Unusable candidates
// and those beyond maxCandidates are skipped. Errors are *OfferError.
func ParseFragment(body []byte) (*Fragment, error) {
	fail := func(format string, args ...any) error { return refuse(ProblemFragment, format, args...) }
	switch {
	case len(bytes.TrimSpace(body)) == 0:
		return nil, fail("the body is empty; send a trickle-ice-sdpfrag")
	case len(body) > MaxBody:
		return nil, fail("the fragment is larger than %d bytes", MaxBody)
	}
	var r fragmentReader
	for number, line := range lines(string(body)) {
		if len(line) > maxLine {
			return nil, fail("line %d is longer than %d bytes", number, maxLine)
		}
		if strings.HasPrefix(line, "candidate:") { // as in RTCIceCandidate.candidate
			line = "a=" + line
		}
		if err := checkLine(number, line, fail); err != nil {
			return nil, err
		}
		if err := r.add(normalizeLine(line), fail); err != nil {
			return nil, err
		}
	}
	return r.finish(fail)
}

// fragmentReader collects a fragment line by line.
type fragmentReader struct {
	out        Fragment
	sections   int
	unnamed    int // sections without a mid so far
	named      bool
	candidates []string
}

func (r *fragmentReader) add(line string, fail func(string, ...any) error) error {
	switch line[0] {
	case 'm':
		if r.sections > 0 && !r.named {
			r.unnamed++
		}
		r.named = false
		r.sections++
		if r.sections > maxSections {
			return fail("the fragment has more than %d sections", maxSections)
		}
		return nil
	case 'a':
	default:
		return nil
	}
	key, value, _ := strings.Cut(line[2:], ":")
	switch key {
	case "mid":
		if r.named || value == "" || len(value) > maxMID {
			return fail("a=mid must name a section, once")
		}
		r.named, r.sections = true, max(r.sections, 1) // a single section needs no m-line
		if !slices.Contains(r.out.MIDs, value) {
			r.out.MIDs = append(r.out.MIDs, value)
		}
	case "ice-ufrag":
		// The sections of a BUNDLE group share credentials, so the first value is used.
		if r.out.UFrag == "" {
			r.out.UFrag = value
		}
	case "ice-pwd":
		if r.out.Pwd == "" {
			r.out.Pwd = value
		}
	case "candidate":
		if len(r.candidates) < maxCandidates && !slices.Contains(r.candidates, value) && isUsableCandidate(value) {
			r.candidates = append(r.candidates, value)
		}
	case "end-of-candidates":
		r.out.EndOfCandidates = true
	}
	return nil
}

func (r *fragmentReader) finish(fail func(string, ...any) error) (*Fragment, error) {
	f := &r.out
	if r.sections > 0 && !r.named {
		r.unnamed++
	}
	switch {
	case r.unnamed > 0 && r.sections > 1:
		return nil, fail("with several sections each needs an a=mid")
	case f.UFrag == "" && f.Pwd == "" && len(r.candidates) == 0 && !f.EndOfCandidates && r.sections == 0:
		return nil, fail("the fragment has no ICE attributes")
	}
	if f.UFrag != "" || f.Pwd != "" {
		if err := checkICE(f.UFrag, f.Pwd, fail); err != nil {
			return nil, err
		}
	}
	for _, c := range r.candidates {
		if generation := candidateUFrag(c); generation == "" || generation == f.UFrag {
			f.Candidates = append(f.Candidates, c)
		}
	}
	return f, nil
}

// isUsableCandidate reports whether a candidate has component 1, a known transport and
// a literal IP address. Host names are never resolved, so that clients cannot trigger
// DNS queries.
func isUsableCandidate(candidate string) bool {
	f := strings.Fields(candidate)
	if len(f) < 8 || f[6] != "typ" || f[1] != "1" {
		return false
	}
	if !strings.EqualFold(f[2], "udp") && !strings.EqualFold(f[2], "tcp") {
		return false
	}
	_, priorityErr := strconv.ParseUint(f[3], 10, 32)
	_, addressErr := netip.ParseAddr(f[4])
	_, portErr := strconv.ParseUint(f[5], 10, 16)
	return priorityErr == nil && addressErr == nil && portErr == nil
}

// candidateUFrag returns the value of a candidate's "ufrag" extension (RFC 8839 section
// 5.1), which identifies its ICE generation, or "" if it has none.
func candidateUFrag(candidate string) string {
	f := strings.Fields(candidate)
	for i := 8; i+1 < len(f); i += 2 {
		if f[i] == "ufrag" {
			return f[i+1]
		}
	}
	return ""
}

// RestartTemplate holds the lines that all responses to a session's ICE restarts have
// in common. It shares no memory with the offer.
type RestartTemplate struct {
	lines string // session attributes, and the m-line and mid of the tagged section
}

// RestartTemplate returns the template for a session that answered this offer.
func (o *Offer) RestartTemplate() RestartTemplate {
	tag, group := o.answerGroup()
	var b strings.Builder
	b.WriteString("a=ice-lite\r\na=ice-options:" + iceOptions + "\r\n")
	if o.bundled {
		b.WriteString("a=group:" + group + "\r\n")
	}
	if tag >= 0 {
		s := &o.Sections[tag]
		b.WriteString("m=" + s.Kind + " 9 " + s.proto + " " + s.firstFormat() + "\r\n")
		if s.MID != "" {
			b.WriteString("a=mid:" + s.MID + "\r\n")
		}
	}
	return RestartTemplate{lines: b.String()}
}

// Marshal returns the response to an ICE restart (RFC 9725 section 4.3.3), with the
// credentials and all candidates of c.
func (t RestartTemplate) Marshal(c AnswerConfig) []byte {
	var b strings.Builder
	b.WriteString(t.lines)
	b.WriteString("a=ice-ufrag:" + c.UFrag + "\r\na=ice-pwd:" + c.Pwd + "\r\n")
	for _, line := range c.candidateLines() {
		b.WriteString("a=candidate:" + line + "\r\n")
	}
	b.WriteString("a=end-of-candidates\r\n")
	return []byte(b.String())
}
