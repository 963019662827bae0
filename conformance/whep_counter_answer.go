package conformance

import (
	"net/http"
	"strings"
	"time"
)

// whepCounterAnswerChecks returns the checks of the answer to a counter-offer.
func whepCounterAnswerChecks() []Check {
	return []Check{
		{
			ID: "WHEP-CTR-05", Section: "WHEP 4.3.2", Level: Must, Stage: Live, Patient: true,
			What: "a counter-offer expires at its valid-until time, or after 30 s",
			Run:  counterExpiry,
		},
		{
			ID: "WHEP-CTR-09", Section: "WHEP 4.3.2", Level: Must, Stage: Live,
			What: "a malformed answer gets 4xx, and a valid one may follow",
			Run: func(t *T) {
				s := t.pendingSession(t.counterOffer())
				for _, bad := range []string{"hello", "v=0\r\n"} {
					t.wantChoice(t.patchAnswer(s, bad), http.StatusBadRequest, "4xx", ClientError)
				}
				t.Want(t.patchAnswer(s, answerTo(s.Offer, "recvonly")), "204 to a valid answer afterwards", Is(http.StatusNoContent))
			},
		},
		{
			ID: "WHEP-CTR-10", Section: "WHEP 4.5.1", Level: Must, Stage: Live,
			What: "an SDP answer without a pending server offer gets 422",
			Run:  answerUnsolicited,
		},
		{
			ID: "WHEP-CTR-11", Section: "WHEP 4.3.6", Level: Client, Stage: Live,
			What: "a player's answer that is not recvonly is refused",
			Run: func(t *T) {
				s := t.pendingSession(t.counterOffer())
				for _, direction := range []string{"sendonly", "inactive"} {
					t.wantChoice(t.patchAnswer(s, answerTo(s.Offer, direction)), http.StatusUnprocessableEntity, "4xx to "+direction, ClientError)
				}
				t.Want(t.patchAnswer(s, answerTo(s.Offer, "recvonly")), "204 to recvonly afterwards", Is(http.StatusNoContent))
			},
		},
		{
			ID: "WHEP-CTR-13", Section: "Sluice", Level: Choice, Stage: Live,
			What: "the answer needs no If-Match, but one that is present must match",
			Run:  answerPrecondition,
		},
		{
			ID: "WHEP-CTR-14", Section: "Sluice", Level: Choice, Stage: Live,
			What: "a trickle fragment before the answer gets 409",
			Run: func(t *T) {
				s := t.pendingSession(t.counterOffer())
				answer := answerTo(s.Offer, "recvonly")
				r := t.Patch(s, trickleOf(answer), or(s.ETag, "*"))
				t.wantChoice(r, http.StatusConflict, "4xx", ClientError)
				t.Want(t.patchAnswer(s, answer), "204 to the answer afterwards", Is(http.StatusNoContent))
			},
		},
		{
			ID: "WHEP-CTR-15", Section: "Sluice", Level: Choice, Stage: Live, Patient: true,
			What: "the session of an unanswered counter-offer is removed",
			Run: func(t *T) {
				r := t.counterOffer()
				s := t.pendingSession(r)
				t.Sleep(t.remainingValidity(r) + 5*time.Second)
				t.wantRemoved(s)
			},
		},
		{
			ID: "WHEP-CTR-18", Section: "WHEP 4.3.4", Level: Client, Stage: Live,
			What: "a player's answer may reject some sections, with or without a format, but not all",
			Run:  answerInPart,
		},
	}
}

func answerInPart(t *T) {
	for name, format := range map[string]string{"a format": " 0", "no format": ""} {
		s := t.pendingSession(t.counterOffer())
		count := len(parseSDP(s.Offer).sections)
		if count < 2 {
			t.Skipf("the counter-offer has only one section")
		}
		t.Want(t.patchAnswer(s, rejectingFrom(0, s.Offer, format)), "4xx to an answer that rejects every section", ClientError)
		t.Want(t.patchAnswer(s, rejectingFrom(count-1, s.Offer, format)), "204 to a rejected section with "+name, Is(http.StatusNoContent))
	}
}

// rejectingFrom returns an answer that rejects the section at an index and all later ones. format
// is what follows the protocol in their m-lines.
func rejectingFrom(index int, offer, format string) string {
	sections := parseSDP(offer).sections
	parts := strings.Split(dropLines(answerTo(offer, "recvonly"), "a=group:"), "\r\nm=")
	var accepted []string
	for i := range sections {
		if s := &sections[i]; i < index {
			accepted = append(accepted, s.mid())
		} else {
			parts[1+i] = s.kind + " 0 " + s.proto + format + "\r\nc=IN IP4 0.0.0.0\r\na=mid:" + s.mid()
		}
	}
	if index > 0 {
		parts[0] += "\r\na=group:BUNDLE " + strings.Join(accepted, " ")
	}
	return strings.Join(parts, "\r\nm=") + "\r\n"
}

func answerUnsolicited(t *T) {
	plain := t.openViewer(playOffer())
	r := t.patchAnswer(plain, answerTo(plain.Answer, "recvonly"))
	t.Want(r, "422 to an answer in a session that the player offered", Is(http.StatusUnprocessableEntity))
	s := t.tryPendingSession()
	if s == nil {
		return
	}
	answer := answerTo(s.Offer, "recvonly")
	t.Want(t.patchAnswer(s, answer), "204", Is(http.StatusNoContent))
	t.Want(t.patchAnswer(s, answer), "422 to the answer again", Is(http.StatusUnprocessableEntity))
}

func answerPrecondition(t *T) {
	s := t.pendingSession(t.counterOffer())
	if s.ETag == "" {
		t.Skipf("the 406 has no ETag")
	}
	answer := answerTo(s.Offer, "recvonly")
	if r := t.patchAnswer(s, answer, header("If-Match", `"nope"`)); r.Status != http.StatusPreconditionFailed {
		t.strictErrorf("another tag: expected 412, got %v", r)
	}
	t.Want(t.patchAnswer(s, answer, header("If-Match", s.ETag)), "204 to the tag of the 406", Is(http.StatusNoContent))
	other := t.pendingSession(t.counterOffer())
	t.Want(t.patchAnswer(other, answerTo(other.Offer, "recvonly")), "204 to an answer without If-Match", Is(http.StatusNoContent))
}

// tryPendingSession returns the session of a counter-offer, or nil if the server makes
// none.
func (t *T) tryPendingSession() *Session {
	r := t.postOffer(t.Room.WHEP, Offer(vp8Section()), header("Prefer", "whep-counter-offer"))
	if r.Status != http.StatusNotAcceptable {
		return nil
	}
	return t.pendingSession(r)
}

// remainingValidity returns how long the counter-offer in r remains valid.
func (t *T) remainingValidity(r *Response) time.Duration {
	limit := offerLifetime
	if text, err := validUntil(r); err == nil && text != "" {
		until, err := http.ParseTime(text)
		if err != nil {
			t.Skipf("WHEP-CTR-04 failed: %q is not an HTTP-date", text)
		}
		limit = until.Sub(serverTime(r))
	}
	if limit > 100*time.Second {
		t.Skipf("the counter-offer is valid for %v, which is longer than this suite waits", limit)
	}
	return limit
}

func counterExpiry(t *T) {
	start := time.Now()
	early := t.counterOffer()
	sooner, limit := t.pendingSession(early), t.remainingValidity(early)
	later := t.pendingSession(t.counterOffer())
	got := time.Now()
	t.Sleep(limit - 2*time.Second - time.Since(start)) // allow for the time that the requests took
	t.Want(t.patchAnswer(sooner, answerTo(sooner.Offer, "recvonly")), "204 to an answer 2 s before expiry", Is(http.StatusNoContent))
	t.Sleep(limit + 3*time.Second - time.Since(got))
	t.Want(t.patchAnswer(later, answerTo(later.Offer, "recvonly")), "4xx to an answer 3 s after expiry", ClientError)
}

// wantRemoved checks that the session no longer exists.
func (t *T) wantRemoved(s *Session) {
	gone := Is(http.StatusNotFound, http.StatusGone)
	t.Want(t.patchAnswer(s, answerTo(s.Offer, "recvonly")), "404 or 410 to an answer", gone)
	t.Want(t.Do(Request{Method: http.MethodGet, URL: s.URL}), "404 or 410 to GET of the session", gone)
}
