package conformance

import (
	"net/http"
	"net/url"
	"path"
	"strconv"
)

// whepIdleChecks returns the checks of a room without a publisher. A server may either
// ask viewers to retry or let them wait.
func whepIdleChecks() []Check {
	return []Check{
		{
			ID: "WHEP-IDLE-01", Section: "WHEP 4.3.9", Level: May, Stage: Idle,
			What: "the endpoint may require a live publisher",
			Run:  func(t *T) { t.refusedIdle() },
		},
		{
			ID: "WHEP-IDLE-02", Section: "WHEP 4.3.9", Level: Must, Stage: Idle,
			What: "an endpoint that requires a live publisher returns 409 when there is none",
			Run: func(t *T) {
				r := t.postOffer(t.Room.WHEP, playOffer())
				if r.Status == http.StatusCreated {
					t.Skipf("the server lets viewers wait for a publisher")
				}
				t.Want(r, "409", Is(http.StatusConflict))
			},
		},
		{
			ID: "WHEP-IDLE-03", Section: "WHEP 4.3.9", Level: Must, Stage: Idle,
			What: "the 409 has a Retry-After in seconds that varies between responses",
			Run:  whepRetryAfter,
		},
		{
			ID: "WHEP-IDLE-04", Section: "WHEP 4.3.9", Level: Client, Stage: Idle,
			What: "every retry of a player gets a Retry-After",
			Run:  whepRepeatedRetries,
		},
		{
			ID: "WHEP-IDLE-06", Section: "Sluice", Level: Choice, Stage: Idle,
			What: "404 is used for invalid rooms, never for rooms without a publisher",
			Run:  whepNoSuchRoom,
		},
		{
			ID: "WHEP-IDLE-08", Section: "FETCH", Level: Choice, Stage: Idle,
			What: "cross-origin pages can read the Retry-After of the 409",
			Run: func(t *T) {
				r := t.refusedIdle(header("Origin", origin))
				t.wantListed(r, "Access-Control-Expose-Headers", "Retry-After")
			},
		},
		{
			ID: "WHEP-IDLE-09", Section: "Sluice", Level: Choice, Stage: Alone,
			What: "the 409 for an idle room has a different problem type from the 409 for a busy one",
			Run:  whepNotLiveIsNotBusy,
		},
	}
}

// refusedIdle returns the 409 of a room without a publisher. It skips the check if the
// server lets viewers wait.
func (t *T) refusedIdle(change ...func(*Request)) *Response {
	r := t.postOffer(t.Room.WHEP, playOffer(), change...)
	switch r.Status {
	case http.StatusConflict:
	case http.StatusCreated:
		t.Skipf("the server lets viewers wait for a publisher")
	default:
		t.Skipf("WHEP-IDLE-02 failed: %v", r)
	}
	return r
}

// retryAfter returns the Retry-After of r in seconds, or 0 unless it is a positive
// integer.
func retryAfter(r *Response) int {
	n, err := strconv.Atoi(r.Header.Get("Retry-After"))
	if err != nil || n < 1 {
		return 0
	}
	return n
}

func whepRetryAfter(t *T) {
	r := t.refusedIdle()
	first := retryAfter(r)
	if first == 0 {
		t.Fatalf("expected Retry-After of at least 1 second, got %q", r.Header.Get("Retry-After"))
	}
	if !t.Strict() {
		return
	}
	for range 40 { // with three possible values, 40 equal ones by chance are negligible
		if retryAfter(t.refusedIdle()) != first {
			return
		}
	}
	t.Errorf("expected Retry-After to vary, so that viewers do not all retry at once, got %d each time", first)
}

func whepRepeatedRetries(t *T) {
	t.refusedIdle()
	for n := range 30 {
		r := t.postOffer(t.Room.WHEP, playOffer())
		if !t.Want(r, "409, 429 or 503", Is(http.StatusConflict, http.StatusTooManyRequests, http.StatusServiceUnavailable)) {
			return
		}
		if retryAfter(r) == 0 {
			t.Errorf("attempt %d: expected Retry-After, got %q", n+2, r.Header.Get("Retry-After"))
			return
		}
	}
}

func whepNoSuchRoom(t *T) {
	if r := t.postOffer(t.Room.WHEP, playOffer()); r.Status == http.StatusNotFound {
		t.strictErrorf("expected no 404 for a room without a publisher, got %v", r)
	}
	u, err := url.Parse(t.Room.WHEP)
	if err != nil {
		t.Fatalf("expected a URL, got %q", t.Room.WHEP)
	}
	u.Path = path.Join(path.Dir(u.Path), ".no room")
	if r := t.postOffer(u.String(), playOffer()); r.Status != http.StatusNotFound {
		t.strictErrorf("expected 404 for an invalid room name, got %v", r)
	}
}

func whepNotLiveIsNotBusy(t *T) {
	idle := problemType(t.refusedIdle())
	if idle != "not-live" {
		t.strictErrorf("expected the problem type not-live, got %q", idle)
	}
	t.startPublisher()
	r := t.postOffer(t.Room.WHIP, PublishOffer())
	if r.Status != http.StatusConflict {
		t.Skipf("a second publisher is not refused with 409: %v", r)
	}
	if busy := problemType(r); busy == idle {
		t.Errorf("expected a different problem type for a busy room, got %q for both", busy)
	}
}
