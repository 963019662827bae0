package conformance

import (
	"time"

	"github.com/pion/stun/v4"
)

// Values that the STUN library does not define.
const (
	attrUnassigned stun.AttrType = 0x7fff // comprehension-required and unassigned
	maxTieBreaker                = ^uint64(0)
)

// whipICEChecks returns the checks of connectivity checks, consent and demultiplexing.
func whipICEChecks() []Check {
	return []Check{
		{
			ID: "WHIP-RTP-05", Section: "RFC 8445 7.3", Level: Must, Stage: Alone,
			What: "a valid check from an unsignalled address succeeds, and one with a wrong password, a wrong fingerprint or no integrity does not",
			Run:  checkPeerReflexive,
		},
		{
			ID: "WHIP-RTP-06", Section: "RFC 8445 8.1.1", Level: Must, Stage: Alone,
			What: "USE-CANDIDATE on the very first check nominates the pair",
			Run: func(t *T) {
				a := t.agent([]Media{opusSection("sendonly"), h264Section("sendonly")})
				a.post(t.Room.WHIP).connect()
				t.wantMediaAccepted(a)
			},
		},
		{
			ID: "WHIP-RTP-07", Section: "RFC 8445 7.1.1", Level: Choice, Stage: Alone,
			What: "checks without PRIORITY and role, as some encoders send, are accepted",
			Run:  checkBare,
		},
		{
			ID: "WHIP-RTP-08", Section: "RFC 7675 5.1", Level: Must, Stage: Alone, Patient: true,
			What: "consent checks are answered for the lifetime of the session",
			Run:  checkConsent,
		},
		{
			ID: "WHIP-ICE-01", Section: "RFC 8445 6.1.1", Level: Must, Stage: Alone,
			What: "the server is the controlled agent: a full agent sends ICE-CONTROLLED, and no agent sends ICE-CONTROLLING",
			Run:  checkRole,
		},
		{
			ID: "WHIP-ICE-02", Section: "RFC 8445 7.3.1.1", Level: Must, Stage: Alone,
			What: "a check with ICE-CONTROLLED and the greater tie-breaker gets 487",
			Run:  checkRoleConflict,
		},
		{
			ID: "WHIP-ICE-03", Section: "RFC 8445 2.5", Level: MustNot, Stage: Alone,
			What: "a lite server sends no checks and offers only host candidates",
			Run:  checkLiteSilent,
		},
		{
			ID: "WHIP-ICE-04", Section: "RFC 8489 6.3.1", Level: Must, Stage: Alone,
			What: "a check with an unknown comprehension-required attribute gets 420",
			Run:  checkUnknownAttribute,
		},
		{
			ID: "WHIP-ICE-05", Section: "RFC 8445 11", Level: Must, Stage: Alone, Patient: true, // Alone, because a concurrent publisher would take over
			What: "an otherwise idle server sends a keepalive on the selected pair at least every 15 s",
			Run:  checkKeepalive,
		},
		{
			ID: "WHIP-ICE-06", Section: "RFC 7983 7", Level: Must, Stage: Alone,
			What: "STUN, DTLS, channel data, media and invalid datagrams are demultiplexed on one socket",
			Run:  checkMixedTraffic,
		},
		{
			ID: "WHIP-ICE-07", Section: "Sluice", Level: Choice, Stage: Alone,
			What: "all sessions share one UDP port, and a check with an unknown ufrag gets no response",
			Run:  checkForeignUfrag,
		},
	}
}

// idlePublisher connects a publisher that sends nothing.
func (t *T) idlePublisher() *Agent {
	return t.agent([]Media{opusSection("sendonly"), h264Section("sendonly")}).post(t.Room.WHIP).connect()
}

// postedPublisher returns a publisher that has an answer but has sent no packets yet.
func (t *T) postedPublisher() *Agent {
	return t.agent([]Media{opusSection("sendonly"), h264Section("sendonly")}).post(t.Room.WHIP)
}

// serverIsLite reports whether the answer declares ice-lite.
func (a *Agent) serverIsLite() bool { return hasLine(a.Session.Answer, "a=ice-lite") }

func checkPeerReflexive(t *T) {
	a := t.postedPublisher()
	invalid := []struct {
		what string
		check
	}{
		{"a wrong password", check{pwd: "0123456789abcdef01234567"}},
		{"a wrong FINGERPRINT", check{badFingerprint: true}},
		{"neither MESSAGE-INTEGRITY nor FINGERPRINT", check{unprotected: true}},
	}
	if t.Strict() { // RFC 8445 section 7.3 requires the server to check only its own ufrag
		invalid = append(invalid, struct {
			what string
			check
		}{"a wrong client ufrag", check{remote: "anotherufrag"}})
	}
	for _, bad := range invalid {
		bad.timeout = 300 * time.Millisecond
		if m := a.check(bad.check); successful(m) {
			t.Errorf("expected a check with %s to fail, got %s", bad.what, responseText(m))
		}
	}
	a.connect()
	a.rebind()
	m := a.check(check{})
	if !successful(m) {
		t.Fatalf("expected success to a check from a second address, got %s", responseText(m))
	}
	var mapped stun.XORMappedAddress
	if err := mapped.GetFrom(m); err != nil {
		t.Errorf("expected XOR-MAPPED-ADDRESS in the response, got none")
	} else if a.to.Addr().IsLoopback() && mapped.Port != int(a.addr().Port()) {
		t.Errorf("expected XOR-MAPPED-ADDRESS with port %d, got %d", a.addr().Port(), mapped.Port)
	}
	if stun.NewShortTermIntegrity(a.server().pwd).Check(m) != nil {
		t.Errorf("expected MESSAGE-INTEGRITY in the response, got none or an invalid one")
	}
}

func checkBare(t *T) {
	a := t.postedPublisher()
	m := a.check(check{bare: true, nominate: true})
	if !successful(m) {
		if !t.Strict() {
			t.Skipf("the standard requires both attributes, and the server enforces that: %s", responseText(m))
		}
		t.Fatalf("expected success to a check without PRIORITY and role, got %s", responseText(m))
	}
	if err := a.handshake(); err != nil {
		t.Errorf("expected the handshake to succeed after it, got: %v", err)
	}
}

func checkConsent(t *T) {
	a := t.idlePublisher()
	times := 6
	if !t.suite.roomPerCheck { // the other checks are waiting for the room
		times = 3
	}
	for n := range times {
		if n > 0 {
			t.Sleep(4 * time.Second)
		}
		if m := a.check(check{}); !successful(m) {
			t.Fatalf("expected success to the consent check %d s after the connection, got %s", n*4, responseText(m))
		}
	}
}

func checkRole(t *T) {
	a := t.idlePublisher()
	t.Sleep(time.Second) // enough time for a full agent to send checks
	sawControlled := false
	scan := func() bool {
		for _, c := range a.serverChecks() {
			if c.message.Contains(stun.AttrICEControlling) {
				t.Fatalf("expected no check of the server to claim control, got ICE-CONTROLLING")
			}
			sawControlled = sawControlled || c.message.Contains(stun.AttrICEControlled)
		}
		return sawControlled
	}
	if !scan() && !a.serverIsLite() && !t.Until(5*time.Second, scan) {
		t.Errorf("expected checks with ICE-CONTROLLED from a server that is not lite, got %d checks without", len(a.serverChecks()))
	}
}

func checkRoleConflict(t *T) {
	a := t.postedPublisher()
	a.tieBreaker = maxTieBreaker
	m := a.check(check{controlled: true})
	if successful(m) && a.serverIsLite() && !t.Strict() {
		t.Skipf("the server is lite, and RFC 8445 section 7.3.1.1 is for full agents")
	}
	var code stun.ErrorCodeAttribute
	if m == nil || code.GetFrom(m) != nil || code.Code != stun.CodeRoleConflict {
		t.Errorf("expected 487 to a check with ICE-CONTROLLED, got %s", responseText(m))
	}
}

func checkLiteSilent(t *T) {
	a := t.idlePublisher()
	if !a.serverIsLite() {
		t.Skipf("the server is a full agent")
	}
	for _, kind := range []string{"typ srflx", "typ prflx", "typ relay"} {
		if line := lineWith(a.Session.Answer, "a=candidate:", kind); line != "" {
			t.Errorf("expected host candidates only, got %s", line)
		}
	}
	t.Sleep(time.Second) // enough time for a full agent to send checks
	if n := len(a.serverChecks()); n > 0 {
		t.Errorf("expected no check from a lite agent, got %d", n)
	}
}

func checkUnknownAttribute(t *T) {
	a := t.postedPublisher()
	m := a.check(check{extra: []stun.Setter{stun.RawAttribute{Type: attrUnassigned, Value: []byte{1, 2, 3, 4}}}})
	var code stun.ErrorCodeAttribute
	if m == nil || code.GetFrom(m) != nil || code.Code != stun.CodeUnknownAttribute {
		t.Fatalf("expected 420 to a check with attribute %#04x, got %s", uint16(attrUnassigned), responseText(m))
	}
	var unknown stun.UnknownAttributes
	if unknown.GetFrom(m) != nil || len(unknown) != 1 || unknown[0] != attrUnassigned {
		t.Errorf("expected UNKNOWN-ATTRIBUTES with %#04x, got %v", uint16(attrUnassigned), unknown)
	}
	// A comprehension-optional attribute must be ignored.
	if m := a.check(check{extra: []stun.Setter{stun.RawAttribute{Type: 0xc0fe, Value: []byte{1, 2, 3, 4}}}}); !successful(m) {
		t.Errorf("expected success to a check with an optional attribute, got %s", responseText(m))
	}
}

func checkKeepalive(t *T) {
	a := t.idlePublisher()
	t.Sleep(time.Second) // let the handshake traffic end
	from := time.Now()
	if !t.Until(17*time.Second, func() bool { return a.lastReceived().After(from) }) {
		t.Errorf("expected a datagram from the server within 15 s, got none in 17 s")
	}
}

// junk returns invalid datagrams that cover every first-byte range of RFC 7983.
func junk() [][]byte {
	var list [][]byte
	for _, first := range []byte{0, 3, 4, 15, 16, 19, 20, 22, 23, 63, 64, 79, 80, 127, 128, 191, 192, 255} {
		for _, size := range []int{1, 2, 13, 60} {
			b := noise(int(first), size)
			b[0] = first
			list = append(list, b)
		}
	}
	return append(list, []byte{})
}

func checkMixedTraffic(t *T) {
	a := t.postedPublisher()
	for _, b := range junk() {
		a.send(b)
	}
	a.nominate()
	for _, b := range junk() {
		a.send(b)
	}
	if err := a.handshake(); err != nil {
		t.Fatalf("expected the handshake to succeed amid other traffic, got: %v", err)
	}
	for _, b := range junk() {
		a.send(b)
	}
	if m := a.check(check{}); !successful(m) {
		t.Errorf("expected success to a check amid other traffic, got %s", responseText(m))
	}
	t.wantMediaAccepted(a)
}

func checkForeignUfrag(t *T) {
	a := t.postedPublisher()
	m := a.check(check{local: randomText(6), timeout: 500 * time.Millisecond})
	if successful(m) || m != nil && t.Strict() {
		t.Errorf("expected no response to a check for an unknown ufrag, got %s", responseText(m))
	}
	b := t.agent([]Media{opusSection("sendonly"), h264Section("sendonly")})
	if t.suite.roomPerCheck {
		b.post(t.suite.target.room("c" + randomText(5)).WHIP)
	} else {
		b.post(t.Room.WHIP)
	}
	if m := a.check(check{local: b.server().ufrag, timeout: 500 * time.Millisecond}); successful(m) {
		t.Errorf("expected a check for another session with this one's password to fail, got %s", responseText(m))
	}
	if a.to.Port() == b.to.Port() {
		return
	}
	if t.Strict() {
		t.Errorf("expected one UDP port for all sessions, got %d and %d", a.to.Port(), b.to.Port())
	}
}
