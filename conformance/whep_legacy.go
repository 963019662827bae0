package conformance

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
)

// whepLegacyChecks returns the checks for early WHEP drafts, in which the server made
// the offer.
func whepLegacyChecks() []Check {
	return []Check{
		{
			ID: "WHEP-OLD-01", Section: "Sluice", Level: Choice, Stage: Live,
			What: "an empty POST gets 4xx, or 201 with a server offer, a Location and an ETag",
			Run: func(t *T) {
				for _, mediaType := range []string{typeSDP, ""} {
					r := t.emptyPOST(mediaType)
					if r.Status != http.StatusCreated {
						t.Want(r, "4xx, or 201 with an offer", ClientError)
						continue
					}
					if r.Location() == "" || r.Header.Get("ETag") == "" {
						t.Errorf("expected Location and ETag on the 201, got %q and %q", r.Location(), r.Header.Get("ETag"))
					}
					if got := parseSDP(r.Body).transportAttr("setup"); got != "actpass" {
						t.Errorf("expected an offer with setup:actpass, got %q", got)
					}
				}
			},
		},
		{
			ID: "WHEP-OLD-02", Section: "Sluice", Level: Choice, Stage: Live,
			What: "the answer to the server's offer is accepted by PATCH",
			Run: func(t *T) {
				s := t.legacySession()
				t.wantChoice(t.patchAnswer(s, answerTo(s.Offer, "recvonly"), header("If-Match", or(s.ETag, "*"))),
					http.StatusNoContent, "200 or 204", Is(http.StatusOK, http.StatusNoContent))
			},
		},
		{
			ID: "WHEP-OLD-03", Section: "Sluice", Level: Choice, Stage: Live,
			What: "the PATCH with that answer needs neither If-Match nor a token",
			Run: func(t *T) {
				s := t.legacySession()
				t.wantChoice(t.patchAnswer(s, answerTo(s.Offer, "recvonly"), anonymous),
					http.StatusNoContent, "200 or 204", Is(http.StatusOK, http.StatusNoContent))
			},
		},
		{
			ID: "WHEP-OLD-04", Section: "Sluice", Level: Choice, Stage: Live, Patient: true,
			What: "a session whose offer is not answered is removed after 30 s",
			Run: func(t *T) {
				s := t.legacySession()
				t.Sleep(offerLifetime + 5*time.Second)
				t.wantRemoved(s)
			},
		},
	}
}

// emptyPOST requests a server offer, as in the early drafts.
func (t *T) emptyPOST(mediaType string) *Response {
	return t.postOffer(t.Room.WHEP, "", contentType(mediaType))
}

// legacySession returns a session with a server offer. It skips the check if the server
// refuses an empty POST.
func (t *T) legacySession() *Session {
	var refusals []string
	for _, mediaType := range []string{typeSDP, ""} {
		r := t.emptyPOST(mediaType)
		if r.Status == http.StatusCreated {
			return t.pendingSession(r)
		}
		refusals = append(refusals, fmt.Sprint(r.Status))
	}
	t.Skipf("the server does not support empty POST: %s", strings.Join(slices.Compact(refusals), ", "))
	return nil
}
