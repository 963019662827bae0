package session

import (
	"net/http"
	"strings"

	"github.com/sluicemedia/sluice/internal/rtc/whipclient"
)

// Link relations that announce a session's event stream. WHIP defines no such extension
// and WHEP's events do not apply to publishers, so RelPublisherEvents is specific to
// Sluice.
const (
	RelViewerEvents    = whipclient.RelViewerEvents
	RelPublisherEvents = whipclient.RelPublisherEvents
)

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
