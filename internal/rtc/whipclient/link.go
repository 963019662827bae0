package whipclient

import (
	"net/http"

	"github.com/sluicemedia/sluice/internal/base/linkheader"
)

// Link relations that announce a session's event stream.
const (
	RelViewerEvents    = "urn:ietf:params:whep:ext:core:server-sent-events"
	RelPublisherEvents = "https://github.com/sluicemedia/sluice#session-events"
)

// relICEServer is the relation of STUN and TURN servers (RFC 9725 section 4.6).
const relICEServer = "ice-server"

// linkTo returns the target of the first Link with one of the relations, "" when
// there is none.
func linkTo(h http.Header, relations ...string) string {
	if links := linkheader.Find(h, relations...); len(links) > 0 {
		return links[0].Target
	}
	return ""
}
