package whep

import (
	"errors"
	"net/http"
	"strings"

	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
	"github.com/sluicemedia/sluice/internal/rtc/session"
)

// counterOffer is the preference (RFC 7240) of a viewer that can answer a
// counter-offer.
const counterOffer = "whep-counter-offer"

// prefersCounterOffer reports whether a request has the counterOffer preference.
func prefersCounterOffer(h http.Header) bool {
	for _, line := range h.Values("Prefer") {
		for preference := range strings.SplitSeq(line, ",") {
			name, _, _ := strings.Cut(preference, ";")
			if strings.EqualFold(strings.TrimSpace(name), counterOffer) {
				return true
			}
		}
	}
	return false
}

// isRecoverable reports whether a counter-offer could resolve err, that is, whether the
// offer was understood but asks for something unsupported. Malformed and oversized
// offers are not recoverable.
func isRecoverable(err error) bool {
	var refused *negotiate.OfferError
	if !errors.As(err, &refused) {
		return false
	}
	switch refused.Problem {
	case negotiate.ProblemDirection, negotiate.ProblemNoCommonCodec, negotiate.ProblemNoBundle, negotiate.ProblemNoRTCPMux, negotiate.ProblemDTLSSetup:
		return true
	}
	return false
}

// propose opens a session with the server's own offer. Errors unrelated to the client's
// offer, such as a missing room, still apply.
func (e *Endpoint) propose(req request) (*session.Session, error) {
	return e.open(req, negotiate.ProposedVideo, e.Sessions.ProposeViewer)
}
