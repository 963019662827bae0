package session

import (
	"net/http"
	"regexp"
	"slices"
	"strings"
)

// Link relations that announce a session's event stream. WHIP defines no such extension
// and WHEP's events do not apply to publishers, so RelPublisherEvents is specific to
// Sluice.
const (
	RelViewerEvents    = "urn:ietf:params:whep:ext:core:server-sent-events"
	RelPublisherEvents = "https://github.com/sluicemedia/sluice#session-events"
)

// relICEServer is the relation of STUN and TURN servers (RFC 9725 section 4.6).
const relICEServer = "ice-server"

// SessionURL returns the URL of a session. It is absolute because clients resolve a
// relative URL against the URL they were given, not the one they were redirected to.
func (t *Table) SessionURL(id string) string {
	return strings.TrimSuffix(t.cfg.URL, "/") + "/s/" + id
}

// EventsURL returns the URL of a session's event stream.
func (t *Table) EventsURL(id string) string { return t.SessionURL(id) + "/events" }

// AddLink adds a Link header (RFC 8288). Each link gets its own header line, because
// some clients split a line at every comma. The parameters are pairs of name and value;
// values must not contain quotes.
func AddLink(h http.Header, url, rel string, parameters ...string) {
	var b strings.Builder
	b.WriteString("<" + url + `>; rel="` + rel + `"`)
	for i := 0; i+1 < len(parameters); i += 2 {
		b.WriteString("; " + parameters[i] + `="` + parameters[i+1] + `"`)
	}
	h.Add("Link", b.String())
}

// link is a parsed Link header value (RFC 8288).
type link struct {
	target     string
	relations  []string
	parameters map[string]string
}

var (
	linkValue     = regexp.MustCompile(`<([^<>]*)>((?:\s*;\s*[\w-]+\s*=\s*(?:"[^"]*"|[^",;\s]*))*)`)
	linkParameter = regexp.MustCompile(`;\s*([\w-]+)\s*=\s*(?:"([^"]*)"|([^",;\s]*))`)
)

// links parses all Link headers. A header line may hold several links.
func links(h http.Header) []link {
	var all []link
	for _, line := range h.Values("Link") {
		for _, found := range linkValue.FindAllStringSubmatch(line, -1) {
			l := link{target: found[1], parameters: map[string]string{}}
			for _, p := range linkParameter.FindAllStringSubmatch(found[2], -1) {
				if _, again := l.parameters[p[1]]; !again { // the first occurrence wins
					l.parameters[p[1]] = p[2] + p[3]
				}
			}
			l.relations = strings.Fields(l.parameters["rel"])
			all = append(all, l)
		}
	}
	return all
}

// linkTo returns the target of the first Link with one of the relations, "" when
// there is none.
func linkTo(h http.Header, relations ...string) string {
	for _, l := range links(h) {
		if slices.ContainsFunc(l.relations, func(r string) bool { return slices.Contains(relations, r) }) {
			return l.target
		}
	}
	return ""
}
