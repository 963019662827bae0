package conformance

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
)

// whepHTTPChecks returns the checks of HTTP methods on the WHEP endpoint and its
// sessions.
func whepHTTPChecks() []Check {
	return []Check{
		{
			ID: "WHEP-HTTP-01", Section: "WHEP 4.1", Level: Must, Stage: Live,
			What: "GET on the endpoint and on a session succeeds with no content",
			Run:  whepGet,
		},
		{
			ID: "WHEP-HTTP-02", Section: "WHEP 4.2", Level: Should, Stage: Idle,
			What: "HEAD on the endpoint succeeds",
			Run: func(t *T) {
				t.Want(t.Do(Request{Method: http.MethodHead, URL: t.Room.WHEP}), "2xx", Success)
			},
		},
		{
			ID: "WHEP-HTTP-03", Section: "WHEP 4.2", Level: Should, Stage: Idle,
			What: "HEAD on the endpoint returns 200 with Content-Type application/sdp",
			Run: func(t *T) {
				r := t.Do(Request{Method: http.MethodHead, URL: t.Room.WHEP})
				t.Want(r, "200", Is(http.StatusOK))
				if got := r.Header.Get("Content-Type"); mediaType(got) != typeSDP {
					t.Errorf("expected Content-Type %s, got %q", typeSDP, got)
				}
			},
		},
		{
			ID: "WHEP-HTTP-04", Section: "WHEP 4.2", Level: Must, Stage: Idle,
			What: "HEAD on the endpoint has the status and the header fields of GET",
			Run:  whepHeadAsGet,
		},
		{
			ID: "WHEP-HTTP-05", Section: "WHEP 4.2", Level: MustNot, Stage: Idle,
			What: "the response to HEAD has no body",
			Run:  whepHeadBody,
		},
		{
			ID: "WHEP-HTTP-06", Section: "WHEP 4.2", Level: Client, Stage: Idle,
			What: "players can probe a URL with HEAD before they have a token",
			Run: func(t *T) {
				r := t.Do(Request{Method: http.MethodHead, URL: t.Room.WHEP, Anonymous: true})
				t.wantChoice(r, http.StatusOK, "2xx or 401", func(s int) bool { return Success(s) || s == http.StatusUnauthorized })
			},
		},
		{
			ID: "WHEP-HTTP-07", Section: "WHEP 4.2", Level: Choice, Stage: Alone,
			What: "HEAD does not reveal whether a publisher is live or whether the room exists",
			Run:  whepHeadRevealsNothing,
		},
		{
			ID: "WHEP-HTTP-09", Section: "RFC 9110 15.5.6", Level: Must, Stage: Live,
			What: "other methods on the endpoint and on a session are refused, and 405 lists the allowed ones",
			Run:  whepOtherMethods,
		},
		{
			ID: "WHEP-HTTP-10", Section: "WHEP 4.1", Level: Client, Stage: Live,
			What: "every client error gets a 4xx status, with its cause in the body",
			Run:  whepErrors,
		},
		{
			ID: "WHEP-HTTP-11", Section: "WHEP 4.2", Level: Must, Stage: Idle,
			What: "a 200 to HEAD on the endpoint links to the WHEP profile, by which players detect WHEP",
			Run:  whepProfile,
		},
	}
}

func whepProfile(t *T) {
	const profile = "urn:ietf:params:whep"
	r := t.Do(Request{Method: http.MethodHead, URL: t.Room.WHEP})
	if r.Status != http.StatusOK {
		t.Skipf("HEAD does not get 200: %v", r)
	}
	if !slices.ContainsFunc(r.linksOf("profile"), func(l Link) bool { return l.Target == profile }) {
		t.Errorf(`expected Link: <%s>; rel="profile", got %q`, profile, r.Header.Values("Link"))
	}
}

func whepGet(t *T) {
	s := t.openViewer(playOffer())
	t.wantEmptySuccess(t.Room.WHEP)
	t.wantEmptySuccess(s.URL)
	t.wantIntact(s)
}

// volatileHeaders may differ between two responses. They depend on the time or the
// connection, and HEAD may omit Content-Length (RFC 9110 section 9.3.2).
var volatileHeaders = []string{"Date", "Age", "Connection", "Keep-Alive", "Transfer-Encoding", "Content-Length", "Alt-Svc", "Set-Cookie"}

// compareHead returns an error if two responses differ in status, in the set of header
// fields, or in the values of fields that describe the resource.
func compareHead(a, b *Response) error {
	var list []error
	if a.Status != b.Status {
		list = append(list, fmt.Errorf("status %d and %d", a.Status, b.Status))
	}
	names := map[string]bool{}
	for _, h := range []http.Header{a.Header, b.Header} {
		for name := range h {
			names[name] = true
		}
	}
	for name := range names {
		if slices.Contains(volatileHeaders, name) {
			continue
		}
		av, bv := a.Header.Values(name), b.Header.Values(name)
		describesResource := slices.Contains([]string{"Content-Type", "Accept-Post", "Allow", "Vary", "Cache-Control", "Link", "Etag", "Location"}, name)
		if len(av) != len(bv) || describesResource && !slices.Equal(av, bv) {
			list = append(list, fmt.Errorf("%s %q and %q", name, av, bv))
		}
	}
	return errors.Join(list...)
}

func whepHeadAsGet(t *T) {
	head := t.Do(Request{Method: http.MethodHead, URL: t.Room.WHEP})
	if !Success(head.Status) {
		t.Skipf("HEAD is not supported: %v", head)
	}
	get := t.Do(Request{Method: http.MethodGet, URL: t.Room.WHEP})
	if err := compareHead(head, get); err != nil {
		t.Errorf("expected HEAD and GET to match, got %v", err)
	}
}

// whepHeadBody reads the raw response, because an HTTP client would discard the body.
func whepHeadBody(t *T) {
	_, body := t.raw(t.Room.WHEP, func(u *url.URL) string { return t.rawHead(http.MethodHead, u, "Connection: close") })
	if body != "" {
		t.Errorf("expected no body, got %d bytes", len(body))
	}
}

func whepHeadRevealsNothing(t *T) {
	head := func(at string) *Response { return t.Do(Request{Method: http.MethodHead, URL: at}) }
	idle := head(t.Room.WHEP)
	if t.suite.roomPerCheck {
		if err := compareHead(idle, head(t.suite.target.room("n"+randomText(5)).WHEP)); err != nil {
			t.strictErrorf("expected the same response for a room that does not exist, got %v", err)
		}
	}
	t.startPublisher()
	if err := compareHead(idle, head(t.Room.WHEP)); err != nil {
		t.strictErrorf("expected the same response with and without a publisher, got %v", err)
	}
}

// startPublisher publishes to the check's room until the check ends.
func (t *T) startPublisher() *Publisher {
	if t.Room.WHIP == "" {
		t.Skipf("cannot start a publisher: no WHIP endpoint was given")
	}
	p, err := Publish(t.ctx, t.Room.WHIP, t.suite.target)
	if err != nil {
		t.Fatalf("start publisher: %v", err)
	}
	t.Cleanup(p.Close)
	t.waitRoomLive()
	return p
}

// waitRoomLive waits until the check's room accepts viewers.
func (t *T) waitRoomLive() {
	ctx, cancel := context.WithTimeout(t.ctx, 15*time.Second)
	defer cancel()
	if err := waitLive(ctx, t.suite.target, t.Room); err != nil {
		t.Fatalf("start publisher: %v", err)
	}
}

func whepOtherMethods(t *T) {
	s := t.openViewer(playOffer())
	some := false
	for _, r := range []Request{
		{Method: http.MethodPut, URL: t.Room.WHEP},
		{Method: http.MethodPatch, URL: t.Room.WHEP},
		{Method: http.MethodDelete, URL: t.Room.WHEP},
		{Method: http.MethodPut, URL: s.URL},
		{Method: http.MethodPost, URL: s.URL},
	} {
		resp := t.Do(r)
		where := "the endpoint"
		if r.URL == s.URL {
			where = "a session"
		}
		switch {
		case resp.Status == http.StatusMethodNotAllowed:
			some = true
			allowed := listed(resp, "Allow")
			if len(allowed) == 0 {
				t.Errorf("%s on %s: expected Allow in the 405, got none", r.Method, where)
			}
			if slices.Contains(allowed, strings.ToLower(r.Method)) {
				t.Errorf("%s on %s: expected Allow to omit that method, got %q", r.Method, where, allowed)
			}
		case t.Strict() || resp.Status < 400 || resp.Status >= 500 && resp.Status != http.StatusNotImplemented:
			t.Errorf("%s on %s: expected 405, got %v", r.Method, where, resp)
		}
	}
	t.wantIntact(s)
	if !some {
		t.Skipf("the server never returns 405")
	}
}

func whepErrors(t *T) {
	s := t.openViewer(playOffer())
	requests := map[string]Request{
		"wrong type":      {Method: http.MethodPost, URL: t.Room.WHEP, Type: "text/plain", Body: playOffer()},
		"malformed offer": {Method: http.MethodPost, URL: t.Room.WHEP, Type: typeSDP, Body: "hello"},
		"no If-Match":     {Method: http.MethodPatch, URL: s.URL, Type: typeFragment, Body: trickleOf(s.Offer)},
		"no such session": {Method: http.MethodPatch, URL: unknownSession(s.URL), Type: typeFragment, Body: trickleOf(s.Offer)},
	}
	kinds := map[string]string{}
	for name, request := range requests {
		r := t.follow(request)
		t.deleteOnCleanup(r)
		if !t.Want(r, "4xx to "+name, ClientError) {
			continue
		}
		kind := problemType(r)
		if kind == "" {
			if t.Strict() {
				t.Errorf("%s: expected application/problem+json with a type, got %q", name, r.Header.Get("Content-Type"))
			}
			continue
		}
		if other, ok := kinds[kind]; ok && t.Strict() {
			t.Errorf("expected a problem type for each cause, got %q for %s and %s", kind, other, name)
		}
		kinds[kind] = name
	}
}
