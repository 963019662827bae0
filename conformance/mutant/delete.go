package mutant

import (
	"net/http"
	"strings"
)

// isDelete reports whether the request is a DELETE of a publisher's session or of an
// unknown one.
func (x *exchange) isDelete() bool {
	return x.urlKind == resource && x.request.Method == http.MethodDelete && x.protocol != "WHEP"
}

// matchCloseNotify returns a predicate that matches close_notify from the client if up
// is set, or else from the server.
func matchCloseNotify(up bool, protocol string) func(*datagram) bool {
	return func(d *datagram) bool {
		return d.up == up && d.kind == dtlsRecord && d.of(protocol) && hasCloseAlert(d.data)
	}
}

func endFaults() map[string]behaviour {
	return map[string]behaviour{
		"delete-204": {after: func(x *exchange) {
			if x.isDelete() && x.status == http.StatusOK {
				x.succeed(http.StatusNoContent)
			}
		}},
		"delete-if-match": {before: func(x *exchange) {
			match := x.request.Header.Get("If-Match")
			if x.isDelete() && x.session != nil && match != "" && match != "*" && match != x.session.snapshot().shown {
				x.method = http.MethodGet // keep the session alive
				x.changed = true
			}
		}, after: func(x *exchange) {
			if x.changed {
				x.fail(http.StatusPreconditionFailed, "precondition-failed")
			}
		}},
		"delete-twice-400": {before: func(x *exchange) {
			x.changed = x.isDelete() && x.session != nil && x.session.snapshot().ended
		}, after: func(x *exchange) {
			if x.changed {
				x.fail(http.StatusBadRequest, "session-not-found")
			}
		}},
		"delete-unknown-200": {after: func(x *exchange) {
			if x.isDelete() && x.status == http.StatusNotFound {
				x.succeed(http.StatusOK)
			}
		}},
		"delete-malformed-400": {after: func(x *exchange) {
			if x.isDelete() && x.status == http.StatusNotFound && !strings.Contains(x.url.Path, ".") {
				x.fail(http.StatusBadRequest, "session-not-found")
			}
		}},
		"delete-unlimited": {needs: NeedsRest, after: func(x *exchange) {
			if x.isDelete() && x.status == http.StatusTooManyRequests {
				x.fail(http.StatusNotFound, "session-not-found")
			}
		}},
		"posts-unlimited": {needs: NeedsRest, after: func(x *exchange) {
			if x.isWHIP(endpoint, http.MethodPost) && (x.status == http.StatusTooManyRequests || x.status == http.StatusServiceUnavailable) {
				x.fail(http.StatusBadRequest, "sdp-malformed")
			}
		}},
		"lost-restart-lives": behaviour{after: func(x *exchange) {
			if x.isGet(resource) && x.session != nil && x.status == http.StatusNotFound && !x.session.snapshot().ended {
				x.succeed(http.StatusOK)
				x.dropHeadLength()
			}
		}}.alsoFails("they wait for a session to end without DELETE", "WHIP-DEL-07", "WHIP-OFFER-16"),
		"delete-in-vain": behaviour{before: func(x *exchange) {
			if x.isDelete() && x.session != nil {
				x.method = http.MethodGet
			}
		}}.alsoFails("the session is not deleted", "WHIP-DEL-03", "WHIP-DEL-10", "WHEP-SSE-15"),
		"close-unheard":   {intercept: matchCloseNotify(true, "WHIP")},
		"no-close-notify": {intercept: matchCloseNotify(false, "WHIP")},
	}
}
