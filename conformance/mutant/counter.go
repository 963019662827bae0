package mutant

import (
	"net/http"
	"strings"
)

// counterOfferFault returns a fault that edits counter-offers.
func counterOfferFault(f func(*exchange)) behaviour {
	return behaviour{after: func(x *exchange) {
		if x.isWHEP(endpoint, http.MethodPost) && x.status == http.StatusNotAcceptable {
			f(x)
		}
	}}
}

// isAnswerPatch reports whether the request is a viewer's answer to a server offer.
func (x *exchange) isAnswerPatch() bool {
	return x.isWHEP(resource, http.MethodPatch) && x.mediaType() == typeSDP
}

func counterFaults() map[string]behaviour {
	return map[string]behaviour{
		"counter-type": counterOfferFault(func(x *exchange) { x.reply.Set("Content-Type", "text/plain") }).
			alsoFails("valid-until is part of the Content-Type", "WHEP-CTR-04"),
		"counter-date": counterOfferFault(func(x *exchange) {
			x.reply.Set("Content-Type", typeSDP+`; valid-until="tomorrow"`)
		}).alsoFails("the expiry time is unknown", "WHEP-CTR-05"),
		"counter-active": counterOfferFault(func(x *exchange) {
			d := parse(string(x.text))
			d.set("a=setup:", "active")
			x.text = []byte(d.String())
		}),
		"counter-recvonly": counterOfferFault(func(x *exchange) {
			d := parse(string(x.text))
			d.swap("a=sendonly", "a=recvonly")
			x.text = []byte(d.String())
		}),
		"counter-malformed-204": {after: func(x *exchange) {
			if x.isAnswerPatch() && x.status >= 400 && !strings.HasPrefix(string(x.body), "v=0\r\no=") {
				x.succeed(http.StatusNoContent)
			}
		}},
		"counter-forever": {after: func(x *exchange) {
			if x.isAnswerPatch() && x.status == http.StatusNotFound && x.session != nil {
				x.succeed(http.StatusNoContent)
			}
		}},
		"counter-answer-400": {after: func(x *exchange) {
			if x.isAnswerPatch() && x.status == http.StatusNoContent {
				x.fail(http.StatusBadRequest, "sdp-malformed")
			}
		}, also: []string{"WHEP-CTR"}, reason: "they also send an answer"},
		"counter-needs-format": {after: func(x *exchange) {
			if x.isAnswerPatch() && strings.Contains(string(x.body), "/SAVPF\r\n") {
				x.fail(http.StatusBadRequest, "sdp-malformed")
			}
		}},
		"unasked-answer-415": {after: func(x *exchange) {
			if x.isAnswerPatch() && x.problemIs("sdp-unexpected") {
				x.fail(http.StatusUnsupportedMediaType, "media-type")
			}
		}},
		"unasked-answer-204": {after: func(x *exchange) {
			if x.isAnswerPatch() && x.status >= 400 {
				x.succeed(http.StatusNoContent)
			}
		}, also: []string{"WHEP-CTR-05", "WHEP-CTR-09"}, reason: "they send SDP that must be refused"},
	}
}
