package conformance

import (
	"net/http"
	"path"
	"time"
)

// whipConcurrentChecks returns the HTTP-level checks of a second publisher.
func whipConcurrentChecks() []Check {
	return []Check{{
		ID: "WHIP-CONC-02", Section: "Sluice", Level: Choice, Stage: Alone,
		What: "a refused second publisher gets 409 with Retry-After", Run: checkBusy,
	}}
}

// checkBusy repeats the second offer until the server has seen the first publisher's
// media.
func checkBusy(t *T) {
	p, err := Publish(t.ctx, t.Room.WHIP, t.suite.target)
	if err != nil {
		t.Fatalf("publish: %v", err)
	}
	t.Cleanup(p.Close)
	var r *Response
	if !t.Until(5*time.Second, func() bool {
		r = t.postOffer(t.Room.WHIP, PublishOffer())
		return r.Status != http.StatusCreated
	}) {
		t.Skipf("the server lets a second publisher take over")
	}
	t.Want(r, "409 to a second publisher", Is(http.StatusConflict))
	t.wantRetryAfter(r)
	if problem, ok := problemOf(r); t.Strict() && (!ok || problem.Type == nil || path.Base(*problem.Type) != "publication-busy") {
		t.Errorf("expected the problem publication-busy, got %.200s", r.Body)
	}
}
