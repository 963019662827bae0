package conformance

import (
	"net/http"
	"net/url"
	"regexp"
	"strings"
)

// whipSessionChecks returns the checks of the Location and ETag of a 201.
func whipSessionChecks() []Check {
	location, etag := checkBuilder("WHIP-LOC"), checkBuilder("WHIP-ETAG")
	return []Check{
		location(1, "RFC 9725 5", Should, "session URLs cannot be guessed", checkUnguessable),
		location(2, "Sluice", Choice, "Location is an absolute URL without a query", func(t *T) {
			s := t.Open(t.Room.WHIP, PublishOffer())
			if got := s.Created.Header.Get("Location"); !regexp.MustCompile(`^https?://[^?#/]+/[^?#]+$`).MatchString(got) {
				t.Errorf("expected an absolute URL without a query in Location, got %q", got)
			}
		}),
		location(3, "Sluice", Choice, "Location does not depend on the request's Host and forwarding headers", checkForgedHost),
		etag(1, "RFC 9725 4.3.1", Must, "201 carries an ETag where ICE restarts are supported", checkETag(restartOf)),
		etag(2, "RFC 9725 4.3.1", Must, "the ETag is a strong entity tag", func(t *T) {
			s := t.Open(t.Room.WHIP, PublishOffer())
			if s.ETag == "" {
				t.Skipf("201 has no ETag")
			}
			t.wantStrong(s.Created)
		}),
		etag(3, "RFC 9725 4.3.1", Must, "a restart changes the ETag and nothing else does", checkTagChanges),
		etag(4, "RFC 9725 4.3.2", Must, "201 carries an ETag where trickle ICE is supported", checkETag(trickleOf)),
		etag(5, "Sluice", Choice, "the ETag is opaque and never reused", checkOpaque),
	}
}

func checkUnguessable(t *T) {
	t.wantUnguessable(func() *Session { return t.Open(t.Room.WHIP, PublishOffer()) })
}

// wantUnguessable checks that session URLs contain at least 122 random bits.
func (t *T) wantUnguessable(open func() *Session) {
	var urls []string
	for range sessionsCompared {
		s := open()
		urls = append(urls, s.URL)
		t.Delete(s)
	}
	if bits := entropy(urls); bits < 122 {
		t.Errorf("expected session URLs of 122 random bits at least, got about %d, as in %s", bits, urls[0])
	}
}

// checkForgedHost sends forged host headers. A server may also refuse such requests.
func checkForgedHost(t *T) {
	const evil = "evil.conformance.invalid"
	fields := map[string]string{
		"Host": evil, "X-Forwarded-Host": evil, "Forwarded": "host=" + evil + ";proto=gopher", "X-Forwarded-Server": evil,
	}
	accepted := 0
	for name, value := range fields {
		r := t.postOffer(t.Room.WHIP, PublishOffer(), header(name, value))
		if r.Status != http.StatusCreated {
			continue
		}
		accepted++
		if got := r.Header.Get("Location"); strings.Contains(got, evil) || strings.HasPrefix(got, "gopher:") {
			t.Errorf("expected a Location that does not depend on %s, got %q", name, got)
			// Delete the session at the real host, not the forged one.
			if u, err := url.Parse(got); err == nil {
				at := r.Request
				at.URL, at.Method = strings.TrimSuffix(originOf(t.Room.WHIP), "/")+u.Path, http.MethodDelete
				_, _ = t.Try(Request{Method: at.Method, URL: at.URL}) // on failure the session times out
			}
		}
	}
	if accepted == 0 {
		t.Skipf("the server refuses requests for other hosts")
	}
}

// originOf returns the scheme and host of a URL.
func originOf(text string) string {
	u, err := url.Parse(text)
	if err != nil {
		return ""
	}
	return u.Scheme + "://" + u.Host
}

// checkETag returns a check that requires an ETag in the 201 if the server supports the
// kind of fragment.
func checkETag(fragment func(offer string) string) func(*T) {
	return func(t *T) {
		s := t.Open(t.Room.WHIP, PublishOffer())
		if s.ETag != "" {
			return
		}
		if r := t.Patch(s, fragment(s.Offer), "*"); !Success(r.Status) {
			t.Skipf("the server does not support this kind of fragment: %v", r)
		}
		t.Errorf("expected an ETag in the 201, got none")
	}
}

var strongForm = regexp.MustCompile(`^"[\x21\x23-\x7e]+"$`)

func (t *T) wantStrong(r *Response) {
	if got := r.Header.Get("ETag"); !strongForm.MatchString(got) {
		t.Errorf("expected a strong entity tag in quotes on the %d to %s, got %q", r.Status, r.Request.Method, got)
	}
}

func checkTagChanges(t *T) {
	s := t.Open(t.Room.WHIP, PublishOffer())
	if s.ETag == "" {
		t.Skipf("201 has no ETag")
	}
	t.wantIntact(s)
	t.wantIntact(s) // the previous trickle must not have changed the ETag
	t.Do(Request{Method: http.MethodGet, URL: s.URL})
	t.wantIntact(s)
	r := t.Patch(s, restartOf(s.Offer), s.ETag)
	if r.Status != http.StatusOK {
		t.Skipf("the server does not support ICE restarts: %v", r)
	}
	if got := r.Header.Get("ETag"); got == s.ETag || got == "" {
		t.Errorf("expected another ETag after a restart, got %q after %q", got, s.ETag)
	}
}

func checkOpaque(t *T) {
	offer := PublishOffer()
	first := t.Open(t.Room.WHIP, offer)
	t.Delete(first)
	second := t.Open(t.Room.WHIP, offer)
	if first.ETag == "" {
		t.Skipf("201 has no ETag")
	}
	if first.ETag == second.ETag {
		t.Errorf("expected a distinct ETag for each session, got %s for two sessions with the same offer", first.ETag)
	}
	for _, text := range []string{offer, first.Answer} {
		d := parseSDP(text)
		for _, part := range []string{d.transportAttr("ice-ufrag"), d.transportAttr("ice-pwd")} {
			if part != "" && strings.Contains(first.ETag, part) {
				t.Errorf("expected an opaque ETag, got %s, which contains ICE credentials", first.ETag)
			}
		}
	}
}
