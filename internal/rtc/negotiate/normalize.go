package negotiate

import (
	"iter"
	"strings"
)

// lines yields the lines of an offer or a fragment, counted from 1. It drops a byte
// order mark, blank lines and the white space around each line. Any mix of CRLF and
// LF is accepted, also a missing last line end (RFC 8866 section 5).
func lines(text string) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		number := 0
		for line := range strings.SplitSeq(strings.TrimPrefix(text, "\ufeff"), "\n") {
			number++
			line = strings.Trim(line, " \t\r")
			if line != "" && !yield(number, line) {
				return
			}
		}
	}
}

// normalizeLine returns the standard spelling of a line that passed checkLine: single
// spaces, attribute names and media types in lower case, RTP profiles in upper case.
func normalizeLine(line string) string {
	switch line[0] {
	case 'a':
		line = collapseSpaces(line)
		key, value, hasValue := strings.Cut(line[2:], ":")
		name := strings.ToLower(strings.TrimSpace(key))
		switch {
		case name == key && !strings.HasPrefix(value, " "):
			return line
		case hasValue:
			return "a=" + name + ":" + strings.TrimSpace(value)
		}
		return "a=" + name
	case 'm':
		fields := strings.Fields(line[2:])
		if len(fields) < 3 {
			return line
		}
		fields[0] = strings.ToLower(fields[0])
		if proto := strings.ToUpper(fields[2]); strings.Contains(proto, "RTP") || strings.Contains(proto, "SCTP") {
			fields[2] = proto
		}
		return "m=" + strings.Join(fields, " ")
	}
	return line
}

// collapseSpaces replaces each run of white space with one space.
func collapseSpaces(s string) string {
	if !strings.Contains(s, "  ") && !strings.Contains(s, "\t") {
		return s
	}
	return strings.Join(strings.Fields(s), " ")
}

// normalizeFmtp returns format parameters without empty ones, without spaces around
// their separators, and with names in lower case. Values keep their case: some are base64.
func normalizeFmtp(fmtp string) string {
	var b strings.Builder
	b.Grow(len(fmtp))
	for part := range strings.SplitSeq(fmtp, ";") {
		if strings.TrimSpace(part) == "" {
			continue
		}
		if b.Len() > 0 {
			b.WriteByte(';')
		}
		key, value, hasValue := strings.Cut(part, "=")
		b.WriteString(strings.ToLower(strings.TrimSpace(key)))
		if hasValue {
			b.WriteByte('=')
			b.WriteString(strings.TrimSpace(value))
		}
	}
	return b.String()
}
