package conformance

import (
	"net/http"
	"net/url"
	"strings"
)

// whipLoadChecks returns the checks of redirects and overload.
func whipLoadChecks() []Check {
	row := checkBuilder("WHIP-LB")
	last := func(c Check) Check {
		c.Stage = Last
		return c
	}
	return []Check{
		row(2, "RFC 9725 4.5", MustNot, "nothing is redirected with 301 or 302", func(t *T) {
			t.noRedirect(http.StatusMovedPermanently, http.StatusFound)
		}),
		row(4, "RFC 9110 15.4.4", Choice, "nothing is redirected with 303", func(t *T) {
			t.noRedirect(http.StatusSeeOther)
		}),
		row(7, "RFC 9725 4.5", Client, "a session is reached without redirects", func(t *T) {
			s := t.Open(t.Room.WHIP, PublishOffer())
			for _, r := range []*Response{t.Patch(s, trickleOf(s.Offer), or(s.ETag, "*")), t.Delete(s)} {
				t.Want(r, "no redirect", func(status int) bool { return status < 300 || status >= 400 })
			}
		}),
		last(row(9, "RFC 9725 4.5", May, "a full server returns 503", func(t *T) {
			r := t.fill()
			if r == nil {
				t.Skipf("%d sessions at a time did not fill the server", fillSessions)
			}
			t.wantChoice(r, http.StatusServiceUnavailable, "503 or 429", tooMany)
		})),
		last(row(10, "RFC 9725 4.5", May, "a full server sends Retry-After", func(t *T) {
			r := t.fill()
			if r == nil {
				t.Skipf("%d sessions at a time did not fill the server", fillSessions)
			}
			t.wantRetryAfter(r)
		})),
		last(row(12, "RFC 9725 5", Should, "a burst of POSTs is rate-limited", checkBurst)),
		{
			ID: "WHIP-PATCH-14", Section: "RFC 9725 5", Level: Should, Stage: Last,
			What: "a burst of fragments to one session is rate-limited, and the session survives", Run: checkPatchBurst,
		},
	}
}

// noRedirect requests URLs that servers and proxies often redirect, and checks that no
// response has one of the codes.
func (t *T) noRedirect(codes ...int) {
	s := t.Open(t.Room.WHIP, PublishOffer())
	for _, endpoint := range []string{t.Room.WHIP, s.URL} {
		for _, at := range pathVariants(endpoint) {
			for _, method := range []string{http.MethodPost, http.MethodGet, http.MethodHead, http.MethodPatch, http.MethodDelete, http.MethodOptions} {
				if method == http.MethodDelete && at == s.URL {
					continue // it would end the session under test
				}
				q := Request{Method: method, URL: at}
				if method == http.MethodPost {
					q.Type, q.Body = typeSDP, PublishOffer()
				}
				r := t.Do(q)
				if Is(codes...)(r.Status) {
					t.Errorf("expected no %d, got one to %s %s", r.Status, method, at)
				}
				t.deleteOnCleanup(r)
			}
		}
	}
}

// pathVariants returns a URL and variants of its path that servers tend to normalize
// with a redirect.
func pathVariants(at string) []string {
	list := []string{at}
	u, err := url.Parse(at)
	if err != nil {
		return list
	}
	for _, p := range []string{u.Path + "/", strings.ToUpper(u.Path), strings.Replace(u.Path, "/", "//", 1), "/." + u.Path} {
		variant := *u
		variant.Path, variant.RawPath = p, ""
		list = append(list, variant.String())
	}
	return list
}

// fillSessions is the number of unconnected sessions that are opened to find a session
// limit.
const fillSessions = 600

// fill opens sessions until one is refused with 429 or 503, and returns that response
// or nil.
func (t *T) fill() *Response {
	rooms := t.suite.roomPerCheck
	return t.flood(fillSessions, func(int) Request {
		q := Request{Method: http.MethodPost, URL: t.Room.WHIP, Type: typeSDP, Body: PublishOffer()}
		if rooms {
			q.URL = t.suite.target.room("c" + randomText(5)).WHIP
		}
		return q
	}, tooMany)
}

// checkBurst first sends malformed offers, which are cheapest for the server. It sends
// valid ones only if those are not rate-limited.
func checkBurst(t *T) {
	r := t.flood(guesses, func(int) Request {
		return Request{Method: http.MethodPost, URL: t.Room.WHIP, Type: typeSDP, Body: "hello"}
	}, tooMany)
	if r == nil {
		r = t.fill()
	}
	if r == nil {
		t.Errorf("expected 429 or 503 in a burst of %d malformed and %d valid offers, got none", guesses, fillSessions)
		return
	}
	t.wantRetryAfter(r)
}

// patchBurst is the number of fragments sent to one session in a burst.
const patchBurst = 200

func checkPatchBurst(t *T) {
	s := t.openTricklable()
	r := t.flood(patchBurst, func(int) Request {
		return Request{Method: http.MethodPatch, URL: s.URL, Type: typeFragment, Body: trickleOf(s.Offer)}.With("If-Match", or(s.ETag, "*"))
	}, Is(http.StatusTooManyRequests))
	if r == nil {
		t.Errorf("expected 429 to some of %d fragments, got none", patchBurst)
		return
	}
	t.wantRetryAfter(r)
	if !t.Until(checkTimeout/4, func() bool {
		return t.Patch(s, trickleOf(s.Offer), or(s.ETag, "*")).Status == http.StatusNoContent
	}) {
		t.Errorf("expected the session to accept fragments again after a while, but it accepted none")
	}
}
