package rtsp

import (
	"slices"
	"strings"
)

// maxAttributes is how many attributes of a section are read.
const maxAttributes = 256

// sdpSection is the session level of an SDP, or one of its media descriptions.
type sdpSection struct {
	kind       string   // in lower case; "" for the session
	formats    []string // payload types
	attributes []string // without "a="
}

// parseSDP reads only the lines and fields that a client needs. Cameras have flaws in all the
// others, for which a complete parser refuses the description.
func parseSDP(text string) (session *sdpSection, media []*sdpSection) {
	session = &sdpSection{}
	current := session
	for line := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == '\n' || r == '\r' || r == 0 }) {
		switch key, value, _ := strings.Cut(line, "="); strings.TrimSpace(key) {
		case "a":
			if len(current.attributes) < maxAttributes {
				current.attributes = append(current.attributes, strings.TrimSpace(value))
			}
		case "m":
			current = &sdpSection{}
			if fields := strings.Fields(value); len(fields) > 3 { // kind, port, protocol, formats
				current.kind, current.formats = strings.ToLower(fields[0]), slices.Clone(fields[3:min(len(fields), 3+maxFormats)])
				media = append(media, current)
			}
		}
	}
	return session, media
}

// values returns the values of all attributes with a name.
func (s *sdpSection) values(name string) (values []string) {
	for _, a := range s.attributes {
		if key, value, _ := strings.Cut(a, ":"); strings.EqualFold(key, name) {
			values = append(values, strings.TrimSpace(value))
		}
	}
	return values
}

// ofFormat returns the value of an attribute for a payload type, or "".
func (s *sdpSection) ofFormat(name, payloadType string) string {
	values := s.values(name)
	for _, v := range values {
		// With one format and one value, a different dynamic number is a slip.
		isOnly := len(values) == 1 && len(s.formats) == 1 && staticTypes[payloadType] == ""
		if fields := strings.Fields(v); len(fields) > 1 && (fields[0] == payloadType || isOnly) {
			return strings.Join(fields[1:], " ")
		}
	}
	return ""
}
