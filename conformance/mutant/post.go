package mutant

import (
	"net/http"
	"strings"
	"time"
)

// created reports whether the response is a 201 to a publisher.
func (x *exchange) created() bool {
	return x.isWHIP(endpoint, http.MethodPost) && x.status == http.StatusCreated
}

// cannedOffer is a valid publisher offer.
const cannedOffer = "v=0\r\no=- 1 1 IN IP4 127.0.0.1\r\ns=-\r\nt=0 0\r\n" +
	"m=audio 9 UDP/TLS/RTP/SAVPF 111\r\nc=IN IP4 0.0.0.0\r\na=mid:0\r\na=ice-ufrag:canned01\r\na=ice-pwd:cannedcannedcannedcanned\r\n" +
	"a=fingerprint:sha-256 00:11:22:33:44:55:66:77:88:99:AA:BB:CC:DD:EE:FF:00:11:22:33:44:55:66:77:88:99:AA:BB:CC:DD:EE:FF\r\n" +
	"a=setup:actpass\r\na=rtcp-mux\r\na=sendonly\r\na=rtpmap:111 opus/48000/2\r\n"

const maxOffer = 64 << 10

func postFaults() map[string]behaviour {
	post := func(x *exchange) bool { return x.isWHIP(endpoint, http.MethodPost) }
	asSDP := func(x *exchange) { x.header.Set("Content-Type", typeSDP) }
	asText := func(x *exchange) { x.header.Set("Content-Type", "text/plain") }
	const lacking = "they send malformed offers, such as those without ICE or DTLS parameters"
	return map[string]behaviour{
		"created-200": {after: func(x *exchange) {
			if x.created() {
				x.status = http.StatusOK
			}
		}, also: []string{"WHIP", "WHEP"}, reason: "no check considers the session created"},
		"answer-type": {after: func(x *exchange) {
			if x.created() {
				x.reply.Set("Content-Type", "text/plain")
			}
		}},
		"answer-bom": behaviour{after: func(x *exchange) {
			if x.created() {
				x.text = append([]byte("\ufeff"), x.text...)
			}
		}}.alsoFails("no SDP line may start with a byte order mark", "WHIP-ANS-19", "WHEP-SSE-14"),
		"no-location": {after: func(x *exchange) {
			if x.created() {
				x.reply.Del("Location")
			}
		}, also: []string{"WHIP", "WHEP"}, reason: "no session can be reached"},
		"any-type": {before: func(x *exchange) {
			if post(x) {
				asSDP(x)
			}
		}},
		"type-code-400": {after: func(x *exchange) {
			if post(x) && x.status == http.StatusUnsupportedMediaType {
				x.fail(http.StatusBadRequest, "media-type")
			}
		}},
		"type-case": {before: func(x *exchange) {
			if post(x) && x.mediaType() == typeSDP && !strings.HasPrefix(x.request.Header.Get("Content-Type"), typeSDP) {
				asText(x)
			}
		}},
		"type-parameter": {before: func(x *exchange) {
			if post(x) && strings.Contains(x.request.Header.Get("Content-Type"), ";") {
				asText(x)
			}
		}},
		"type-missing": {before: func(x *exchange) {
			if post(x) && x.mediaType() == "" {
				asSDP(x)
			}
		}},
		"malformed-closed": behaviour{after: func(x *exchange) {
			x.quit = post(x) && x.problemIs("sdp-malformed")
		}}.alsoFails(lacking, "WHIP-OFFER-16", "WHIP-OFFER-18", "WHIP-CORS-04", "WHIP-PROB-02"),
		"malformed-201": behaviour{after: func(x *exchange) {
			if post(x) && x.problemIs("sdp-malformed") {
				x.retryWith(cannedOffer)
			}
		}}.alsoFails(lacking, "WHIP-OFFER-16", "WHIP-OFFER-18", "WHIP-CORS-04", "WHIP-PROB-02"),
		"empty-406": {after: func(x *exchange) {
			if post(x) && len(x.body) == 0 && x.status == http.StatusBadRequest {
				x.fail(http.StatusNotAcceptable, "sdp-malformed")
			}
		}},
		"oversize-404": {after: func(x *exchange) {
			if post(x) && x.status == http.StatusRequestEntityTooLarge {
				x.fail(http.StatusNotFound, "not-found")
			}
		}},
		"oversize-taken": {before: func(x *exchange) {
			if post(x) && len(x.readBody()) > maxOffer {
				x.setBody(cannedOffer)
			}
		}},
		"slow": behaviour{before: func(x *exchange) {
			if post(x) {
				x.quit = x.proxy.wait(2*time.Second) != nil
			}
		}}.alsoFails("it opens a hundred sessions, which takes too long", "WHIP-ANS-20"),
	}
}
