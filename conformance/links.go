package conformance

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// Link is one link of a Link header (RFC 8288 section 3).
type Link struct {
	URL    string            // resolved against the request URL
	Target string            // unresolved, as in the header
	Params map[string]string // names in lower case, without rel
	Rel    []string          // relation types, in lower case
}

// Has reports whether the link has the relation type rel.
func (l *Link) Has(rel string) bool { return slices.Contains(l.Rel, rel) }

// Links parses all Link fields of the response. It ignores the rest of a field after a
// syntax error.
func (r *Response) Links() []Link {
	base, err := url.Parse(r.Request.URL)
	if err != nil {
		return nil
	}
	var list []Link
	for _, l := range parseLinks(r.Header) {
		if at, err := base.Parse(l.Target); err == nil {
			l.URL = at.String()
		}
		list = append(list, l)
	}
	return list
}

// linksOf returns the links with the relation type rel.
func (r *Response) linksOf(rel string) []Link {
	var list []Link
	for _, l := range r.Links() {
		if l.Has(rel) {
			list = append(list, l)
		}
	}
	return list
}

func parseLinks(h http.Header) []Link {
	var list []Link
	for _, field := range h.Values("Link") {
		for field != "" {
			var l Link
			var ok bool
			if l, field, ok = parseLink(field); !ok {
				break
			}
			list = append(list, l)
			if field, ok = strings.CutPrefix(field, ","); !ok {
				break
			}
			field = strings.TrimLeft(field, " \t,")
		}
	}
	return list
}

// parseLink parses one link and returns the remaining input.
func parseLink(s string) (l Link, rest string, ok bool) {
	s = strings.TrimLeft(s, " \t")
	s, ok = strings.CutPrefix(s, "<")
	if !ok {
		return l, s, false
	}
	l.Target, s, ok = strings.Cut(s, ">")
	if !ok {
		return l, s, false
	}
	l.Params = map[string]string{}
	for {
		s = strings.TrimLeft(s, " \t")
		after, more := strings.CutPrefix(s, ";")
		if !more {
			return l, s, true
		}
		var name, value string
		if name, value, s, ok = parseParam(strings.TrimLeft(after, " \t")); !ok {
			return l, s, false
		}
		_, known := l.Params[name]
		switch {
		case name == "rel" && l.Rel == nil: // the first one counts
			l.Rel = relations(value)
		case name != "" && name != "rel" && !known:
			l.Params[name] = value
		}
	}
}

// relations splits a rel parameter into lower-case relation types. Both registered
// names and URIs are case-insensitive.
func relations(value string) []string { return strings.Fields(strings.ToLower(value)) }

// parseParam parses a parameter whose value is a token, a quoted string or absent.
func parseParam(s string) (name, value, rest string, ok bool) {
	end := strings.IndexAny(s, "=;,")
	if end < 0 {
		end = len(s)
	}
	name = strings.ToLower(strings.TrimSpace(s[:end]))
	s, ok = strings.CutPrefix(s[end:], "=")
	if !ok {
		return name, "", s, true
	}
	s = strings.TrimLeft(s, " \t")
	quoted, isQuoted := strings.CutPrefix(s, `"`)
	if !isQuoted {
		end := strings.IndexAny(s, ";,")
		if end < 0 {
			end = len(s)
		}
		return name, strings.TrimSpace(s[:end]), s[end:], true
	}
	var b strings.Builder
	for i := 0; i < len(quoted); i++ {
		switch c := quoted[i]; {
		case c == '"':
			return name, b.String(), quoted[i+1:], true
		case c == '\\' && i+1 < len(quoted):
			i++
			b.WriteByte(quoted[i])
		default:
			b.WriteByte(c)
		}
	}
	return name, "", "", false // unterminated string
}
