package conformance

import (
	"fmt"
	"mime"
	"net/http"
	"strings"
	"time"
)

// offerLifetime is the default validity of a server's offer (WHEP section 4.3.2).
const offerLifetime = 30 * time.Second

// counterOffer provokes a counter-offer and returns the 406 response. It sends offers
// that the server cannot serve, with a Prefer header. It skips the check if the server
// makes no counter-offers.
func (t *T) counterOffer() *Response {
	var r *Response
	for _, offer := range []string{Offer(vp8Section()), Offer(opusSection("sendonly"), h264Section("sendonly"))} {
		r = t.postOffer(t.Room.WHEP, offer, header("Prefer", "whep-counter-offer"))
		if r.Status == http.StatusNotAcceptable {
			return r
		}
	}
	t.Skipf("the server makes no counter-offers: it returns %d to a player that would accept one", r.Status)
	return nil
}

// validCounterOffer is like counterOffer but skips the check if the 406 lacks an offer
// or a Location, which WHEP-CTR-02 reports.
func (t *T) validCounterOffer() *Response {
	r := t.counterOffer()
	t.pendingSession(r)
	return r
}

// pendingSession returns the session of a response that carries a server's offer.
func (t *T) pendingSession(r *Response) *Session {
	s := &Session{URL: r.Location(), ETag: r.Header.Get("ETag"), Offer: r.Body, Created: r}
	if s.URL == "" || len(parseSDP(r.Body).sections) == 0 {
		t.Skipf("WHEP-CTR-02 or WHEP-OLD-01 failed: the %d has no Location or no offer", r.Status)
	}
	return s
}

// answerTo returns an answer to a server's offer that accepts every section, with fresh
// credentials and setup:active.
func answerTo(offer, direction string) string {
	d := parseSDP(offer)
	ufrag, pwd, fingerprint := randomText(4), randomText(12), randomFingerprint()
	var b strings.Builder
	b.WriteString("v=0\r\no=- 4611686018427387905 2 IN IP4 127.0.0.1\r\ns=-\r\nt=0 0\r\n")
	for _, group := range d.bundles() {
		b.WriteString("a=group:BUNDLE " + strings.Join(group, " ") + "\r\n")
	}
	for i := range d.sections {
		s := &d.sections[i]
		fmt.Fprintf(&b, "m=%s 9 %s %s\r\nc=IN IP4 0.0.0.0\r\na=mid:%s\r\n", s.kind, s.proto, strings.Join(s.formats, " "), s.mid())
		fmt.Fprintf(&b, "a=ice-ufrag:%s\r\na=ice-pwd:%s\r\na=fingerprint:sha-256 %s\r\na=setup:active\r\n", ufrag, pwd, fingerprint)
		if s.kind != "audio" && s.kind != "video" {
			continue
		}
		fmt.Fprintf(&b, "a=rtcp-mux\r\na=%s\r\n", direction)
		for _, line := range s.lines {
			if hasAnyPrefix(line, "a=rtpmap:", "a=fmtp:", "a=rtcp-fb:") {
				b.WriteString(line + "\r\n")
			}
		}
	}
	return b.String()
}

// patchAnswer sends an answer to a server's offer.
func (t *T) patchAnswer(s *Session, answer string, change ...func(*Request)) *Response {
	r := Request{Method: http.MethodPatch, URL: s.URL, Type: typeSDP, Body: answer}
	for _, c := range change {
		c(&r)
	}
	return t.Do(r)
}

// validUntil returns the valid-until parameter of the Content-Type, or "".
func validUntil(r *Response) (string, error) {
	_, parameters, err := mime.ParseMediaType(r.Header.Get("Content-Type"))
	if err != nil {
		return "", fmt.Errorf("conformance: read Content-Type %q: %w", r.Header.Get("Content-Type"), err)
	}
	return parameters["valid-until"], nil
}

// whepCounterChecks returns the checks of the format of a counter-offer.
func whepCounterChecks() []Check {
	return []Check{
		{
			ID: "WHEP-CTR-01", Section: "WHEP 4.3", Level: May, Stage: Live,
			What: "the server may refuse an offer and send a counter-offer",
			Run:  func(t *T) { t.counterOffer() },
		},
		{
			ID: "WHEP-CTR-02", Section: "WHEP 4.3.2", Level: Must, Stage: Live,
			What: "a counter-offer is a 406 with an SDP offer and the Location of the pending session",
			Run:  counterForm,
		},
		{
			ID: "WHEP-CTR-03", Section: "WHEP 4.3.2", Level: May, Stage: Live,
			What: "the Content-Type of a counter-offer may have a valid-until parameter",
			Run: func(t *T) {
				if text, err := validUntil(t.validCounterOffer()); err == nil && text == "" {
					t.Skipf("the counter-offer has no valid-until")
				}
			},
		},
		{
			ID: "WHEP-CTR-04", Section: "WHEP 4.3.2", Level: Must, Stage: Live,
			What: "valid-until is a quoted HTTP-date in the future",
			Run:  counterDate,
		},
		{
			ID: "WHEP-CTR-06", Section: "WHEP 4.3.6", Level: Should, Stage: Live,
			What: "the sections of a counter-offer are sendonly",
			Run:  counterDirection,
		},
		{
			ID: "WHEP-CTR-07", Section: "RFC 8842 5.2", Level: Must, Stage: Live,
			What: "a counter-offer leaves the DTLS role to the player",
			Run: func(t *T) {
				offer := parseSDP(t.validCounterOffer().Body)
				if got := offer.transportAttr("setup"); got != "actpass" {
					t.Errorf("expected setup:actpass, got %q", got)
				}
			},
		},
		{
			ID: "WHEP-CTR-12", Section: "Sluice", Level: Choice, Stage: Live,
			What: "the 406 and the 204 to its answer have the same ETag",
			Run:  counterTags,
		},
		{
			ID: "WHEP-CTR-16", Section: "Sluice", Level: Choice, Stage: Live,
			What: "the 406 has the same links as a 201, because its player never receives a 201",
			Run: func(t *T) {
				r := t.validCounterOffer()
				for _, l := range t.openViewer(playOffer()).Created.Links() {
					if len(l.Rel) > 0 && len(r.linksOf(l.Rel[0])) == 0 {
						t.strictErrorf("expected a link of the type %s on the 406, got none", l.Rel[0])
					}
				}
			},
		},
		{
			ID: "WHEP-CTR-17", Section: "WHEP 4.3.3", Level: Client, Stage: Live,
			What: "the server sends 406 only to players that ask for a counter-offer, because others treat it as an error",
			Run:  counterUnsolicited,
		},
	}
}

func counterForm(t *T) {
	r := t.counterOffer()
	if got := r.Header.Get("Content-Type"); mediaType(got) != typeSDP {
		t.Errorf("expected Content-Type %s, got %q", typeSDP, got)
	}
	if r.Location() == "" {
		t.Errorf("expected a Location, got none")
	}
	t.reportFaults(parseSDP(r.Body).grammarFaults())
	if len(parseSDP(r.Body).sections) == 0 {
		t.Errorf("expected an offer with sections, got none")
	}
}

func counterDate(t *T) {
	r := t.validCounterOffer()
	text, err := validUntil(r)
	switch until, dateErr := http.ParseTime(text); {
	case err != nil:
		t.Errorf("expected a well-formed Content-Type, got %v", err)
	case text == "":
		t.Skipf("the counter-offer has no valid-until")
	case dateErr != nil:
		t.Errorf("expected an HTTP-date, got %q", text)
	case until.Before(serverTime(r)):
		t.Errorf("expected a time in the future, got %s at %v", text, r.Header.Get("Date"))
	}
}

func counterDirection(t *T) {
	offer := parseSDP(t.validCounterOffer().Body)
	for i := range offer.sections {
		s := &offer.sections[i]
		got := strings.Join(offer.directions(s), " and ")
		if (s.kind == "audio" || s.kind == "video") && got != "sendonly" && (t.Strict() || got != "sendrecv") {
			t.Errorf("section %d: expected sendonly, got %s", i, got)
		}
	}
}

func counterTags(t *T) {
	s := t.pendingSession(t.counterOffer())
	if !strongForm.MatchString(s.ETag) {
		t.strictErrorf("expected a strong entity tag on the 406, got %q", s.ETag)
	}
	r := t.patchAnswer(s, answerTo(s.Offer, "recvonly"))
	t.Want(r, "204", Is(http.StatusNoContent))
	if got := r.Header.Get("ETag"); got != s.ETag {
		t.strictErrorf("expected the ETag %q on the 204, got %q", s.ETag, got)
	}
}

func counterUnsolicited(t *T) {
	for _, offer := range []string{
		Offer(vp8Section()), Offer(opusSection("sendonly"), h264Section("sendonly")),
		dropLines(playOffer(), "a=group"), playOffer(), browserOffer("recvonly"),
	} {
		if r := t.postOffer(t.Room.WHEP, offer); r.Status == http.StatusNotAcceptable {
			t.Errorf("expected a status other than 406, got %v", r)
		}
	}
}

// serverTime returns the Date of a response, or the local time if it has none.
func serverTime(r *Response) time.Time {
	if at, err := http.ParseTime(r.Header.Get("Date")); err == nil {
		return at
	}
	return time.Now()
}
