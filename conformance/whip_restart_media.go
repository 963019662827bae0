package conformance

import (
	"fmt"
	"slices"
	"time"
)

// whipRestartMediaChecks returns the checks of trickle ICE and ICE restarts that need a
// media connection.
func whipRestartMediaChecks() []Check {
	return []Check{
		{
			ID: "WHIP-TRK-03", Section: "RFC 9725 4.3.2", Level: Must, Stage: Alone,
			What: "unusable candidates are ignored, and the others in the fragment are used",
			Run:  func(t *T) { t.wantSkipped(t.postedPublisher()) },
		},
		{
			ID: "WHIP-TRK-13", Section: "RFC 9725 4.3.2", Level: Client, Stage: Alone,
			What: "trickle on an established connection is accepted and changes nothing",
			Run: func(t *T) {
				a, _ := t.connectPublisher()
				r := t.trickle(a, candidateLine(a))
				if fragmentUnsupported(r.Status) {
					t.Skipf("the server does not support trickle: %v", r)
				}
				t.Want(r, "204", Is(204))
				if m := a.check(check{}); !successful(m) {
					t.Errorf("expected the connection to stay up, got %s to a check", responseText(m))
				}
			},
		},
		{
			ID: "WHIP-RST-08", Section: "RFC 9725 4.3.3", Level: Must, Stage: Alone,
			What: "after a restart the previous credentials and address are no longer used",
			Run: func(t *T) {
				a, _ := t.connectPublisher()
				t.wantFormerDropped(a)
			},
		},
		{
			ID: "WHIP-RST-09", Section: "RFC 9725 4.3.3", Level: Must, Stage: Alone,
			What: "a restart preserves DTLS, SRTP, payload types and SSRCs, and media continues",
			Run:  checkRestartMedia,
		},
		{
			ID: "WHIP-RST-10", Section: "RFC 9725 4.3.3", Level: Must, Stage: Alone,
			What: "a refused restart leaves the connection up",
			Run: func(t *T) {
				a, _ := t.connectPublisher()
				t.wantRefusalHarmless(a)
				if t.Room.WHEP != "" && !t.connectViewer().plays(ptH264, connectTimeout) {
					t.Errorf("expected media to continue after a refused restart, got none")
				}
			},
		},
		{
			ID: "WHIP-RST-11", Section: "RFC 7675 5.1", Level: Must, Stage: Alone, Patient: true,
			What: "a session whose restart never completes ends when consent has expired",
			Run: func(t *T) {
				a, _ := t.connectPublisher()
				t.wantRestartLost(a)
			},
		},
	}
}

// candidateLine returns the agent's host candidate.
func candidateLine(a *Agent) string {
	return fmt.Sprintf("a=candidate:7 1 udp 2130706431 %s %d typ host\r\n", a.host(), a.addr().Port())
}

// trickle sends candidates with the agent's current credentials.
func (t *T) trickle(a *Agent, candidates string) *Response {
	return t.Patch(a.Session, Fragment(a.own().ufrag, a.own().pwd, sdpLine(a.Offer, "a=mid:"), candidates), a.Session.ETag)
}

// wantSkipped trickles usable and unusable candidates together and then connects.
func (t *T) wantSkipped(a *Agent) {
	r := t.trickle(a, "a=candidate:1 1 sctp 2130706431 192.0.2.7 40000 typ host\r\n"+
		"a=candidate:2 1 udp 2130706430 3f1c8e5e-0000-4000-8000-000000000000.local 40000 typ host\r\n"+candidateLine(a))
	if fragmentUnsupported(r.Status) {
		t.Skipf("the server does not support trickle: %v", r)
	}
	t.Want(r, "204", Is(204))
	if at := a.to.Addr(); !a.serverIsLite() && (at.IsLoopback() || at.IsPrivate()) { // otherwise there may be a NAT
		// A full agent's checks show that it has kept the usable candidate.
		if !t.Until(5*time.Second, func() bool { return len(a.serverChecks()) > 0 }) {
			t.Errorf("expected a check to the usable candidate, got none")
		}
	}
	a.connect()
}

// restartICE sends an ICE restart and installs the new credentials. It skips the check
// if the server does not support restarts.
func (t *T) restartICE(a *Agent) {
	next := credentials{randomText(4), randomText(12)}
	r := t.Patch(a.Session, Fragment(next.ufrag, next.pwd, sdpLine(a.Offer, "a=mid:"), ""), "*")
	if fragmentUnsupported(r.Status) {
		t.Skipf("the server does not support ICE restarts: %v", r)
	}
	if r.Status != 200 {
		t.Fatalf("expected 200 to an ICE restart, got %v", r)
	}
	server := credentialsOf(r.Body)
	if server.ufrag == "" || server.pwd == "" {
		t.Fatalf("expected new credentials in the response to a restart, got none")
	}
	a.ice.Store(&iceSession{own: next, server: server})
	a.Session.ETag = r.Header.Get("ETag")
}

// wantFormerDropped restarts ICE from a new socket and checks that the previous
// credentials and address are no longer used.
func (t *T) wantFormerDropped(a *Agent) {
	former, address := *a.ice.Load(), a.addr()
	t.restartICE(a)
	a.rebind()
	a.nominate()
	old := check{local: former.server.ufrag, remote: former.own.ufrag, pwd: former.server.pwd, timeout: 500 * time.Millisecond}
	isDropped := func() bool {
		if successful(a.check(old)) {
			return false
		}
		// A stalled server is silent too, so wait for its response to a valid check and ask again.
		a.check(check{})
		return !successful(a.check(old))
	}
	if !t.Until(5*time.Second, isDropped) { // RFC 8445 section 8.3.1 allows three seconds
		t.Errorf("expected checks with the previous credentials to fail, but they succeeded for five seconds")
	}
	if !t.Until(5*time.Second, func() bool {
		from := time.Now()
		t.Sleep(time.Second)
		return !slices.ContainsFunc(a.serverChecks(), func(c receivedCheck) bool { return c.to == address && c.at.After(from) }) &&
			!slices.ContainsFunc(a.packets(-1), func(p receivedRTP) bool { return p.to == address && p.at.After(from) })
	}) {
		t.Errorf("expected neither checks nor media at the previous address after the restart, got them for five seconds")
	}
}

func checkRestartMedia(t *T) {
	a, _ := t.connectPublisher()
	v := t.connectViewer()
	if !v.plays(ptH264, connectTimeout) {
		t.Fatalf("expected the publisher's media to reach a viewer, got none")
	}
	records := a.dtlsRecords()
	t.restartICE(a)
	a.rebind()
	a.nominate()
	t.Sleep(200 * time.Millisecond)
	ssrc := v.lastOf(ptH264).SSRC
	if !v.plays(ptH264, 5*time.Second) || !v.plays(ptOpus, 5*time.Second) {
		t.Fatalf("expected media to continue with the same keys after the restart, got none")
	}
	if got := v.lastOf(ptH264).SSRC; got != ssrc {
		t.Errorf("expected viewers to keep the SSRC %d, got %d", ssrc, got)
	}
	if n := a.dtlsRecords() - records; n > 0 {
		t.Errorf("expected no DTLS after the restart, got %d records", n)
	}
	reports := len(a.reports())
	if reports > 0 && !t.Until(5*time.Second, func() bool { return len(a.reports()) > reports }) {
		t.Errorf("expected RTCP under the same keys at the new address, got none")
	}
}

// wantRefusalHarmless sends invalid restarts and checks that the connection survives.
func (t *T) wantRefusalHarmless(a *Agent) {
	if r := t.Patch(a.Session, restartOf(a.Offer), `"stale"`); unsupported(r) {
		t.Skipf("the server does not support ICE restarts: %v", r)
	}
	for what, r := range map[string]*Response{
		"a stale ETag":               t.Patch(a.Session, restartOf(a.Offer), `"stale"`),
		"a password without a ufrag": t.Patch(a.Session, dropLines(restartOf(a.Offer), "a=ice-ufrag:"), "*"),
		"a password of 4 characters": t.Patch(a.Session, Fragment(randomText(4), "abcd", sdpLine(a.Offer, "a=mid:"), ""), "*"),
		"a ufrag of one character":   t.Patch(a.Session, "a=ice-ufrag:x\r\n", "*"),
	} {
		if r.Status < 400 {
			t.Errorf("expected an error to a restart with %s, got %v", what, r)
		}
	}
	if m := a.check(check{}); !successful(m) {
		t.Errorf("expected the connection to stay up after refused restarts, got %s to a check", responseText(m))
	}
}

// wantRestartLost restarts ICE, silences the client and checks that the session ends.
func (t *T) wantRestartLost(a *Agent) {
	t.restartICE(a)
	a.ignoreChecks.Store(true)
	a.muted.Store(true)
	if !t.endsAfterSilence(a, time.Now()) {
		t.Errorf("expected the session to end within 40 s of an incomplete restart, but it was still active after 45 s")
	}
}
