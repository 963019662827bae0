package conformance

import (
	"net/http"
	"net/url"
	"path"
	"strings"
	"sync"
)

// whipPatchChecks returns the checks that apply to all PATCH requests.
func whipPatchChecks() []Check {
	row := checkBuilder("WHIP-PATCH")
	return []Check{
		row(1, "RFC 9725 4.3.1", Must, "a fragment of another media type is refused and changes nothing", func(t *T) {
			s := t.openPatchable()
			for _, mediaType := range []string{"text/plain", typeSDP, ""} {
				t.Want(t.Patch(s, trickleOf(s.Offer), s.ETag, contentType(mediaType)), "4xx to type "+mediaType, ClientError)
			}
			t.wantIntact(s)
		}),
		row(2, "RFC 5789 2.2", Choice, "another media type gets 415 with Accept-Patch", func(t *T) {
			s := t.openPatchable()
			r := t.Patch(s, trickleOf(s.Offer), s.ETag, contentType("text/plain"))
			t.wantChoice(r, http.StatusUnsupportedMediaType, "4xx", ClientError)
			if got := r.Header.Get("Accept-Patch"); r.Status == http.StatusUnsupportedMediaType && got != typeFragment {
				t.Errorf("expected Accept-Patch: %s on the 415, got %q", typeFragment, got)
			}
		}),
		row(3, "RFC 9725 4.3.1", Must, "a malformed fragment is refused and changes nothing", checkMalformedFragments),
		row(4, "RFC 9725 4.3.1", Must, "a server that supports only one of trickle ICE and ICE restart returns 422 for the other",
			func(t *T) { t.wantPartialSupport(t.Open(t.Room.WHIP, PublishOffer())) }),
		row(5, "RFC 9725 4.3.1", Must, "a fragment without If-Match gets 428", func(t *T) {
			for _, kind := range t.supportedKinds() {
				s := t.openPatchable()
				t.Want(t.Patch(s, kind.of(s.Offer), ""), "428 without If-Match", Is(http.StatusPreconditionRequired))
				t.wantIntact(s)
				t.Delete(s)
			}
		}),
		row(6, "RFC 9110 13.1.1", Must, "an If-Match that does not match gets 412", func(t *T) {
			for _, kind := range t.supportedKinds() {
				s := t.openPatchable()
				t.Want(t.Patch(s, kind.of(s.Offer), `"nope"`), "412 to a wrong If-Match", Is(http.StatusPreconditionFailed))
				t.wantIntact(s)
				t.Delete(s)
			}
		}),
		row(7, "RFC 9110 13.1.1", Must, "If-Match: * matches, also for trickle", func(t *T) {
			for _, kind := range t.supportedKinds() {
				s := t.openPatchable()
				t.Want(t.Patch(s, kind.of(s.Offer), "*"), kind.expected+" with If-Match: *", kind.accepted)
				t.Delete(s)
			}
		}),
		row(8, "RFC 9725 4.3.3", Choice, "a quoted star in If-Match, as the RFC shows it, matches like a star", func(t *T) {
			s := t.openTricklable()
			t.wantChoice(t.Patch(s, trickleOf(s.Offer), `"*"`), http.StatusNoContent, "204 or 412", Is(http.StatusNoContent, http.StatusPreconditionFailed))
			t.wantChoice(t.Patch(s, restartOf(s.Offer), `"*"`), http.StatusOK, "200, 412 or 422",
				Is(http.StatusOK, http.StatusPreconditionFailed, http.StatusUnprocessableEntity))
		}),
		row(9, "RFC 9110 13.1.1", Must, "a list of tags matches by any member, and weak tags never match", func(t *T) {
			s := t.openTricklable()
			if s.ETag == "" {
				t.Skipf("201 has no ETag")
			}
			for _, list := range []string{`"a", ` + s.ETag, s.ETag + `,"b"`, `"a" , ` + s.ETag + ` ,"b"`} {
				t.Want(t.Patch(s, trickleOf(s.Offer), list), "204 to the list "+list, Is(http.StatusNoContent))
			}
			t.Want(t.Patch(s, trickleOf(s.Offer), "W/"+s.ETag), "412 to the weak tag", Is(http.StatusPreconditionFailed))
			t.Want(t.Patch(s, trickleOf(s.Offer), `"a", "b"`), "412 to a list of others", Is(http.StatusPreconditionFailed))
		}),
		row(10, "Sluice", Choice, "a trickle fragment without If-Match is refused, unless the server allows it", func(t *T) {
			s := t.openTricklable()
			t.wantChoice(t.Patch(s, trickleOf(s.Offer), ""), http.StatusPreconditionRequired, "204 or 428",
				Is(http.StatusNoContent, http.StatusPreconditionRequired))
		}),
		row(11, "RFC 9725 4.3.1", Client, "concurrent fragments are all accepted", checkParallelTrickle),
		row(12, "RFC 9110 13.2.1", Choice, "a request with several errors gets the status of the first in the usual order", checkErrorPrecedence),
		row(13, "Sluice", Choice, "an unknown or ended session gets 404", func(t *T) {
			s := t.openPatchable()
			t.Delete(s)
			for _, at := range []string{s.URL, unknownSession(s.URL), malformedSession(s.URL)} {
				r := t.Do(Request{Method: http.MethodPatch, URL: at, Type: typeFragment, Body: trickleOf(s.Offer)}.With("If-Match", s.ETag))
				t.wantChoice(r, http.StatusNotFound, "404 or 410", Is(http.StatusNotFound, http.StatusGone))
			}
		}),
	}
}

// openPatchable opens a session. It skips the check if the server does not support
// PATCH.
func (t *T) openPatchable() *Session {
	s := t.Open(t.Room.WHIP, PublishOffer())
	if s.ETag != "" {
		return s
	}
	if r := t.Patch(s, trickleOf(s.Offer), "*"); unsupported(r) {
		t.Skipf("the server does not support fragments: %v", r)
	}
	return s
}

// fragmentKind is a kind of fragment, trickle or restart, and the statuses that show
// its acceptance.
type fragmentKind struct {
	of       func(offer string) string
	expected string
	accepted Codes
}

// supportedKinds returns the kinds of fragment that the server supports. It skips the
// check if there are none.
func (t *T) supportedKinds() []fragmentKind {
	var list []fragmentKind
	var refused *Response
	for _, kind := range []fragmentKind{
		{trickleOf, "204 to a trickle", Is(http.StatusNoContent)},
		{restartOf, "2xx to a restart", Success}, // WHIP-RST-01 checks the exact status
	} {
		if r, ok := t.supports(kind.of); ok {
			list = append(list, kind)
		} else {
			refused = r
		}
	}
	if len(list) == 0 {
		t.Skipf("the server does not support fragments: %v", refused)
	}
	return list
}

// unknownSession returns a URL of the same form as at with a different secret.
func unknownSession(at string) string {
	for range 8 { // a short secret may be reproduced by chance
		if other := randomizeSecret(at); other != at {
			return other
		}
	}
	return at + randomText(4)
}

// randomizeSecret replaces up to 16 characters at the end of the last path element.
func randomizeSecret(at string) string {
	b := []byte(at)
	random := randomText(16)
	for i := range min(16, len(b)) {
		c := b[len(b)-1-i]
		if c == '/' {
			break // earlier characters would name another resource or host
		}
		if c == '.' || c == '-' || c == '=' || c == '?' {
			continue
		}
		b[len(b)-1-i] = random[i]
	}
	return string(b)
}

// malformedSession returns a sibling of a session URL whose ID no server would issue.
func malformedSession(at string) string {
	u, err := url.Parse(at)
	if err != nil {
		return at
	}
	u.Path, u.RawPath, u.RawQuery = path.Join(path.Dir(u.Path), "not a session~"), "", ""
	return u.String()
}

func checkMalformedFragments(t *T) {
	s := t.openPatchable()
	ufrag, pwd := sdpLine(s.Offer, "a=ice-ufrag:"), sdpLine(s.Offer, "a=ice-pwd:")
	for name, body := range map[string]string{
		"plain text":          "hello",
		"an empty body":       "",
		"a pwd without ufrag": "a=ice-pwd:" + pwd + "\r\nm=audio 9 RTP/AVP 0\r\na=mid:0\r\n",
		"a ufrag without pwd": "a=ice-ufrag:" + ufrag + "\r\nm=audio 9 RTP/AVP 0\r\na=mid:0\r\n",
		"a fragment with NUL": trickleOf(s.Offer) + "a=x\x00\r\n",
		"a short pwd":         Fragment("abcdef", "short", "0", ""),
		"a short ufrag":       Fragment("ab", randomText(12), "0", ""),
	} {
		r := t.Patch(s, body, or(s.ETag, "*"))
		t.wantChoice(r, http.StatusBadRequest, "4xx to "+name, ClientError)
	}
	t.wantIntact(s)
}

// wantPartialSupport checks that a server that supports only trickle or only restarts
// returns 422 for the other.
func (t *T) wantPartialSupport(s *Session) {
	trickle := t.Patch(s, trickleOf(s.Offer), or(s.ETag, "*"))
	restart := t.Patch(s, restartOf(s.Offer), "*")
	switch {
	case Success(trickle.Status) && Success(restart.Status):
		t.Skipf("the server supports both trickle and restarts")
	case !Success(trickle.Status) && !Success(restart.Status):
		t.Skipf("the server supports neither trickle nor restarts: %v", trickle)
	case Success(trickle.Status):
		t.Want(restart, "422 to a restart", Is(http.StatusUnprocessableEntity))
	default:
		t.Want(trickle, "422 to a trickle", Is(http.StatusUnprocessableEntity))
	}
}

func checkParallelTrickle(t *T) {
	s := t.openTricklable()
	var wg sync.WaitGroup
	for n := range 20 {
		wg.Go(func() {
			body := Fragment(sdpLine(s.Offer, "a=ice-ufrag:"), sdpLine(s.Offer, "a=ice-pwd:"), "0",
				"a=candidate:1 1 udp 2130706431 127.0.0.1 "+[]string{"40000", "40001"}[n%2]+" typ host\r\n")
			r, err := t.Try(Request{Method: http.MethodPatch, URL: s.URL, Type: typeFragment, Body: body}.With("If-Match", s.ETag))
			if err != nil {
				t.Errorf("expected 204 to one of 20 fragments at a time, got no response: %v", err)
				return
			}
			t.Want(r, "204 to one of 20 fragments at a time", Is(http.StatusNoContent))
		})
	}
	wg.Wait()
	t.wantIntact(s)
}

// checkErrorPrecedence sends requests with two errors each and expects the status of
// the first.
func checkErrorPrecedence(t *T) {
	s := t.openPatchable()
	bad := Request{Method: http.MethodPatch, URL: s.URL, Type: typeFragment, Body: "hello"}
	with := func(change ...func(*Request)) Request {
		r := bad
		for _, c := range change {
			c(&r)
		}
		return r
	}
	elsewhere := func(r *Request) { r.URL = unknownSession(s.URL) }
	large := func(r *Request) { r.Body = strings.Repeat("a=x\r\n", 40<<10) }
	for _, tc := range []struct {
		name    string
		request Request
		want    int
	}{
		{"an unknown session and a wrong type", with(elsewhere, contentType("text/plain")), http.StatusNotFound},
		{"an unknown session and no If-Match", with(elsewhere), http.StatusNotFound},
		{"a wrong type and a large body", with(contentType("text/plain"), large), http.StatusUnsupportedMediaType},
		{"a wrong type and no If-Match", with(contentType("text/plain")), http.StatusUnsupportedMediaType},
		{"a large body and no If-Match", with(large), http.StatusRequestEntityTooLarge},
		{"no If-Match and a malformed body", with(), http.StatusPreconditionRequired},
		{"a wrong If-Match and a malformed body", with(header("If-Match", `"nope"`)), http.StatusPreconditionFailed},
		{"a malformed body alone", with(header("If-Match", s.ETag)), http.StatusBadRequest},
	} {
		t.wantChoice(t.Do(tc.request), tc.want, "4xx to a request with "+tc.name, ClientError)
	}
	t.wantIntact(s)
}
