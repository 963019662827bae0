package conformance

import (
	"encoding/base64"
	"net/http"
	"net/url"
	"strings"
)

// whipAuthChecks returns the checks of authentication. Most are skipped if the target
// has no token.
func whipAuthChecks() []Check {
	row := checkBuilder("WHIP-AUTH")
	return []Check{
		row(1, "RFC 9725 4.7", Must, "a bearer token is accepted", func(t *T) {
			t.requireAuth()
			t.wantAccepted("a valid token", PublishOffer())
		}),
		row(2, "RFC 9725 4.7.1", Must, "a request without a token gets 401 with a Bearer challenge", func(t *T) {
			r := t.requireAuth()
			t.Want(r, "401 without a token", Is(http.StatusUnauthorized))
			t.wantChallenge(r, "")
		}),
		row(3, "RFC 6750 3.1", Should, "an unknown token gets invalid_token, and a token for another room insufficient_scope", checkTokenErrors),
		row(4, "RFC 9110 11.1", Must, "the scheme is case-insensitive", func(t *T) {
			t.requireAuth()
			for _, scheme := range []string{"bearer", "BEARER", "bEaReR"} {
				t.wantAccepted("the scheme "+scheme, PublishOffer(), header("Authorization", scheme+" "+t.Token()))
			}
		}),
		row(6, "RFC 9725 4.7.1", Choice, "a session URL needs no token but refuses a wrong one", checkSessionToken),
		row(7, "RFC 9725 4.7.1", Client, "a token may be passed in the URL", checkTokenInURL),
		row(8, "Sluice", Choice, "an empty token, undefined and null count as no token", checkNoToken),
		row(9, "RFC 8725", Must, "a forged JWT is refused", checkForgedTokens),
		row(10, "Sluice", Choice, "authentication precedes validation of the request", checkAuthFirst),
	}
}

// requireAuth returns the response to an offer without a token. It skips the check if
// the endpoint needs none.
func (t *T) requireAuth() *Response {
	if t.Token() == "" {
		t.Skipf("no token was given: the endpoint is treated as public")
	}
	r := t.postOffer(t.Room.WHIP, PublishOffer(), anonymous)
	if r.Status == http.StatusCreated {
		t.Skipf("the endpoint is open to publishers without a token")
	}
	if !ClientError(r.Status) {
		t.Fatalf("expected 4xx without a token, got %v", r)
	}
	return r
}

// wantChallenge checks for a Bearer challenge, with the error code wanted unless that
// is empty.
func (t *T) wantChallenge(r *Response, wanted string) {
	for _, c := range r.Header.Values("WWW-Authenticate") {
		scheme, params, _ := strings.Cut(c, " ")
		if strings.EqualFold(scheme, "Bearer") && (wanted == "" || strings.Contains(params, `error="`+wanted+`"`)) {
			return
		}
	}
	if wanted != "" {
		wanted = ` error="` + wanted + `"`
	}
	t.Errorf("expected WWW-Authenticate: Bearer%s on the %d, got %q", wanted, r.Status, r.Header.Values("WWW-Authenticate"))
}

func checkTokenErrors(t *T) {
	t.requireAuth()
	bad := t.postOffer(t.Room.WHIP, PublishOffer(), header("Authorization", "Bearer "+randomText(16)))
	if t.Want(bad, "401 to an unknown token", Is(http.StatusUnauthorized)) {
		t.wantChallenge(bad, "invalid_token")
	}
	elsewhere := t.postOffer(t.suite.target.room("x"+randomText(6)).WHIP, PublishOffer())
	switch elsewhere.Status {
	case http.StatusCreated, http.StatusNotFound: // the token covers all rooms, or the server hides other rooms
	case http.StatusForbidden:
		t.wantChallenge(elsewhere, "insufficient_scope")
	default:
		t.Errorf("expected 403 to a token for another room, got %v", elsewhere)
	}
}

func checkSessionToken(t *T) {
	t.requireAuth()
	s := t.Open(t.Room.WHIP, PublishOffer())
	invalid := header("Authorization", "Bearer "+randomText(16))
	for _, q := range []Request{
		{Method: http.MethodDelete, URL: s.URL},
		Request{Method: http.MethodPatch, URL: s.URL, Type: typeFragment, Body: trickleOf(s.Offer)}.With("If-Match", or(s.ETag, "*")),
	} {
		invalid(&q)
		t.Want(t.Do(q), "401 or 403 to a wrong token", Is(http.StatusUnauthorized, http.StatusForbidden))
	}
	t.wantIntact(s)
	r := t.Do(Request{Method: http.MethodDelete, URL: s.URL, Anonymous: true})
	if t.Strict() {
		t.Want(r, "200 to DELETE without a token", Is(http.StatusOK))
	} else {
		t.Want(r, "2xx, 401 or 403 to DELETE without a token", func(s int) bool { return Success(s) || s == 401 || s == 403 })
	}
}

func checkTokenInURL(t *T) {
	t.requireAuth()
	u, err := url.Parse(t.Room.WHIP)
	if err != nil {
		t.Fatalf("%s is not a URL: %v", t.Room.WHIP, err)
	}
	u.RawQuery = url.Values{"token": {t.Token()}}.Encode()
	r := t.postOffer(u.String(), PublishOffer(), anonymous)
	if Is(http.StatusUnauthorized, http.StatusForbidden)(r.Status) {
		t.Skipf("the server accepts tokens only in the Authorization header")
	}
	t.Want(r, "201 to a token in the URL", Is(http.StatusCreated))
	if at := r.Header.Get("Location"); strings.Contains(at, t.Token()) {
		t.Errorf("expected a Location without the token, got one with it")
	}
}

// checkNoToken checks that placeholder tokens get the same response as no token.
func checkNoToken(t *T) {
	open := t.postAndDelete(t.Room.WHIP, PublishOffer(), anonymous)
	t.Want(open, "201 or 4xx without a token", func(s int) bool { return s == http.StatusCreated || ClientError(s) })
	for _, value := range []string{"Bearer undefined", "Bearer null", "Bearer "} {
		r := t.postAndDelete(t.Room.WHIP, PublishOffer(), anonymous, header("Authorization", value))
		t.Want(r, "the same status as without a token, "+http.StatusText(open.Status)+", to "+value, Is(open.Status))
		if r.Status == http.StatusUnauthorized {
			for _, c := range r.Header.Values("WWW-Authenticate") {
				if t.Strict() && strings.Contains(c, "error=") {
					t.Errorf("expected no error in the challenge to %q, got %q", value, c)
				}
			}
		}
	}
}

// checkForgedTokens applies only to targets whose token is a JWT.
func checkForgedTokens(t *T) {
	t.requireAuth()
	parts := strings.Split(t.Token(), ".")
	if len(parts) != 3 {
		t.Skipf("the token is not a JWT")
	}
	t.wantAccepted("the token itself", PublishOffer())
	encode := base64.RawURLEncoding.EncodeToString
	for name, token := range map[string]string{
		"alg none":          encode([]byte(`{"alg":"none","typ":"JWT"}`)) + "." + parts[1] + ".",
		"alg NONE":          encode([]byte(`{"alg":"NONE"}`)) + "." + parts[1] + ".",
		"no signature":      parts[0] + "." + parts[1] + ".",
		"another signature": parts[0] + "." + parts[1] + "." + encode([]byte(randomText(16))),
		"another payload":   parts[0] + "." + encode([]byte(`{"room":"*","publish":true,"exp":9999999999}`)) + "." + parts[2],
		"an embedded key":   encode([]byte(`{"alg":"HS256","jwk":{"kty":"oct","k":"AAAA"}}`)) + "." + parts[1] + "." + parts[2],
		"two signatures":    t.Token() + "." + parts[2],
	} {
		r := t.postAndDelete(t.Room.WHIP, PublishOffer(), header("Authorization", "Bearer "+token))
		t.Want(r, "401 or 403 to a JWT with "+name, Is(http.StatusUnauthorized, http.StatusForbidden))
	}
}

func checkAuthFirst(t *T) {
	unauthenticated := t.requireAuth()
	for name, q := range map[string]Request{
		"a malformed offer":  {Body: "hello", Type: typeSDP},
		"another media type": {Body: PublishOffer(), Type: "text/plain"},
		"a large offer":      {Body: PublishOffer() + strings.Repeat("a=x-filler\r\n", 12<<10), Type: typeSDP},
	} {
		q.Method, q.URL, q.Anonymous = http.MethodPost, t.Room.WHIP, true
		t.Want(t.Do(q), "the same status as for a valid offer without a token to "+name, Is(unauthenticated.Status))
	}
}
