//go:build e2e

package conformance

import (
	"testing"
)

// TestFakeConforms checks that the fake without a fault fails no MUST or SHOULD check.
// TestChecksFindFaults relies on that.
func TestFakeConforms(t *testing.T) {
	t.Parallel()
	only := []string{"WHEP-CTR-05"}
	for _, c := range Checks() {
		ours := selected(c.ID, []string{
			"WHEP-HTTP", "WHEP-POST", "WHEP-CTR", "WHEP-OLD", "WHEP-PATCH", "WHEP-TRK", "WHEP-DEL",
			"WHEP-LB", "WHEP-EXT", "WHEP-LINK", "WHEP-SEC", "WHEP-SSE",
		})
		if ours && !c.Patient && c.ID != "WHEP-CTR-08" && c.ID != "WHEP-DEL-04" && c.ID != "WHEP-DEL-05" { // those need media
			only = append(only, c.ID)
		}
	}
	passed := 0
	for _, r := range runAgainstFake(t, newFakeWHEP(t, ""), only...) {
		switch {
		case r.Result == Pass:
			passed++
		case r.Result == Fail && (r.Level.Binding() || r.Level.Advised()):
			t.Errorf("%s: %s", r.ID, r.Detail)
		}
	}
	if passed < 40 {
		t.Errorf("got %d passed, want 40 at least", passed)
	}
}

// TestChecksFindFaults breaks one rule at a time and expects its check to fail.
func TestChecksFindFaults(t *testing.T) {
	for fault, check := range map[string]string{
		"head-405": "WHEP-HTTP-02", "get-type": "WHEP-HTTP-04", "head-body": "WHEP-HTTP-05", "no-allow": "WHEP-HTTP-09",
		"malformed-500": "WHEP-POST-02", "sendrecv-refused": "WHEP-POST-04",
		"weak-tag": "WHEP-PATCH-03", "if-match-unasked": "WHEP-PATCH-04", "etag-on-204": "WHEP-TRK-02", "burst-refused": "WHEP-TRK-06",
		"delete-if-match": "WHEP-DEL-02", "any-deleted": "WHEP-DEL-03", "no-cors": "WHEP-DEL-07", "redirects": "WHEP-LB-01",
		"unregistered": "WHEP-EXT-03", "stun-slashes": "WHEP-LINK-02", "unlimited": "WHEP-SEC-01", "guessable": "WHEP-SEC-02",
		"406-unasked": "WHEP-CTR-17", "counter-active": "WHEP-CTR-07", "valid-until": "WHEP-CTR-04", "answered-twice": "WHEP-CTR-10",
		"sdp-taken": "WHEP-CTR-10", "sendonly-answer": "WHEP-CTR-11", "offer-for-ever": "WHEP-CTR-05", "offer-too-short": "WHEP-CTR-05",
		"bogus-taken": "WHEP-SSE-05", "stream-type": "WHEP-SSE-07", "two-lines": "WHEP-SSE-08", "all-types": "WHEP-SSE-09",
		"no-event": "WHEP-SSE-10", "undeletable": "WHEP-SSE-12", "streams-outlive": "WHEP-SSE-13",
	} {
		t.Run(fault, func(t *testing.T) {
			t.Parallel()
			r := runAgainstFake(t, newFakeWHEP(t, fault), check)[0]
			if r.Result != Fail {
				t.Errorf("%s: got %s (%s), want a failure", check, r.Result, r.Detail)
			}
		})
	}
}
