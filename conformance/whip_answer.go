package conformance

import (
	"fmt"
	"net/http"
	"strings"
)

// whipAnswerChecks returns the checks of the SDP answer to a publisher.
func whipAnswerChecks() []Check {
	row := checkBuilder("WHIP-ANS")
	return []Check{
		row(1, "RFC 9725 4.2", Must, "the answer's sections match the offer's in number, order, kind and mid",
			anyAnswer(sectionFaults)),
		row(2, "RFC 9725 4.2", Must, "every accepted section of the answer is recvonly", checkAnswerDirection),
		row(3, "RFC 9725 4.4.3", Should, "no section of the answer is rejected with port 0",
			eachAnswer(func(_ *T, _, a *description) []string { return rejectionFaults(a) })),
		row(4, "RFC 9725 4.4.1", Must, "the answer has one BUNDLE group with all accepted sections",
			eachAnswer(func(_ *T, o, a *description) []string { return bundleFaults(o, a) })),
		row(5, "RFC 9725 4.4.1", Must, "the answer multiplexes RTP and RTCP",
			eachAnswer(func(t *T, _, a *description) []string { return muxFaults(a, t.Strict()) })),
		row(6, "RFC 9725 4.4.1", Must, "the answer has rtcp-mux-only in every bundled section", checkMuxOnly),
		row(7, "RFC 9725 4.4.4", Must, "the answer's DTLS role complements the offer's", checkSetups),
		row(8, "RFC 9725 4.4.5", Must, "ice-lite appears at session level if and only if the server is lite", checkLite),
		row(9, "RFC 9725 4.3.2", Must, "the answer contains the server's candidates",
			eachAnswer(func(_ *T, _, a *description) []string { return append(candidateFaults(a), fingerprintFaults(a)...) })),
		row(10, "RFC 8840", Should, "the answer has end-of-candidates",
			eachAnswer(func(_ *T, _, a *description) []string { return endFaults(a) })),
		row(11, "RFC 8838", Should, "the answer announces trickle ICE if PATCH supports it", checkICEOptions),
		row(12, "Sluice", Choice, "UDP host candidates come first, IPv4 before IPv6",
			eachAnswer(func(_ *T, _, a *description) []string { return candidateOrderFaults(a) })),
		row(13, "RFC 8445 4", Choice, "all candidates are for component 1",
			eachAnswer(func(_ *T, _, a *description) []string { return componentFaults(a) })),
		row(14, "Sluice", Choice, "the answer fits into 8 KiB",
			eachAnswer(func(_ *T, _, a *description) []string { return sizeFaults(a) })),
		row(15, "RFC 9429 5.3.1", Must, "the answer uses only offered payload types, with the offer's numbers",
			eachAnswer(func(_ *T, o, a *description) []string { return payloadFaults(o, a) })),
		row(16, "RFC 9429 5.3.1", Must, "feedback, header extensions and parameters of the answer were offered",
			eachAnswer(func(_ *T, o, a *description) []string { return subsetFaults(o, a) })),
		row(17, "Sluice", Choice, "the answer keeps one of several offered video codecs",
			eachAnswer(func(_ *T, _, a *description) []string { return primaryFaults(a) })),
		row(18, "RFC 8830", Choice, "a receive-only section has no msid",
			checkNoTrack),
		row(19, "RFC 8866", Must, "the answer is well-formed SDP with CRLF line endings",
			anyAnswer(func(_, a *description) []string { return a.grammarFaults() })),
		row(20, "RFC 8839 5.4", Must, "each session has its own ICE credentials of sufficient length", checkFreshCredentials),
	}
}

// eachAnswer returns a check that validates the answers to several forms of offer. Only
// the plainest form must be accepted.
func eachAnswer(validate func(t *T, offer, answer *description) []string) func(*T) {
	return func(t *T) {
		t.answers(func(offer, answer *description) {
			t.wantSections(answer)
			t.reportFaults(validate(t, offer, answer))
		})
	}
}

// anyAnswer is like eachAnswer but also validates answers without media sections.
func anyAnswer(validate func(offer, answer *description) []string) func(*T) {
	return func(t *T) {
		t.answers(func(offer, answer *description) { t.reportFaults(validate(offer, answer)) })
	}
}

// wantSections ends the check with a failure if the answer has no media sections.
// WHIP-ANS-01 reports the details.
func (t *T) wantSections(answer *description) {
	if len(answer.sections) == 0 {
		t.Fatalf("expected an answer with media sections, got none")
	}
}

func (t *T) answers(validate func(offer, answer *description)) {
	for i, offer := range []string{PublishOffer(), browserOffer("sendonly"), bundleOnly(browserOffer("sendonly"))} {
		r := t.postAndDelete(t.Room.WHIP, offer)
		if r.Status != http.StatusCreated {
			if i == 0 {
				t.Fatalf("expected 201 to a plain offer, got %v", r)
			}
			continue
		}
		validate(parseSDP(offer), parseSDP(r.Body))
	}
}

func checkAnswerDirection(t *T) {
	for _, offered := range []string{"sendonly", "sendrecv"} {
		a := parseSDP(t.wantAccepted("an offer of "+offered, Offer(opusSection(offered), h264Section(offered))).Body)
		t.wantSections(a)
		for _, f := range directionFaults(a, "recvonly") {
			t.Errorf("offered %s: %s", offered, f)
		}
	}
}

// checkMuxOnly requires rtcp-mux-only only in strict mode, because three RFCs disagree
// about it in answers.
func checkMuxOnly(t *T) {
	s := t.Open(t.Room.WHIP, browserOffer("sendonly"))
	a := parseSDP(s.Answer)
	t.wantSections(a)
	faults := flagFaults(a, "rtcp-mux-only", true)
	if len(faults) > 0 && !t.Strict() {
		t.Skipf("known conflict: RFC 9725 requires rtcp-mux-only in answers, RFC 8858 forbids it; %s", strings.Join(faults, "; "))
	}
	t.reportFaults(faults)
}

func checkSetups(t *T) {
	for _, role := range []string{"actpass", "active", "passive"} {
		offer := Edit(PublishOffer(), "a=setup:actpass", "a=setup:"+role)
		r := t.postAndDelete(t.Room.WHIP, offer)
		if r.Status != http.StatusCreated {
			if role == "actpass" {
				t.Fatalf("expected 201 to setup:actpass, got %v", r)
			}
			continue // WHIP-OFFER-13 and -14 check whether the other roles are accepted
		}
		a := parseSDP(r.Body)
		t.wantSections(a)
		t.reportFaults(setupFaults(parseSDP(offer), a))
	}
}

func checkICEOptions(t *T) {
	s := t.Open(t.Room.WHIP, PublishOffer())
	if r := t.Patch(s, trickleOf(s.Offer), or(s.ETag, "*")); r.Status != http.StatusNoContent && r.Status != http.StatusOK {
		t.Skipf("the server does not support trickle: %v", r)
	}
	t.reportFaults(optionFaults(parseSDP(s.Answer)))
}

// checkNoTrack rejects an msid only in strict mode, because a literal reading of RFC
// 9725 section 4.4.2 also requires one in answers.
func checkNoTrack(t *T) {
	t.answers(func(_, answer *description) {
		t.wantSections(answer)
		for _, f := range trackFaults(answer) {
			t.strictErrorf("%s", f)
		}
	})
}

// trackFaults checks that no section of a publisher's answer has an msid.
func trackFaults(answer *description) []string {
	var faults []string
	for i := range answer.sections {
		if s := &answer.sections[i]; s.has("msid") {
			faults = append(faults, fmt.Sprintf("section %d: expected no msid, since nothing is sent, got %q", i, s.value("msid")))
		}
	}
	return faults
}

// sessionsCompared is the number of sessions that are opened to check for uniqueness.
const sessionsCompared = 100

func checkFreshCredentials(t *T) {
	ufrags, pwds := map[string]bool{}, map[string]bool{}
	for range sessionsCompared {
		s := t.Open(t.Room.WHIP, PublishOffer())
		a := parseSDP(s.Answer)
		t.Delete(s)
		if faults := credentialFaults(a); len(faults) > 0 {
			t.reportFaults(faults)
			return
		}
		ufrag, pwd := a.transportAttr("ice-ufrag"), a.transportAttr("ice-pwd")
		if ufrags[ufrag] || pwds[pwd] {
			t.Fatalf("expected fresh credentials after %d sessions, got ufrag %q again", len(ufrags), ufrag)
		}
		ufrags[ufrag], pwds[pwd] = true, true
	}
	if bits := entropy(keys(pwds)); bits < 100 {
		t.Errorf("expected passwords of 128 random bits, got about %d", bits)
	}
}

func checkLite(t *T) { t.wantLiteDeclared(t.Open(t.Room.WHIP, PublishOffer())) }

// wantLiteDeclared checks that the answer has ice-lite exactly if the server sends no
// connectivity checks.
func (t *T) wantLiteDeclared(s *Session) {
	a := parseSDP(s.Answer)
	t.reportFaults(liteFaults(a))
	answers, sendsChecks := t.probeICE(s)
	lite := a.has("ice-lite")
	switch {
	case lite && sendsChecks:
		t.Errorf("expected no connectivity checks from a server that declares ice-lite, got some")
	case !lite && answers && !sendsChecks:
		t.Errorf("expected ice-lite from a server that answers checks and sends none, got none")
	case !answers:
		t.Skipf("the server's first candidate answers no connectivity checks, so its ICE mode is unknown")
	}
}
