package whipclient

import (
	"net/http"
	"regexp"
	"slices"
	"strings"
)

// Link relations that announce a session's event stream.
const (
	RelViewerEvents    = "urn:ietf:params:whep:ext:core:server-sent-events"
	RelPublisherEvents = "https://github.com/sluicemedia/sluice#session-events"
)

// relICEServer is the relation of STUN and TURN servers (RFC 9725 section 4.6).
const relICEServer = "ice-server"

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
