package conformance

import (
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"
)

// redirectChecks returns the checks for clusters that redirect offers between nodes.
// They are skipped if the server does not redirect.
func redirectChecks() []Check {
	row := checkBuilder("WHIP-LB")
	return []Check{
		row(3, "RFC 9725 4.5", Choice, "an offer is redirected with 307, to an absolute URL", func(t *T) {
			t.wantRedirect(t.postForRedirect(t.Room.WHIP, PublishOffer()))
		}),
		row(5, "FETCH", Choice, "the redirect target accepts the offer without Authorization, which browsers drop", func(t *T) {
			t.wantAcceptedAnonymously(t.postForRedirect(t.Room.WHIP, PublishOffer()))
		}),
		row(6, "FETCH", Must, "cross-origin pages can follow the redirect", func(t *T) {
			r := t.postForRedirect(t.Room.WHIP, PublishOffer(), header("Origin", origin))
			t.wantReadable(r, origin)
			// After a cross-origin redirect a browser sends Origin: null.
			t.wantPreflight(t.preflight(r.Location(), http.MethodPost, "content-type", "null"), http.MethodPost, "content-type")
			t.wantReadable(t.followRedirect(r, header("Origin", "null")), "null")
		}),
		row(8, "Sluice", Choice, "the redirect target does not redirect again", func(t *T) {
			r := t.followRedirect(t.postForRedirect(t.Room.WHIP, PublishOffer()))
			t.Want(r, "no second redirect", func(status int) bool { return status < 300 || status >= 400 })
		}),
		{
			ID: "WHIP-CONC-04", Section: "Sluice", Level: Choice, Stage: Alone,
			What: "when two publishers connect to different nodes at once, exactly one remains", Run: checkRace,
		},
		{
			ID: "WHEP-LB-02", Section: "WHEP 4.7", Level: Choice, Stage: Live,
			What: "a viewer is redirected with 307, to an absolute URL that needs no Authorization",
			Run: func(t *T) {
				r := t.postForRedirect(t.Room.WHEP, playOffer())
				t.wantRedirect(r)
				t.wantAcceptedAnonymously(r)
			},
		},
		{
			ID: "WHEP-LB-04", Section: "WHEP 4.7", Level: Client, Stage: Live,
			What: "a viewer's session is reached without redirects",
			Run: func(t *T) {
				s := t.openViewer(playOffer())
				for _, r := range []*Response{
					t.Patch(s, trickleOf(s.Offer), or(s.ETag, "*")), t.Do(Request{Method: http.MethodGet, URL: s.URL}), t.Delete(s),
				} {
					t.Want(r, "no redirect", func(status int) bool { return status < 300 || status >= 400 })
				}
			},
		},
		{
			ID: "WHEP-HTTP-08", Section: "Sluice", Level: Choice, Stage: Live,
			What: "HEAD is not redirected even where viewers are, because players cache the response",
			Run: func(t *T) {
				t.postForRedirect(t.Room.WHEP, playOffer())
				t.Want(t.Do(Request{Method: http.MethodHead, URL: t.Room.WHEP}), "200", Is(http.StatusOK))
			},
		},
	}
}

// postForRedirect posts an offer and returns the redirect response. It skips the check
// if the server does not redirect.
func (t *T) postForRedirect(at, offer string, change ...func(*Request)) *Response {
	r := t.offer(t.Do, at, offer, change)
	if r.Status < 300 || r.Status >= 400 {
		t.Skipf("the server does not redirect: %v", r)
	}
	if r.Location() == "" {
		t.Fatalf("expected a Location in the redirect, got none")
	}
	return r
}

// followRedirect repeats the request of r at its Location.
func (t *T) followRedirect(r *Response, change ...func(*Request)) *Response {
	q := r.Request
	q.URL = r.Location()
	for _, c := range change {
		c(&q)
	}
	next := t.Do(q)
	t.deleteOnCleanup(next)
	return next
}

func (t *T) wantRedirect(r *Response) {
	t.wantChoice(r, http.StatusTemporaryRedirect, "307 or 308", Is(http.StatusTemporaryRedirect, http.StatusPermanentRedirect))
	if to, err := url.Parse(r.Header.Get("Location")); err != nil || !to.IsAbs() || to.Host == "" {
		t.Errorf("expected an absolute URL, got %q", r.Header.Get("Location"))
	}
}

// wantAcceptedAnonymously follows a redirect without Authorization, as browsers do, and
// expects 201.
func (t *T) wantAcceptedAnonymously(r *Response) {
	if token := t.Token(); token != "" && strings.Contains(r.Location(), token) {
		t.Errorf("expected the token to stay out of the redirect, got it in the URL")
	}
	t.Want(t.followRedirect(r, func(q *Request) { q.Anonymous = true }), "201 without Authorization", Is(http.StatusCreated))
}

// checkRace publishes concurrently at the target node and at the node that it redirects
// to.
func checkRace(t *T) {
	to, err := url.Parse(t.postForRedirect(t.Room.WHIP, PublishOffer()).Location())
	if err != nil {
		t.Fatalf("expected a redirect to a URL: %v", err)
	}
	direct, err := url.Parse(t.Room.WHIP)
	if err != nil {
		t.Fatalf("expected a URL, got %q", t.Room.WHIP)
	}
	direct.Scheme, direct.Host = to.Scheme, to.Host
	var publishers [2]*Publisher
	var racing sync.WaitGroup
	for i, at := range []string{t.Room.WHIP, direct.String()} {
		racing.Go(func() { publishers[i], _ = Publish(t.ctx, at, t.suite.target) }) // a refused publisher has lost the race
	}
	racing.Wait()
	var sessions []string
	for _, p := range publishers {
		if p != nil {
			t.Cleanup(p.Close)
			sessions = append(sessions, p.Session.Location())
		}
	}
	active := 0
	if !t.Until(10*time.Second, func() bool {
		active = 0
		for _, at := range sessions {
			if Success(t.Do(Request{Method: http.MethodGet, URL: at}).Status) {
				active++
			}
		}
		return active == 1
	}) {
		t.Errorf("expected one publisher to be left, got %d", active)
	}
}
