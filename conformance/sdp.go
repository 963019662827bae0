package conformance

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// description is an SDP split into lines, without any normalization.
type description struct {
	text     string
	session  []string // lines before the first section
	sections []section
}

// section is one m-section.
type section struct {
	kind, proto string
	port        int
	formats     []string
	lines       []string // all but the m-line
}

// parseSDP splits an SDP into sections. It skips malformed parts, which grammarFaults
// reports.
func parseSDP(text string) *description {
	d := &description{text: text}
	for line := range strings.SplitSeq(text, "\n") {
		line = strings.TrimSuffix(line, "\r")
		switch {
		case line == "":
		case strings.HasPrefix(line, "m="):
			var s section
			if f := strings.Fields(line[2:]); len(f) >= 4 {
				s = section{kind: f[0], proto: f[2], formats: f[3:]}
				s.port, _ = strconv.Atoi(f[1]) // grammarFaults reports a malformed port
			}
			d.sections = append(d.sections, s)
		case len(d.sections) == 0:
			d.session = append(d.session, line)
		default:
			s := &d.sections[len(d.sections)-1]
			s.lines = append(s.lines, line)
		}
	}
	return d
}

// values returns the values of an attribute in lines, with "" for a property attribute.
func values(lines []string, name string) []string {
	var list []string
	for _, line := range lines {
		if rest, ok := strings.CutPrefix(line, "a="+name); ok && (rest == "" || rest[0] == ':') {
			list = append(list, strings.TrimPrefix(rest, ":"))
		}
	}
	return list
}

func (d *description) values(name string) []string { return values(d.session, name) }
func (d *description) has(name string) bool        { return len(d.values(name)) > 0 }
func (s *section) values(name string) []string     { return values(s.lines, name) }
func (s *section) has(name string) bool            { return len(s.values(name)) > 0 }

// value returns the first value of an attribute, or "".
func (s *section) value(name string) string {
	if all := s.values(name); len(all) > 0 {
		return all[0]
	}
	return ""
}

func (s *section) mid() string { return s.value("mid") }

// rejected reports whether the section is rejected (RFC 3264 section 6), as opposed to
// bundle-only.
func (s *section) rejected() bool { return s.port == 0 && !s.has("bundle-only") }

// inherited returns the values of an attribute in s or, if there are none, at session
// level.
func (d *description) inherited(s *section, name string) []string {
	if all := s.values(name); len(all) > 0 {
		return all
	}
	return d.values(name)
}

// directions returns the direction attributes of s. It falls back to those of the
// session and then to sendrecv.
func (d *description) directions(s *section) []string {
	find := func(lines []string) []string {
		var list []string
		for _, line := range lines {
			switch line {
			case "a=sendrecv", "a=sendonly", "a=recvonly", "a=inactive":
				list = append(list, line[2:])
			}
		}
		return list
	}
	if own := find(s.lines); len(own) > 0 {
		return own
	}
	if all := find(d.session); len(all) > 0 {
		return all
	}
	return []string{"sendrecv"}
}

// bundles returns the mids of each BUNDLE group.
func (d *description) bundles() [][]string {
	var list [][]string
	for _, g := range d.values("group") {
		if f := strings.Fields(g); len(f) > 0 && f[0] == "BUNDLE" {
			list = append(list, f[1:])
		}
	}
	return list
}

// byMID returns the first section with the given mid, or nil.
func (d *description) byMID(mid string) *section {
	for i := range d.sections {
		if d.sections[i].mid() == mid {
			return &d.sections[i]
		}
	}
	return nil
}

// tagged returns the section whose transport the BUNDLE group uses, or the first
// section if there is no group. It returns nil if there is no such section.
func (d *description) tagged() *section {
	if groups := d.bundles(); len(groups) > 0 && len(groups[0]) > 0 {
		return d.byMID(groups[0][0])
	}
	if len(d.sections) > 0 {
		return &d.sections[0]
	}
	return nil
}

// candidates returns the values of all candidate attributes.
func (d *description) candidates() []string {
	list := d.values("candidate")
	for i := range d.sections {
		list = append(list, d.sections[i].values("candidate")...)
	}
	return list
}

// transportAttr returns a transport attribute of the tagged section or, failing that,
// of the session.
func (d *description) transportAttr(name string) string {
	if s := d.tagged(); s != nil {
		if v := d.inherited(s, name); len(v) > 0 {
			return v[0]
		}
		return ""
	}
	if v := d.values(name); len(v) > 0 {
		return v[0]
	}
	return ""
}

// codec returns the encoding name of a payload type in upper case, or "".
func (s *section) codec(format string) string {
	for _, v := range s.values("rtpmap") {
		if pt, rest, _ := strings.Cut(v, " "); pt == format {
			name, _, _ := strings.Cut(rest, "/")
			return strings.ToUpper(name)
		}
	}
	return ""
}

// parameters returns the format parameters of a payload type.
func (s *section) parameters(format string) map[string]string {
	list := map[string]string{}
	for _, v := range s.values("fmtp") {
		pt, rest, _ := strings.Cut(v, " ")
		if pt != format {
			continue
		}
		for p := range strings.SplitSeq(rest, ";") {
			key, value, _ := strings.Cut(strings.TrimSpace(p), "=")
			list[strings.ToLower(key)] = value
		}
	}
	return list
}

// isMedia reports whether codec is a primary codec, as opposed to RTX, FEC, DTMF or
// comfort noise.
func isMedia(codec string) bool {
	switch codec {
	case "RTX", "RED", "ULPFEC", "FLEXFEC", "FLEXFEC-03", "TELEPHONE-EVENT", "CN", "":
		return false
	}
	return true
}

var (
	lineForm   = regexp.MustCompile(`^[a-z]=[^\x00-\x1f\x7f]+$`)
	originForm = regexp.MustCompile(`^o=\S+ \d+ \d+ IN IP[46] \S+$`)
	mediaForm  = regexp.MustCompile(`^m=[a-z]+ \d+(/\d+)? [A-Za-z/]+( \S+)+$`)
	timeForm   = regexp.MustCompile(`^t=\d+ \d+$`)
	connForm   = regexp.MustCompile(`^c=IN IP[46] \S+$`)
)

// grammarFaults checks the RFC 8866 syntax: line endings, line formats, order and
// required lines.
func (d *description) grammarFaults() []string {
	var faults []string
	if !strings.HasPrefix(d.text, "v=0\r\n") {
		faults = append(faults, fmt.Sprintf("expected v=0 and CRLF at the start, got %.20q", d.text))
	}
	if n := strings.Count(d.text, "\n") - strings.Count(d.text, "\r\n"); n > 0 {
		faults = append(faults, fmt.Sprintf("expected CRLF after every line, got %d lines that end in a bare LF", n))
	}
	if !strings.HasSuffix(d.text, "\n") {
		faults = append(faults, "expected a final line ending, got none")
	}
	for i, line := range strings.Split(strings.TrimSuffix(strings.ReplaceAll(d.text, "\r\n", "\n"), "\n"), "\n") {
		form := lineForm
		switch line, _, _ := strings.Cut(line, "="); line {
		case "o":
			form = originForm
		case "m":
			form = mediaForm
		case "t":
			form = timeForm
		case "c":
			form = connForm
		}
		if !form.MatchString(line) {
			faults = append(faults, fmt.Sprintf("expected line %d in the form %v, got %.60q", i+1, form, line))
		}
	}
	return append(faults, d.orderFaults()...)
}

// orderFaults checks the order of the session lines (RFC 8866 section 5) and that every
// section has a connection address.
func (d *description) orderFaults() []string {
	var faults []string
	var kinds strings.Builder
	for _, line := range d.session {
		if k := line[:1]; k == "t" || !strings.HasSuffix(kinds.String(), k) {
			kinds.WriteString(k)
		}
	}
	if !regexp.MustCompile(`^vosi?u?e?p?c?b?(tr?)+z?k?a?$`).MatchString(kinds.String()) {
		faults = append(faults, fmt.Sprintf("expected the session's lines in the order v o s … t … a, got %s", kinds.String()))
	}
	shared := slices.ContainsFunc(d.session, isConnection)
	for i := range d.sections {
		if !shared && !slices.ContainsFunc(d.sections[i].lines, isConnection) {
			faults = append(faults, fmt.Sprintf("expected a c= line for section %d, got none", i))
		}
	}
	return faults
}

func isConnection(line string) bool { return strings.HasPrefix(line, "c=") }
