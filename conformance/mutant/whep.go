package mutant

import (
	"net/http"
	"slices"
	"strings"
	"time"
)

// viewerCreated reports whether the response is a 201 to a viewer.
func (x *exchange) viewerCreated() bool {
	return x.isWHEP(endpoint, http.MethodPost) && x.status == http.StatusCreated
}

// viewerAnswerFault returns a fault that edits the answers to viewers.
func viewerAnswerFault(f func(*description)) behaviour {
	return behaviour{after: func(x *exchange) {
		if x.viewerCreated() {
			x.editAnswer(f)
		}
	}}
}

// codecProblem returns a fault that changes the status for an offer without a common
// codec.
func codecProblem(status int) behaviour {
	return behaviour{after: func(x *exchange) {
		if x.isWHEP(endpoint, http.MethodPost) && x.problemIs("sdp-no-common-codec") {
			x.fail(status, "sdp-no-common-codec")
		}
	}}
}

func whepFaults() map[string]behaviour {
	return map[string]behaviour{
		"whep-sendonly-taken": acceptInvalid("WHEP", func(d *description) bool { return d.swap("a=sendonly", "a=recvonly") },
			func(d *description) { d.swap("a=sendonly", "a=recvonly") }),
		"whep-codec-406": codecProblem(http.StatusNotAcceptable).alsoFails("the 406 has no offer", "WHEP-POST-13"),
		"whep-codec-500": codecProblem(http.StatusInternalServerError),
		"whep-sendrecv": {after: func(x *exchange) {
			if x.viewerCreated() && parse(string(x.body)).has("a=sendrecv") {
				x.editAnswer(func(d *description) { d.swap("a=sendonly", "a=sendrecv") })
			}
		}},
		"whep-no-msid": viewerAnswerFault(func(d *description) {
			if last := len(d.media) - 1; last >= 0 {
				d.media[last] = slices.DeleteFunc(d.media[last], func(line string) bool {
					return strings.HasPrefix(line, "a=msid:") || strings.HasPrefix(line, "a=ssrc:") && strings.Contains(line, " msid:")
				})
			}
		}),
		"whep-two-videos": acceptExtraSections("WHEP", isExtraVideo, asFirstVideo),
		"whep-no-cname": viewerAnswerFault(func(d *description) {
			d.edit(func(line string) string {
				if ssrc, _, ok := strings.Cut(line, " cname:"); ok && strings.HasPrefix(line, "a=ssrc:") {
					return ssrc + " label:none"
				}
				return line
			})
		}),
		"whep-simulcast": viewerAnswerFault(func(d *description) {
			for i, m := range d.media {
				if kindOf(m) == "video" {
					d.media[i] = append(m, "a=rid:0 send", "a=rid:1 send", "a=simulcast:send 0;1")
				}
			}
		}),
		"idle-404": {after: func(x *exchange) {
			if x.problemIs("not-live") {
				x.fail(http.StatusNotFound, "not-live")
			}
		}},
		"idle-no-retry-after": {after: func(x *exchange) {
			if x.problemIs("not-live") {
				x.reply.Del("Retry-After")
			}
		}},
		"whep-if-match-ignored": ignoreIfMatch("WHEP").alsoFails("they use a stale ETag", "WHEP-RST-02", "WHEP-RST-05"),
		"whep-delete-405": behaviour{after: func(x *exchange) {
			if x.isWHEP(resource, http.MethodDelete) {
				x.refuse("PATCH, OPTIONS")
			}
		}}.alsoFails("they delete sessions", "WHEP-DEL", "WHEP-EXT-02"),
		"nack-unanswered": {intercept: func(d *datagram) bool {
			// A generic NACK at the start of the datagram (RFC 4585 section 6.2.1).
			return d.up && d.kind == rtcpPacket && d.of("WHEP") && d.data[1] == 205 && d.data[0]&0x1f == 1
		}},
		"late-viewer-lost": {intercept: func(d *datagram) bool {
			return d.up && d.of("WHEP") && d.session().firstCheck().Sub(d.session().started) > 15*time.Second
		}},
		"whep-former-credentials":   formerCredentials("WHEP"),
		"whep-refused-restart-ends": refusedRestartEnds("WHEP"),
		"whep-close-unheard":        {intercept: matchCloseNotify(true, "WHEP")},
		"whep-no-close-notify":      {intercept: matchCloseNotify(false, "WHEP")},
		"no-sender-reports": {intercept: func(d *datagram) bool {
			return !d.up && d.kind == rtcpPacket && d.of("WHEP") && d.data[1] == 200
		}},
	}
}

// refusalFaults returns the faults in how a viewer's request is refused.
func refusalFaults() map[string]behaviour {
	isOffer := func(x *exchange) bool { return x.isWHEP(endpoint, http.MethodPost) }
	return map[string]behaviour{
		"whep-type-sdp": {after: func(x *exchange) {
			if isOffer(x) && x.status == http.StatusUnsupportedMediaType {
				x.reply.Set("Content-Type", typeSDP)
				x.text = []byte(rejectingAnswer)
			}
		}},
		"whep-malformed-406": {after: func(x *exchange) {
			if isOffer(x) && x.problemIs("sdp-malformed") {
				x.fail(http.StatusNotAcceptable, "sdp-malformed")
			}
		}},
		"whep-nothing-accepted": {after: func(x *exchange) {
			if isOffer(x) && x.problemIs("sdp-no-common-codec") {
				x.succeed(http.StatusCreated)
				x.reply.Set("Content-Type", typeSDP)
				x.text = []byte(rejectingAnswer)
			}
		}},
		"whep-patch-type-400": {after: func(x *exchange) {
			if x.isWHEP(resource, http.MethodPatch) && x.status == http.StatusUnsupportedMediaType {
				x.fail(http.StatusBadRequest, "media-type")
			}
		}},
	}
}

// rejectingAnswer rejects the only section of an offer of video.
const rejectingAnswer = "v=0\r\no=- 0 0 IN IP4 0.0.0.0\r\ns=-\r\nt=0 0\r\nm=video 0 UDP/TLS/RTP/SAVPF 0\r\nc=IN IP4 0.0.0.0\r\na=mid:1\r\n"

// headFaults returns the faults in GET and HEAD on the WHEP endpoint.
func headFaults() map[string]behaviour {
	isHead := func(x *exchange) bool { return x.isWHEP(endpoint, http.MethodHead) }
	return map[string]behaviour{
		"whep-get-405": {after: func(x *exchange) {
			if isHead(x) || x.isWHEP(endpoint, http.MethodGet) {
				x.refuse("POST, OPTIONS")
			}
		}},
		"whep-get-type": {after: func(x *exchange) {
			if x.isWHEP(endpoint, http.MethodGet) {
				x.reply.Del("Content-Type")
			}
		}},
		"whep-no-profile": {after: func(x *exchange) {
			if isHead(x) || x.isWHEP(endpoint, http.MethodGet) {
				x.reply.Del("Link")
			}
		}},
		"whep-head-body": {after: func(x *exchange) {
			if isHead(x) {
				x.sendHeadBody()
			}
		}},
		"whep-head-type": behaviour{after: func(x *exchange) {
			if isHead(x) {
				x.reply.Del("Content-Type")
			}
		}}.alsoFails("HEAD no longer matches GET", "WHEP-HTTP-04"),
		"whep-head-live": {after: func(x *exchange) {
			if _, room, _ := strings.Cut(strings.TrimPrefix(x.url.Path, "/"), "/"); isHead(x) && !x.proxy.live(room) {
				x.fail(http.StatusNotFound, "not-live")
				x.dropHeadLength()
			}
		}},
	}
}
