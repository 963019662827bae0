package conformance

import (
	"errors"
	"net/http"
	"time"

	"github.com/pion/dtls/v3"
	"github.com/pion/srtp/v3"

	"github.com/sluicemedia/sluice/internal/base/dtlsclient"
)

// whipTransportChecks returns the checks of DTLS and SRTP for publishers.
func whipTransportChecks() []Check {
	return []Check{
		{
			ID: "WHIP-RTP-01", Section: "RFC 8827 6.5", Level: Must, Stage: Alone,
			What: "DTLS 1.2 with ECDHE-ECDSA-AES128-GCM-SHA256 on P-256 works, and DTLS 1.0 is refused",
			Run:  checkDTLSVersion,
		},
		{
			ID: "WHIP-RTP-02", Section: "RFC 5764 4.1.2", Level: Must, Stage: Alone,
			What: "a client that supports only SRTP_AES128_CM_HMAC_SHA1_80 can connect",
			Run: func(t *T) {
				a := t.publisherWith(dtls.SRTP_AES128_CM_HMAC_SHA1_80)
				if a.profile != srtp.ProtectionProfileAes128CmHmacSha1_80 {
					t.Errorf("expected SRTP_AES128_CM_HMAC_SHA1_80, got profile %#04x", uint16(a.profile))
				}
				t.wantMediaAccepted(a)
			},
		},
		{
			ID: "WHIP-RTP-03", Section: "RFC 7714 14.2", Level: Should, Stage: Alone,
			What: "AEAD_AES_128_GCM is preferred when both sides support it, and AEAD_AES_256_GCM is accepted",
			Run:  checkGCM,
		},
		{
			ID: "WHIP-RTP-04", Section: "RFC 8842 7.1", Level: Must, Stage: Alone,
			What: "the handshake succeeds when the ClientHello precedes the first connectivity check",
			Run:  checkEarlyHello,
		},
		{
			ID: "WHIP-OFFER-14", Section: "RFC 8842 5.3", Level: Choice, Stage: Alone,
			What: "setup:passive is answered with active, and the server sends the ClientHello",
			Run:  checkPassive,
		},
		{
			ID: "WHIP-OFFER-16", Section: "RFC 8122 5", Level: Must, Stage: Alone,
			What: "an offer without a fingerprint is refused, one in the tagged section suffices, and a mismatched certificate ends the session",
			Run:  checkFingerprint,
		},
		{
			ID: "WHIP-OFFER-19", Section: "RFC 9725 4.3.2", Level: Client, Stage: Alone,
			What: "offers with no candidates and with a complete list of them both connect",
			Run:  checkCandidatesOffered,
		},
	}
}

// publisherWith connects a publisher that offers the given SRTP profiles.
func (t *T) publisherWith(profiles ...dtls.SRTPProtectionProfile) *Agent {
	a := t.agent([]Media{opusSection("sendonly"), h264Section("sendonly")}, func(a *Agent) { a.profiles = profiles })
	return a.post(t.Room.WHIP).connect()
}

// wantMediaAccepted sends media and checks that a viewer receives it. Without a WHEP
// endpoint it accepts a receiver report instead.
func (t *T) wantMediaAccepted(a *Agent) {
	video := h264Feed()
	a.start(opusFeed(), video)
	if t.Room.WHEP != "" {
		v := t.connectViewer()
		if !v.plays(ptH264, connectTimeout) {
			t.Errorf("expected the publisher's media to reach a viewer, got none")
		}
		return
	}
	if !t.Until(connectTimeout, func() bool { return a.hasReceiverReport(video.ssrc) }) {
		t.Errorf("expected a receiver report for the video stream, got none")
	}
}

func checkDTLSVersion(t *T) {
	a := t.agent([]Media{opusSection("sendonly"), h264Section("sendonly")}, func(a *Agent) {
		a.ciphers = []dtls.CipherSuiteID{dtls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256}
	})
	a.post(t.Room.WHIP).connect()
	t.Delete(a.Session) // the room may allow only one publisher at a time
	old := t.agent([]Media{opusSection("sendonly"), h264Section("sendonly")}, func(a *Agent) { a.setup = "active" })
	if !t.postActive(old) {
		return // DTLS 1.0 cannot be offered to a server that is always the client
	}
	old.nominate()
	if old.offerDTLS10(time.Second) {
		t.Errorf("expected a ClientHello of DTLS 1.0 to be refused or dropped, got a ServerHello")
	}
}

func checkGCM(t *T) {
	// The DTLS server chooses, and the order of the client's list is not binding.
	both := t.agent([]Media{opusSection("sendonly"), h264Section("sendonly")}, func(a *Agent) {
		a.setup = "active"
		a.profiles = []dtls.SRTPProtectionProfile{dtls.SRTP_AES128_CM_HMAC_SHA1_80, dtls.SRTP_AEAD_AES_128_GCM}
	})
	if !t.postActive(both) {
		t.Skipf("the server does not accept setup:active, and the DTLS server chooses the profile")
	}
	both.connect()
	if both.profile != srtp.ProtectionProfileAeadAes128Gcm {
		t.Errorf("expected AEAD_AES_128_GCM when both sides support it, got profile %#04x", uint16(both.profile))
	}
	t.Delete(both.Session)
	wide := t.agent([]Media{opusSection("sendonly"), h264Section("sendonly")}, func(a *Agent) {
		a.profiles = []dtls.SRTPProtectionProfile{dtls.SRTP_AEAD_AES_256_GCM}
	})
	wide.post(t.Room.WHIP).nominate()
	if err := wide.handshake(); err != nil {
		t.Errorf("expected a client with AEAD_AES_256_GCM alone to be served, got: %v", err)
	}
}

// postActive posts a setup:active offer and reports whether it was accepted. A server
// may refuse it (RFC 9725 section 4.4.4).
func (t *T) postActive(a *Agent) bool {
	resp := t.postOffer(t.Room.WHIP, a.Offer)
	if unprocessable(resp.Status) {
		return false
	}
	a.adopt(t.sessionOf(resp, a.Offer))
	return true
}

// checkEarlyHello starts the handshake before the first connectivity check, so the
// first flight comes from an address that the server does not know yet.
func checkEarlyHello(t *T) {
	a := t.agent([]Media{opusSection("sendonly"), h264Section("sendonly")}, func(a *Agent) { a.setup = "active" })
	if !t.postActive(a) {
		t.Skipf("the server does not accept setup:active, so it may always be the DTLS client")
	}
	if !a.active {
		t.Fatalf("expected setup:passive to an offer of active, got %q", sdpLine(a.Session.Answer, "a=setup:"))
	}
	done := make(chan error, 1)
	a.running.Go(func() { done <- a.handshake() })
	t.Sleep(300 * time.Millisecond) // the first flight and one retransmission come from an unknown address
	a.nominate()
	if err := <-done; err != nil {
		t.Errorf("expected the handshake to succeed after an early ClientHello, got: %v", err)
	}
}

func checkPassive(t *T) {
	a := t.agent([]Media{opusSection("sendonly"), h264Section("sendonly")}, func(a *Agent) { a.setup = "passive" })
	resp := t.postOffer(t.Room.WHIP, a.Offer)
	if !t.wantChoice(resp, 201, "201, 400 or 422", Is(201, 400, 422)) || resp.Status != 201 {
		return
	}
	a.adopt(t.sessionOf(resp, a.Offer))
	if got := sdpLine(resp.Body, "a=setup:"); got != "active" {
		t.Fatalf("expected setup:active, got %q", got)
	}
	a.nominate()
	if err := a.handshake(); err != nil {
		t.Fatalf("expected a handshake with the server as client, got: %v", err)
	}
	if _, kind := a.firstRecord(); kind != 1 {
		t.Errorf("expected a ClientHello from the server, got handshake type %d", kind)
	}
}

func checkFingerprint(t *T) {
	none := t.postAndDelete(t.Room.WHIP, dropLines(PublishOffer(), "a=fingerprint:"))
	if t.Strict() {
		t.Want(none, "400", Is(400))
	} else {
		t.Want(none, "4xx", ClientError)
	}
	tagged := t.agent([]Media{opusSection("sendonly"), h264Section("sendonly")}, func(a *Agent) { a.edit = onlyTagged("a=fingerprint:") })
	t.Want(t.postAndDelete(t.Room.WHIP, tagged.Offer), "201 to a fingerprint in the tagged section alone", Is(201))

	invalid := t.agent([]Media{opusSection("sendonly"), h264Section("sendonly")}, func(a *Agent) { a.wrongFingerprint = true })
	invalid.post(t.Room.WHIP).nominate()
	err := invalid.handshake()
	if errors.Is(err, dtlsclient.ErrFingerprint) {
		t.Errorf("%v", err)
	}
	if !t.ends(invalid, 10*time.Second) {
		t.Errorf("expected a mismatched certificate to end the session, but it is still active (handshake: %v)", err)
	}
}

func checkCandidatesOffered(t *T) {
	a := t.agent([]Media{opusSection("sendonly"), h264Section("sendonly")})
	a.post(t.Room.WHIP).connect()
	t.Delete(a.Session)
	full := t.agent([]Media{opusSection("sendonly"), h264Section("sendonly")}, func(a *Agent) {
		a.candidates = "a=candidate:1 1 udp 2130706431 192.0.2.7 40000 typ host\r\n" +
			"a=candidate:2 1 udp 1694498815 198.51.100.7 40000 typ srflx raddr 192.0.2.7 rport 40000\r\n" +
			"a=candidate:3 1 tcp 1518280447 192.0.2.7 9 typ host tcptype active\r\na=end-of-candidates\r\n"
	})
	full.post(t.Room.WHIP)
	if m := full.check(check{nominate: true, timeout: connectTimeout}); !successful(m) {
		t.Errorf("expected an offer with all candidates to connect, got %s to a check", responseText(m))
	}
}

// ends reports whether the session ends within d. It uses GET on the session URL or, if
// that is inconclusive, connectivity checks.
func (t *T) ends(a *Agent, d time.Duration) bool {
	return t.Until(d, func() bool { return t.gone(a) })
}

func (t *T) gone(a *Agent) bool {
	status := t.status(a)
	if status == http.StatusNotFound || status == http.StatusGone {
		// Servers without GET also return this for live sessions.
		return !successful(a.check(check{timeout: 250 * time.Millisecond}))
	}
	if Success(status) && t.getDetectsMissing(a) {
		return false
	}
	return !successful(a.check(check{timeout: time.Second}))
}
