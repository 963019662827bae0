package conformance

import (
	"net/http"
	"strings"
)

// whipOfferChecks returns the checks of which offers are accepted and refused.
func whipOfferChecks() []Check {
	row := checkBuilder("WHIP-OFFER")
	return []Check{
		row(1, "RFC 9725 4.2", Client, "sendonly and sendrecv are accepted and answered with recvonly", checkDirections),
		row(2, "RFC 9725 4.2", Client, "recvonly is refused", func(t *T) {
			t.wantRefused("recvonly", Offer(opusSection("recvonly"), h264Section("recvonly")), http.StatusUnprocessableEntity)
		}),
		row(3, "RFC 9725 4.2", Client, "inactive is refused, even in only one section", func(t *T) {
			t.wantRefused("an inactive section", Offer(opusSection("sendonly"), h264Section("inactive")), http.StatusUnprocessableEntity)
			t.wantRefused("inactive sections", Offer(opusSection("inactive"), h264Section("inactive")), http.StatusUnprocessableEntity)
		}),
		row(4, "RFC 9725 4.4.2", Must, "two tracks of the same kind are refused; two streams are refused or accepted completely", checkTooMany),
		row(5, "RFC 9725 4.4.2", Client, "audio-only and video-only offers are accepted", func(t *T) {
			t.wantAccepted("audio alone", Offer(opusSection("sendonly")))
			t.wantAccepted("video alone", Offer(h264Section("sendonly")))
		}),
		row(6, "RFC 9725 4.4.2", Client, "an offer without msid is accepted", checkNoMSID),
		row(7, "Sluice", Choice, "tracks without a stream count as one stream", func(t *T) {
			t.wantAccepted("msid of -", Edit(PublishOffer(), "a=msid:stream ", "a=msid:- "))
		}),
		row(8, "RFC 9725 4.4.1", Must, "a BUNDLE group of all sections is answered with the same group", func(t *T) {
			s := t.Open(t.Room.WHIP, PublishOffer())
			a := parseSDP(s.Answer)
			t.wantSections(a)
			t.reportFaults(bundleFaults(parseSDP(s.Offer), a))
		}),
		row(9, "RFC 9725 4.4.1", Choice, "without BUNDLE, two sections are refused and one is accepted", func(t *T) {
			t.wantRefused("two sections without BUNDLE", dropLines(PublishOffer(), "a=group:"), http.StatusUnprocessableEntity)
			t.wantAccepted("one section without BUNDLE", dropLines(Offer(opusSection("sendonly")), "a=group:"))
		}),
		row(10, "RFC 9725 4.4.1", Must, "rtcp-mux is required in the tagged section and only there", func(t *T) {
			drop := func(s string) string { return dropLines(s, "a=rtcp-mux") }
			t.wantRefused("no rtcp-mux in the first section", inSection(PublishOffer(), 0, drop), http.StatusUnprocessableEntity)
			t.wantRefused("no rtcp-mux", dropLines(PublishOffer(), "a=rtcp-mux"), http.StatusUnprocessableEntity)
			t.wantAccepted("no rtcp-mux in the second section", inSection(PublishOffer(), 1, drop))
		}),
		row(11, "RFC 8858", Client, "rtcp-mux-only is accepted but not required", func(t *T) {
			t.wantAccepted("no rtcp-mux-only", PublishOffer())
			t.wantAccepted("rtcp-mux-only", Edit(PublishOffer(), "a=rtcp-mux\r\n", "a=rtcp-mux\r\na=rtcp-mux-only\r\n"))
		}),
		row(12, "RFC 9725 4.4.4", Client, "setup:actpass is accepted", func(t *T) {
			s := t.Open(t.Room.WHIP, PublishOffer())
			a := parseSDP(s.Answer)
			t.wantSections(a)
			t.reportFaults(setupFaults(parseSDP(s.Offer), a))
		}),
		row(13, "RFC 9725 4.4.4", Should, "setup:active is accepted, or refused with 422 or 400", checkActive),
		row(15, "RFC 8842", Choice, "no setup counts as actpass, holdconn is refused", func(t *T) {
			t.wantAccepted("no setup", dropLines(PublishOffer(), "a=setup:"))
			t.wantRefused("holdconn", Edit(PublishOffer(), "a=setup:actpass", "a=setup:holdconn"), http.StatusUnprocessableEntity)
		}),
		row(17, "RFC 8122 5", Choice, "sha-384, sha-512 and multiple fingerprints are accepted; sha-1 alone is refused", checkHashes),
		row(18, "RFC 8839 5.4", Must, "ICE credentials that are too short or missing are refused", checkOfferedCredentials),
		row(20, "RFC 9725 4.3.2", Must, "unusable candidates are ignored", func(t *T) {
			t.wantAccepted("unusable candidates", inSection(PublishOffer(), 0, func(s string) string {
				return s + sdpLines("candidate:1 1 sctp 2130706431 192.0.2.1 9 typ host",
					"candidate:2 1 udp 2130706431 3b2f9a52-0c3e-4a5e-9d5e-2b6c7a0f1d11.local 40000 typ host",
					"candidate:3 1 udp 1 no-such-host.invalid 40000 typ host",
					"candidate:4 1 tcp 1518280447 192.0.2.1 9 typ host tcptype active",
					"candidate:5 1 udp 2130706431 127.0.0.1 40000 typ host")
			}))
		}),
		row(21, "RFC 8445", Client, "an ice-lite client is refused", checkLiteClient),
		row(22, "RFC 9725 4.4.3", Should, "an offer with an unsupported section is refused as a whole", func(t *T) {
			theora := Media{Kind: "video", MID: "1", Direction: "sendonly", Formats: "96", Codecs: "a=rtpmap:96 THEORA/90000\r\n"}
			t.wantRefused("Opus and Theora", Offer(opusSection("sendonly"), theora), http.StatusUnprocessableEntity)
		}),
		row(23, "Sluice", Choice, "a data channel is answered or refused", checkDataChannel),
		row(24, "RFC 8866", Choice, "inconsistent mids get 400", checkMIDs),
		row(25, "RFC 6184 8.2.2", Choice, "H264 is accepted in any profile and in both packetization modes", checkProfiles),
		row(26, "RFC 8285", Choice, "an unknown header extension is left out, and one with an ID above 14 is accepted", checkExtensionIDs),
	}
}

// unprocessable matches the statuses that RFC 9725 allows for an unacceptable offer.
var unprocessable = Is(http.StatusBadRequest, http.StatusUnprocessableEntity)

// wantRefused checks that an offer is refused. A strict check requires the status ours.
func (t *T) wantRefused(name, offer string, ours int) {
	t.wantChoice(t.postAndDelete(t.Room.WHIP, offer), ours, "400 or 422 to "+name, unprocessable)
}

func checkDirections(t *T) {
	for _, direction := range []string{"sendonly", "sendrecv"} {
		r := t.wantAccepted(direction, Offer(opusSection(direction), h264Section(direction)))
		a := parseSDP(r.Body)
		t.wantSections(a)
		t.reportFaults(directionFaults(a, "recvonly"))
	}
}

func checkNoMSID(t *T) {
	offer := dropLines(PublishOffer(), "a=msid:")
	t.wantAccepted("an offer without msid", offer)
	for n, ssrc := range []string{"1234", "5678"} {
		offer = inSection(offer, n, func(s string) string {
			return s + sdpLines("ssrc:"+ssrc+" cname:x", "ssrc:"+ssrc+" msid:stream track"+ssrc)
		})
	}
	t.wantAccepted("an offer with msid in ssrc lines", offer)
}

func checkTooMany(t *T) {
	second := h264Section("sendonly")
	second.MID = "2"
	two := Offer(opusSection("sendonly"), h264Section("sendonly"), second)
	t.Want(t.postAndDelete(t.Room.WHIP, two), "400 or 422 to two video sections", unprocessable)

	streams := inSection(PublishOffer(), 1, func(s string) string { return Edit(s, "a=msid:stream ", "a=msid:another ") })
	r := t.postAndDelete(t.Room.WHIP, streams)
	if r.Status != http.StatusCreated {
		t.Want(r, "201, 400 or 422 to two streams", unprocessable)
		return
	}
	a := parseSDP(r.Body)
	t.reportFaults(sectionFaults(parseSDP(streams), a))
	t.reportFaults(rejectionFaults(a))
}

func checkActive(t *T) {
	offer := Edit(PublishOffer(), "a=setup:actpass", "a=setup:active")
	r := t.postOffer(t.Room.WHIP, offer)
	if r.Status == http.StatusCreated {
		a := parseSDP(r.Body)
		t.wantSections(a)
		t.reportFaults(setupFaults(parseSDP(offer), a))
		return
	}
	t.wantChoice(r, http.StatusCreated, "201, 400 or 422", unprocessable)
}

func checkHashes(t *T) {
	offer := PublishOffer()
	line := "a=fingerprint:" + sdpLine(offer, "a=fingerprint:") + "\r\n"
	bytes := func(n int) string { return strings.TrimSuffix(strings.Repeat("AB:", n), ":") }
	t.wantAccepted("sha-384", Edit(offer, line, "a=fingerprint:sha-384 "+bytes(48)+"\r\n"))
	t.wantAccepted("sha-512", Edit(offer, line, "a=fingerprint:sha-512 "+bytes(64)+"\r\n"))
	t.wantAccepted("sha-1 and sha-256", Edit(offer, line, "a=fingerprint:sha-1 "+bytes(20)+"\r\n"+line))
	t.wantRefused("sha-1 alone", Edit(offer, line, "a=fingerprint:sha-1 "+bytes(20)+"\r\n"), http.StatusUnprocessableEntity)
	t.wantRefused("md5 alone", Edit(offer, line, "a=fingerprint:md5 "+bytes(16)+"\r\n"), http.StatusUnprocessableEntity)
}

func checkOfferedCredentials(t *T) {
	offer := PublishOffer()
	ufrag, pwd := sdpLine(offer, "a=ice-ufrag:"), sdpLine(offer, "a=ice-pwd:")
	for name, bad := range map[string]string{
		"a ufrag of 3 characters":   Edit(offer, "a=ice-ufrag:"+ufrag, "a=ice-ufrag:abc"),
		"a pwd of 21 characters":    Edit(offer, "a=ice-pwd:"+pwd, "a=ice-pwd:"+pwd[:21]),
		"a ufrag of 257 characters": Edit(offer, "a=ice-ufrag:"+ufrag, "a=ice-ufrag:"+strings.Repeat("u", 257)),
		"no ufrag":                  dropLines(offer, "a=ice-ufrag:"),
		"no pwd":                    dropLines(offer, "a=ice-pwd:"),
	} {
		t.wantRefused(name, bad, http.StatusBadRequest)
	}
	atSession := Edit(dropLines(dropLines(offer, "a=ice-ufrag:"), "a=ice-pwd:"), "t=0 0\r\n",
		"t=0 0\r\na=ice-ufrag:"+ufrag+"\r\na=ice-pwd:"+pwd+"\r\n")
	t.wantAccepted("credentials at session level", atSession)
	t.wantAccepted("credentials in the first section alone", bundleOnly(offer))
}

func checkLiteClient(t *T) {
	r := t.postOffer(t.Room.WHIP, Edit(PublishOffer(), "t=0 0\r\n", "t=0 0\r\na=ice-lite\r\n"))
	t.wantChoice(r, http.StatusUnprocessableEntity, "201, 400 or 422",
		Is(http.StatusCreated, http.StatusBadRequest, http.StatusUnprocessableEntity))
}

func checkDataChannel(t *T) {
	data := Edit(Offer(opusSection("sendonly"), h264Section("sendonly"), Media{Kind: "application", MID: "2", Direction: "sendrecv"}),
		"m=application 9 UDP/TLS/RTP/SAVPF ", "m=application 9 UDP/DTLS/SCTP webrtc-datachannel")
	data = inSection(data, 2, func(s string) string {
		return dropLines(dropLines(dropLines(s, "a=sendrecv"), "a=msid:"), "a=rtcp-mux") + "a=sctp-port:5000\r\na=max-message-size:262144\r\n"
	})
	r := t.postOffer(t.Room.WHIP, data)
	if r.Status != http.StatusCreated {
		t.wantChoice(r, http.StatusUnprocessableEntity, "201, 400 or 422", unprocessable)
		return
	}
	a := parseSDP(r.Body)
	t.reportFaults(sectionFaults(parseSDP(data), a))
	t.reportFaults(rejectionFaults(a))
}

func checkMIDs(t *T) {
	offer := PublishOffer()
	for name, bad := range map[string]string{
		"a mid twice":                     Edit(offer, "a=mid:1", "a=mid:0"),
		"BUNDLE of an unknown mid":        Edit(offer, "a=group:BUNDLE 0 1", "a=group:BUNDLE 0 1 unknown"),
		"two sections, one without a mid": dropLines(offer, "a=mid:1"),
	} {
		t.wantRefused(name, bad, http.StatusBadRequest)
	}
}

func checkProfiles(t *T) {
	for _, profile := range []string{"42e01f", "42c01f", "42001f", "42401f", "4d001f", "4d4028", "4d401f", "640028", "640c1f", "64001f", "f4001f"} {
		t.wantAccepted("profile-level-id "+profile, Offer(opusSection("sendonly"), h264As(profile, "1")))
	}
	t.wantAccepted("packetization-mode 0", Offer(opusSection("sendonly"), h264As("42e01f", "0")))
}

func h264As(profile, mode string) Media {
	s := h264Section("sendonly")
	s.Codecs = Edit(Edit(s.Codecs, "42e01f", profile), "packetization-mode=1", "packetization-mode="+mode)
	return s
}

// checkExtensionIDs offers an unknown extension, and one that needs two-byte headers.
func checkExtensionIDs(t *T) {
	const high = "20 urn:ietf:params:rtp-hdrext:ssrc-audio-level"
	offer := Edit(PublishOffer(), "a=rtcp-mux\r\n", "a=rtcp-mux\r\na=extmap:"+high+"\r\na=extmap:5 urn:example:conformance:unheard-of\r\n")
	s := t.Open(t.Room.WHIP, offer)
	a := parseSDP(s.Answer)
	t.wantSections(a)
	accepted := false
	for i := range a.sections {
		for _, v := range a.sections[i].values("extmap") {
			accepted = accepted || v == high
			if strings.Contains(v, "unheard-of") {
				t.Errorf("section %d: expected the extension to be left out, got %q", i, v)
			}
		}
	}
	if !accepted {
		t.Errorf("expected the extension %q in the answer", high)
	}
}
