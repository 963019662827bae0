package conformance

import (
	"net/http"
	"time"
)

// whipLifecycleChecks returns the checks of how publisher sessions end and are
// replaced.
func whipLifecycleChecks() []Check {
	return []Check{
		{
			ID: "WHIP-POST-18", Section: "RFC 9110 9.2.2", Level: Choice, Stage: Idle,
			What: "a client that repeats its POST is not locked out by its own half-open session",
			Run: func(t *T) {
				first := t.Open(t.Room.WHIP, PublishOffer())
				second := t.Open(t.Room.WHIP, first.Offer)
				if first.URL == second.URL {
					t.Errorf("expected a new session for each POST, got the same Location twice")
				}
			},
		},
		{
			ID: "WHIP-DEL-01", Section: "RFC 9725 4.2", Level: Must, Stage: Alone,
			What: "DELETE ends ICE and DTLS and stops the media",
			Run:  checkDelete,
		},
		{
			ID: "WHIP-DEL-07", Section: "RFC 9725 4.2", Level: Must, Stage: Alone,
			What: "close_notify from the client ends the session",
			Run: func(t *T) {
				a, _ := t.connectPublisher()
				a.sendCloseNotify()
				if !t.ends(a, 3*time.Second) {
					t.Errorf("expected the session to end within a second of close_notify, but it was still active after three")
				}
			},
		},
		{
			ID: "WHIP-DEL-08", Section: "RFC 7675 5.1", Level: Must, Stage: Alone, Patient: true,
			What: "a full agent whose consent checks get no response for 30 s ends the session",
			Run: func(t *T) {
				a := t.idlePublisher()
				if a.serverIsLite() {
					t.Skipf("the server is lite and sends no consent checks: see WHIP-DEL-09")
				}
				t.wantLost(a)
			},
		},
		{
			ID: "WHIP-DEL-09", Section: "RFC 7675", Level: Choice, Stage: Alone, Patient: true,
			What: "a lite agent ends the session after 30 s without packets from the client",
			Run: func(t *T) {
				a, _ := t.connectPublisher()
				if !a.serverIsLite() {
					t.Skipf("the server is a full agent: see WHIP-DEL-08")
				}
				t.wantLost(a)
			},
		},
		{
			ID: "WHIP-DEL-10", Section: "RFC 7675 5.2", Level: Must, Stage: Alone,
			What: "the server ends a session with an immediate close_notify and stops answering connectivity checks",
			Run: func(t *T) {
				a, _ := t.connectPublisher()
				t.wantCloseNotify(a)
			},
		},
		{
			ID: "WHIP-DEL-12", Section: "RFC 8863 4", Level: Choice, Stage: Idle, Patient: true,
			What: "a session that never connects is kept for the ICE timeout and then removed",
			Run:  func(t *T) { t.wantFreed(t.postedPublisher()) },
		},
		{
			ID: "WHIP-CONC-01", Section: "Sluice", Level: Choice, Stage: Alone,
			What: "a POST alone never disturbs a publisher, and a replaced publisher gets close_notify once its successor completes DTLS",
			Run:  checkTakeover,
		},
		{
			ID: "WHIP-CONC-03", Section: "Sluice", Level: Choice, Stage: Alone,
			What: "a lost publisher blocks its successor for at most a few seconds",
			Run:  checkRejoin,
		},
		{
			ID: "WHIP-CONC-05", Section: "Sluice", Level: Choice, Stage: Alone, Patient: true,
			What: "two encoders that retry forever do not keep replacing each other",
			Run:  checkFlapping,
		},
	}
}

func checkDelete(t *T) {
	a, _ := t.connectPublisher()
	var v *Agent
	if t.Room.WHEP != "" {
		v = t.connectViewer()
		if !v.plays(ptH264, connectTimeout) {
			t.Fatalf("expected the publisher's media to reach a viewer, got none")
		}
	}
	t.Want(t.Delete(a.Session), "2xx", Success)
	if !t.Until(2*time.Second, a.unanswered) {
		t.Errorf("expected checks to go unanswered after DELETE, but they still succeeded after two seconds")
	}
	if v != nil && !t.Until(3*time.Second, func() bool {
		from := time.Now()
		t.Sleep(300 * time.Millisecond)
		return v.count(ptH264, from) == 0
	}) {
		t.Errorf("expected no more media for the viewer after DELETE, got some for three seconds")
	}
	if !t.ends(a, 3*time.Second) {
		t.Errorf("expected the session to be gone after DELETE, but it is still active")
	}
}

// wantCloseNotify deletes the session and checks that the server sends close_notify and
// stops answering checks.
func (t *T) wantCloseNotify(a *Agent) {
	t.Until(3*time.Second, a.hasDecrypted) // let the server finish the handshake; some never send anything
	deleteTime := time.Now()
	t.Want(t.Delete(a.Session), "2xx", Success)
	if !a.receivesCloseNotify(2 * time.Second) {
		t.Errorf("expected close_notify immediately, got none in two seconds")
	} else if at, _ := a.closeState(); at.Sub(deleteTime) > time.Second {
		t.Errorf("expected close_notify immediately, got it after %d ms", at.Sub(deleteTime).Milliseconds())
	}
	if m := a.check(check{timeout: 500 * time.Millisecond}); successful(m) {
		t.Errorf("expected a check after the end to be refused or dropped, got %s", responseText(m))
	}
}

// wantLost silences the client and checks that its session ends when consent expires,
// and not much earlier.
func (t *T) wantLost(a *Agent) {
	a.ignoreChecks.Store(true)
	a.muted.Store(true)
	from := time.Now()
	if t.canPollSession(a) {
		t.Sleep(20 * time.Second)
		if t.status(a) >= 400 {
			t.Errorf("expected the session to survive 25 s of client silence, but it ended within 20 s")
			return
		}
	}
	if !t.endsAfterSilence(a, from) {
		t.Errorf("expected the session to end 30 s after the client was lost, but it was still active after 45 s")
	}
}

// endsAfterSilence reports whether a session whose client went silent at from has ended
// 45 s later.
func (t *T) endsAfterSilence(a *Agent, from time.Time) bool {
	const limit = 45 * time.Second
	if t.canPollSession(a) {
		for time.Since(from) < limit {
			if t.status(a) >= 400 {
				return true
			}
			t.Sleep(time.Second)
		}
		return false
	}
	// Only a connectivity check can show the state, and it would keep the session
	// alive.
	t.Sleep(limit - time.Since(from))
	a.muted.Store(false)
	return a.unanswered()
}

// canPollSession reports whether GET distinguishes the agent's live session from an
// unknown one.
func (t *T) canPollSession(a *Agent) bool { return Success(t.status(a)) && t.getDetectsMissing(a) }

// getDetectsMissing reports whether GET fails for an unknown session. Some servers
// return the same response for every session URL.
func (t *T) getDetectsMissing(a *Agent) bool {
	if a.detectsMissing == nil {
		detectsMissing := !Success(t.Do(Request{Method: http.MethodGet, URL: unknownSession(a.Session.URL)}).Status)
		a.detectsMissing = &detectsMissing
	}
	return *a.detectsMissing
}

func (t *T) status(a *Agent) int {
	return t.Do(Request{Method: http.MethodGet, URL: a.Session.URL}).Status
}

// wantFreed checks that a session that never connects is removed after the ICE timeout.
func (t *T) wantFreed(a *Agent) {
	if !t.canPollSession(a) {
		t.Skipf("GET does not show whether a session exists, and a connectivity check would keep it alive")
	}
	t.Sleep(36 * time.Second)
	if t.status(a) >= 400 {
		t.Errorf("expected the session to be kept for 39.5 s, but it ended within 36 s")
	}
	limit := 46 * time.Second
	if !t.Strict() {
		limit = 90 * time.Second
	}
	for end := time.Now().Add(limit - 36*time.Second); time.Now().Before(end); t.Sleep(time.Second) {
		if t.status(a) >= 400 {
			return
		}
	}
	t.Errorf("expected the session to be removed after 40 s, but it was still active after %v", limit)
}

func checkTakeover(t *T) {
	first, _ := t.connectPublisher()
	if !t.Until(connectTimeout, func() bool { return len(first.reports()) > 0 }) {
		t.Skipf("the server sends no RTCP to show that it receives the publisher")
	}
	second := t.agent([]Media{opusSection("sendonly"), h264Section("sendonly")})
	resp := t.postOffer(t.Room.WHIP, second.Offer)
	if resp.Status >= 500 {
		t.Errorf("expected a second publisher to be accepted or refused with 4xx, got %v", resp)
	}
	t.Sleep(time.Second)
	if at, err := first.closeState(); !at.IsZero() {
		t.Fatalf("expected a POST alone not to disturb the publisher, but its connection ended: %v", err)
	}
	if !first.answered() {
		t.Fatalf("expected a POST alone not to disturb the publisher, but its check got no response")
	}
	if resp.Status != http.StatusCreated {
		return // refusing while the first publisher is live is also a valid policy
	}
	second.adopt(t.sessionOf(resp, second.Offer))
	second.connect()
	second.start(opusFeed(), h264Feed())
	if !first.receivesCloseNotify(3 * time.Second) {
		t.Errorf("expected close_notify for the replaced publisher, got none")
	}
}

func checkRejoin(t *T) {
	first, _ := t.connectPublisher()
	if !t.Until(connectTimeout, func() bool { return len(first.reports()) > 0 }) {
		t.Skipf("the server sends no RTCP to show that it receives the publisher")
	}
	first.muted.Store(true)
	second := t.agent([]Media{opusSection("sendonly"), h264Section("sendonly")})
	var resp *Response
	if !t.Until(5*time.Second, func() bool {
		t.Sleep(250 * time.Millisecond) // an encoder's retry rate, below typical rate limits
		resp = t.postOffer(t.Room.WHIP, second.Offer)
		return resp.Status == http.StatusCreated
	}) {
		t.Fatalf("expected 201 within five seconds of the loss of the publisher, got %v", resp)
	}
	second.adopt(t.sessionOf(resp, second.Offer))
	second.connect()
	t.wantMediaAccepted(second)
}

// checkFlapping lets two encoders compete for five seconds. Each one retries when it is
// replaced.
func checkFlapping(t *T) {
	holder, _ := t.connectPublisher()
	if !t.Until(connectTimeout, func() bool { return len(holder.reports()) > 0 }) {
		t.Skipf("the server sends no RTCP to show that it receives the publisher")
	}
	var changes []time.Time
	for end := time.Now().Add(5 * time.Second); time.Now().Before(end); t.Sleep(200 * time.Millisecond) {
		challenger := t.agent([]Media{opusSection("sendonly"), h264Section("sendonly")})
		resp := t.postOffer(t.Room.WHIP, challenger.Offer)
		if resp.Status != http.StatusCreated {
			continue
		}
		challenger.adopt(t.sessionOf(resp, challenger.Offer))
		if m := challenger.check(check{nominate: true}); !successful(m) || challenger.handshake() != nil {
			continue
		}
		challenger.keepAlive(time.Second)
		challenger.start(opusFeed(), h264Feed())
		if holder.receivesCloseNotify(time.Second) {
			at, _ := holder.closeState()
			changes = append(changes, at)
		}
		holder = challenger
	}
	for i := 1; i < len(changes); i++ {
		if apart := changes[i].Sub(changes[i-1]); apart < 4500*time.Millisecond {
			t.Errorf("expected five seconds between publisher changes, got %d ms", apart.Milliseconds())
		}
	}
}
