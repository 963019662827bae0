package mutant

import (
	"net/http"
	"slices"
	"strings"
)

// isPatch reports whether the request is a PATCH of a publisher's session.
func (x *exchange) isPatch() bool { return x.isWHIP(resource, http.MethodPatch) }

// fixIfMatch sets If-Match to the session's current ETag.
func (x *exchange) fixIfMatch() {
	if x.session != nil {
		x.header.Set("If-Match", x.session.snapshot().etag)
	}
}

// ignoreIfMatch returns a fault that accepts any If-Match in the protocol.
func ignoreIfMatch(protocol string) behaviour {
	return behaviour{before: func(x *exchange) {
		if match := x.request.Header.Get("If-Match"); x.urlKind == resource && x.protocol == protocol && match != "" && match != "*" {
			x.fixIfMatch()
		}
	}}
}

// refuseIfMatch returns a fault that refuses the valid If-Match values that satisfy
// shouldRefuse.
func refuseIfMatch(shouldRefuse func(match string) bool) behaviour {
	return behaviour{after: func(x *exchange) {
		if x.isPatch() && x.status < 300 && shouldRefuse(x.request.Header.Get("If-Match")) {
			x.fail(http.StatusPreconditionFailed, "precondition-failed")
		}
	}}
}

// restartFault returns a fault that edits the response to a publisher's ICE restart.
func restartFault(f func(*exchange)) behaviour {
	return behaviour{after: func(x *exchange) {
		if x.protocol == "WHIP" && x.restarted() {
			f(x)
		}
	}}
}

func patchFaults() map[string]behaviour {
	return map[string]behaviour{
		"patch-any-type": {before: func(x *exchange) {
			if x.isPatch() {
				x.header.Set("Content-Type", typeFragment)
			}
		}},
		"patch-malformed-204": behaviour{after: func(x *exchange) {
			if x.isPatch() && x.status == http.StatusBadRequest {
				x.succeed(http.StatusNoContent)
			}
		}}.alsoFails("it sends malformed restarts", "WHIP-RST-10"),
		"if-match-unasked": {before: func(x *exchange) {
			if x.isPatch() && x.request.Header.Get("If-Match") == "" {
				x.fixIfMatch()
			}
		}},
		"if-match-ignored": ignoreIfMatch("WHIP").alsoFails("they send tags that do not match", "WHIP-PATCH-09", "WHIP-RST-10"),
		"star-refused":     refuseIfMatch(func(match string) bool { return match == "*" }).alsoFails("they restart with it", "WHIP-PATCH-04", "WHIP-RST"),
		"list-refused":     refuseIfMatch(func(match string) bool { return strings.Contains(match, ",") }),
		"patch-ended-204": behaviour{after: func(x *exchange) {
			if x.isPatch() && x.status == http.StatusNotFound && x.session != nil {
				x.succeed(http.StatusNoContent)
			}
		}}.alsoFails("it patches a deleted session", "WHIP-DEL-03"),
		"patch-unlimited": {after: func(x *exchange) {
			if x.isPatch() && x.status == http.StatusTooManyRequests {
				x.reply.Del("Retry-After")
				x.succeed(http.StatusNoContent)
			}
		}},
		"trickle-400": behaviour{after: func(x *exchange) {
			if x.isPatch() && x.trickled() {
				x.fail(http.StatusBadRequest, "fragment-malformed")
			}
		}}.alsoFails("they trickle to see whether a session is intact", "WHIP-CORS-08", "WHIP-ETAG-03", "WHIP-EXT-02", "WHIP-HTTP-02", "WHIP-PATCH", "WHIP-TRK"),
		"etag-on-204": {after: func(x *exchange) {
			if x.isPatch() && x.trickled() && x.session != nil {
				x.reply.Set("ETag", x.session.snapshot().shown)
			}
		}},
		"session-level-refused": behaviour{after: func(x *exchange) {
			if x.isPatch() && x.trickled() && valueOf(parse(string(x.body)).session, "a=ice-ufrag:") != "" {
				x.fail(http.StatusBadRequest, "fragment-malformed")
			}
		}}.alsoFails("their fragments have session-level credentials", "WHIP-CORS-08", "WHIP-ETAG-03", "WHIP-EXT-02", "WHIP-HTTP-02", "WHIP-PATCH", "WHIP-TRK"),
		"duplicate-candidate-400": refuseDuplicates().alsoFails("they send one fragment twice", "WHIP-ETAG-03", "WHIP-PATCH-07", "WHIP-PATCH-09", "WHIP-TRK", "WHIP-CORS-08"),
		"bad-candidate-400": {after: func(x *exchange) {
			if x.isPatch() && x.trickled() && hasUnusableCandidate(string(x.body)) {
				x.fail(http.StatusBadRequest, "fragment-malformed")
			}
		}},
		"end-of-candidates-400": {after: func(x *exchange) {
			if x.isPatch() && x.trickled() && parse(string(x.body)).has("a=end-of-candidates") {
				x.fail(http.StatusBadRequest, "fragment-malformed")
			}
		}},
	}
}

// refuseDuplicates returns a fault that refuses fragments with a known candidate.
func refuseDuplicates() behaviour {
	return behaviour{before: func(x *exchange) {
		if !x.isPatch() || x.session == nil {
			return
		}
		known := x.session.snapshot().candidates
		for line := range strings.Lines(x.readBody()) {
			v, ok := strings.CutPrefix(strings.TrimSpace(line), "a=candidate:")
			if ok && slices.Contains(known, v) {
				x.changed = true
			}
		}
	}, after: func(x *exchange) {
		if x.changed && x.trickled() {
			x.fail(http.StatusBadRequest, "fragment-malformed")
		}
	}}
}

// formerCredentials returns a fault that answers checks with the credentials from
// before a restart.
func formerCredentials(protocol string) behaviour {
	return behaviour{intercept: func(d *datagram) bool {
		if !d.up || d.kind != stunRequest || !d.of(protocol) {
			return false
		}
		f := d.session().snapshot()
		former := f.formerUfrag != "" && d.ufrag() == f.formerUfrag
		if former {
			d.forge(f.formerPwd)
		}
		return former
	}}
}

// restartStopsMedia returns a fault that drops a publisher's RTP after a restart.
func restartStopsMedia() behaviour {
	return behaviour{intercept: func(d *datagram) bool {
		return d.up && d.kind == rtpPacket && d.of("WHIP") && d.session().snapshot().formerUfrag != ""
	}}
}

// refusedRestartEnds returns a fault that drops a client's datagrams once one of its
// PATCH requests was refused.
func refusedRestartEnds(protocol string) behaviour {
	return behaviour{after: func(x *exchange) {
		if x.urlKind == resource && x.request.Method == http.MethodPatch && x.session != nil && x.status >= 400 {
			x.session.update(func(f *sessionState) { f.cut = true })
		}
	}, intercept: func(d *datagram) bool { return d.up && d.of(protocol) && d.session().snapshot().cut }}
}

// restartFaults returns the faults in ICE restarts.
func restartFaults() map[string]behaviour {
	return map[string]behaviour{
		"restart-204":  restartFault(func(x *exchange) { x.succeed(http.StatusNoContent) }).alsoFails("there is no restart", "WHIP-RST", "WHIP-ETAG-03"),
		"restart-type": restartFault(func(x *exchange) { x.reply.Set("Content-Type", typeSDP) }),
		"restart-same-ufrag": restartFault(func(x *exchange) {
			if x.session != nil {
				f := x.session.snapshot()
				x.editRestart(func(d *description) {
					d.set("a=ice-ufrag:", f.formerUfrag)
					d.set("a=ice-pwd:", f.formerPwd)
				})
			}
		}).alsoFails("they use the credentials of a restart", "WHIP-RST-08", "WHIP-RST-09"),
		"restart-no-etag": restartFault(func(x *exchange) { x.reply.Del("ETag") }).alsoFails("it checks the same header", "WHIP-ETAG-03"),
		"restart-no-candidates": restartFault(func(x *exchange) {
			x.editRestart(func(d *description) { d.drop("a=candidate:") })
		}),
		"restart-ice-options": restartFault(func(x *exchange) {
			x.editRestart(func(d *description) { d.set("a=ice-options:", "trickle") })
		}),
		"restart-lf": restartFault(func(x *exchange) {
			x.text = []byte(strings.ReplaceAll(string(x.text), "\r\n", "\n"))
		}),
		"former-credentials":   formerCredentials("WHIP"),
		"restart-stops-media":  restartStopsMedia(),
		"refused-restart-ends": refusedRestartEnds("WHIP"),
	}
}
