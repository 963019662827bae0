package conformance

import (
	"net/http"
	"time"
)

// whipDeleteChecks returns the HTTP-level checks of DELETE.
func whipDeleteChecks() []Check {
	row := checkBuilder("WHIP-DEL")
	twice := row(5, "RFC 9110 9.2.2", Choice, "a second DELETE succeeds for a minute and gets 404 afterwards", checkDeleteTwice)
	twice.Patient = true
	return []Check{
		row(2, "RFC 9725 3", Choice, "DELETE returns 200 with no content", func(t *T) {
			r := t.Delete(t.Open(t.Room.WHIP, PublishOffer()))
			t.wantChoice(r, http.StatusOK, "2xx", Success)
			if r.Body != "" {
				t.Errorf("expected no content, got %d bytes", len(r.Body))
			}
		}),
		row(3, "RFC 9725 4.3.1", Must, "DELETE ignores If-Match", func(t *T) {
			s := t.Open(t.Room.WHIP, PublishOffer())
			t.Want(t.Do(Request{Method: http.MethodDelete, URL: s.URL}.With("If-Match", `"nope"`)), "2xx with a wrong If-Match", Success)
			t.wantGone(s)
		}),
		row(4, "RFC 9725 4.3.1", Client, "DELETE with the session's ETag ends the session", func(t *T) {
			for _, star := range []bool{false, true} {
				s := t.Open(t.Room.WHIP, PublishOffer())
				tag := or(s.ETag, "*")
				if star {
					tag = "*"
				}
				t.Want(t.Do(Request{Method: http.MethodDelete, URL: s.URL}.With("If-Match", tag)), "2xx with If-Match: "+tag, Success)
				t.wantGone(s)
			}
		}),
		twice,
		row(6, "Sluice", Choice, "DELETE of an unknown session returns 404", func(t *T) {
			s := t.Open(t.Room.WHIP, PublishOffer())
			for _, at := range []string{unknownSession(s.URL), malformedSession(s.URL)} {
				t.Want(t.Do(Request{Method: http.MethodDelete, URL: at}), "404 to "+at, Is(http.StatusNotFound))
			}
			t.wantIntact(s)
		}),
		{
			ID: "WHIP-DEL-11", Section: "RFC 9725 5", Level: Should, Stage: Last,
			What: "attempts to guess session URLs are rate-limited", Run: checkGuessing,
		},
	}
}

// wantGone checks that the session no longer accepts fragments.
func (t *T) wantGone(s *Session) {
	r := t.Patch(s, trickleOf(s.Offer), or(s.ETag, "*"))
	if r.Status == http.StatusUnprocessableEntity { // the server supports only restarts
		r = t.Patch(s, restartOf(s.Offer), or(s.ETag, "*"))
	}
	if unsupported(r) {
		return // live sessions get the same status
	}
	t.Want(r, "404 or 410 from a deleted session", Is(http.StatusNotFound, http.StatusGone))
}

func checkDeleteTwice(t *T) {
	s := t.Open(t.Room.WHIP, PublishOffer())
	t.Want(t.Delete(s), "2xx", Success)
	t.wantChoice(t.Delete(s), http.StatusOK, "200 or 404 to a second DELETE", Is(http.StatusOK, http.StatusNotFound))
	if !t.Strict() {
		return
	}
	t.Sleep(61 * time.Second)
	t.Want(t.Delete(s), "404 to a DELETE 61 s after the end", Is(http.StatusNotFound))
}

// guesses is the number of attempts to guess a session URL.
const guesses = 1000

func checkGuessing(t *T) {
	s := t.Open(t.Room.WHIP, PublishOffer())
	limited := t.flood(guesses, func(int) Request { return Request{Method: http.MethodDelete, URL: unknownSession(s.URL)} }, tooMany)
	if limited == nil {
		t.Errorf("expected 429 to some of %d guesses, got none", guesses)
		return
	}
	t.wantRetryAfter(limited)
	// The limit must not affect valid requests.
	t.Want(t.Delete(s), "2xx to the valid URL meanwhile", Success)
}
