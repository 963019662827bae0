package conformance

import (
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// whipHTTPChecks returns the checks of HTTP methods on the WHIP endpoint and its
// sessions.
func whipHTTPChecks() []Check {
	row := checkBuilder("WHIP-HTTP")
	return []Check{
		row(1, "RFC 9725 4.1", Must, "GET on the endpoint succeeds with no content",
			func(t *T) { t.wantEmptySuccess(t.Room.WHIP) }),
		row(2, "RFC 9725 4.1", Must, "GET on an active session succeeds with no content", func(t *T) {
			s := t.Open(t.Room.WHIP, PublishOffer())
			t.wantEmptySuccess(s.URL)
			t.wantIntact(s)
		}),
		row(3, "RFC 9110 9.3.2", Must, "HEAD gets the same response as GET, without content", func(t *T) {
			s := t.Open(t.Room.WHIP, PublishOffer())
			t.wantHeadAsGet(t.Room.WHIP)
			t.wantHeadAsGet(s.URL)
		}),
		row(4, "RFC 9110 15.5.6", Must, "405 lists the allowed methods", checkAllow),
		row(5, "Sluice", Choice, "unsupported methods get 405", checkMethods),
		row(7, "RFC 9725 5", Must, "HTTPS is used outside private networks", func(t *T) { t.wantHTTPS(t.Room.WHIP) }),
		row(8, "Sluice", Choice, "HTTP/1.1 and HTTP/2 work, header names are case-insensitive, and a space precedes each header value", checkVersions),
		row(9, "Sluice", Choice, "responses with ICE credentials have Cache-Control: no-store", func(t *T) {
			s := t.Open(t.Room.WHIP, PublishOffer())
			restarted := t.Patch(s, restartOf(s.Offer), "*")
			for _, r := range []*Response{s.Created, restarted} {
				if got := r.Header.Get("Cache-Control"); r.Status < 300 && !strings.Contains(got, "no-store") {
					t.Errorf("expected Cache-Control: no-store on the %d to %s, got %q", r.Status, r.Request.Method, got)
				}
			}
		}),
	}
}

// wantEmptySuccess checks that GET returns 2xx with no content.
func (t *T) wantEmptySuccess(at string) {
	r := t.Do(Request{Method: http.MethodGet, URL: at})
	t.Want(r, "2xx", Success)
	if r.Body != "" {
		t.Errorf("expected no content, got %d bytes", len(r.Body))
	}
}

// wantHeadAsGet checks that HEAD returns no content and the same status and header
// names as GET, apart from those that a server may omit.
func (t *T) wantHeadAsGet(at string) {
	get, head := t.Do(Request{Method: http.MethodGet, URL: at}), t.Do(Request{Method: http.MethodHead, URL: at})
	if head.Status != get.Status {
		t.Errorf("expected %d to HEAD as to GET, got %d", get.Status, head.Status)
	}
	names := func(r *Response) []string {
		h := maps.Clone(r.Header)
		for _, optional := range []string{"Content-Length", "Transfer-Encoding", "Date", "Connection", "Vary"} {
			delete(h, optional)
		}
		return slices.Sorted(maps.Keys(h))
	}
	if h, g := names(head), names(get); !slices.Equal(h, g) {
		t.Errorf("expected the fields %v to HEAD as to GET, got %v", g, h)
	}
	_, body := t.raw(at, func(u *url.URL) string { return t.rawHead(http.MethodHead, u, "Connection: close") })
	if body != "" {
		t.Errorf("expected no content to HEAD, got %d bytes", len(body))
	}
}

// unsupportedRequests opens a session and returns requests with methods that the
// endpoint and the session do not support.
func (t *T) unsupportedRequests() (requests []Request, session *Session) {
	s := t.Open(t.Room.WHIP, PublishOffer())
	for _, m := range []string{http.MethodPut, http.MethodPatch, http.MethodDelete} {
		requests = append(requests, Request{Method: m, URL: t.Room.WHIP})
	}
	return append(requests, Request{Method: http.MethodPut, URL: s.URL},
		Request{Method: http.MethodPost, URL: s.URL, Type: typeSDP, Body: PublishOffer()}), s
}

func checkAllow(t *T) {
	requests, s := t.unsupportedRequests()
	some := false
	for _, q := range requests {
		r := t.Do(q)
		if r.Status != http.StatusMethodNotAllowed {
			continue
		}
		some = true
		where, full, needed := "the endpoint", []string{"GET", "HEAD", "OPTIONS", "POST"}, []string{"POST"}
		if q.URL == s.URL {
			where, full, needed = "a session", []string{"DELETE", "GET", "HEAD", "OPTIONS", "PATCH"}, []string{"DELETE"}
		}
		var got []string
		for m := range strings.SplitSeq(strings.Join(r.Header.Values("Allow"), ","), ",") {
			m = strings.TrimSpace(m)
			if m != "" {
				got = append(got, m)
			}
		}
		slices.Sort(got)
		switch {
		case t.Strict() && !slices.Equal(got, full):
			t.Errorf("expected Allow to list %v on the 405 to %s on %s, got %v", full, q.Method, where, got)
		case !slices.Contains(got, needed[0]) || slices.Contains(got, q.Method):
			t.Errorf("expected Allow with %s and without %s on the 405 to %[2]s on %s, got %v", needed[0], q.Method, where, got)
		}
	}
	if !some {
		t.Skipf("the server never returns 405")
	}
}

func checkMethods(t *T) {
	requests, s := t.unsupportedRequests()
	for _, q := range requests {
		t.wantChoice(t.Do(q), http.StatusMethodNotAllowed, "405 or 501", Is(http.StatusMethodNotAllowed, http.StatusNotImplemented))
	}
	t.wantIntact(s)
}

// checkVersions posts an offer over each HTTP version that browsers and encoders use.
func checkVersions(t *T) {
	for _, version := range []string{"HTTP/1.1", "HTTP/2.0"} {
		r, err := t.postBy(version)
		switch {
		case err != nil && version == "HTTP/2.0" && !t.Strict() && strings.HasPrefix(t.Room.WHIP, "http:"):
			// Only some proxies speak HTTP/2 without TLS.
		case err != nil:
			t.Errorf("expected 201 over %s, got %v", version, err)
		case r.Status != http.StatusCreated || r.Proto != version:
			t.Errorf("expected 201 over %s, got %v over %s", version, r, r.Proto)
		}
	}
	offer := PublishOffer()
	head, body := t.raw(t.Room.WHIP, func(u *url.URL) string {
		return t.rawHead(http.MethodPost, u, "cOnTeNt-tYpE: application/sdp", "CONTENT-LENGTH: "+strconv.Itoa(len(offer)),
			"connection: close") + offer
	})
	lines := strings.Split(head, "\r\n")
	if !strings.HasPrefix(lines[0], "HTTP/1.1 201") && !strings.HasPrefix(lines[0], "HTTP/1.1 307") {
		t.Errorf("expected 201 with mixed-case header names, got %s %.200s", lines[0], body)
	}
	for _, line := range lines[1:] {
		if !fieldForm.MatchString(line) {
			t.Errorf("expected a header line of the form \"Name: value\", got %q", line)
		}
		if name, value, _ := strings.Cut(line, ": "); strings.EqualFold(name, "Location") {
			t.deleteOnCleanup(&Response{Request: Request{URL: t.Room.WHIP}, Status: http.StatusCreated, Header: http.Header{"Location": {value}}})
		}
	}
}

var fieldForm = regexp.MustCompile(`^[!#$%&'*+\-.^_|~0-9A-Za-z]+: \S.*$`)

// postBy posts an offer over the given HTTP version.
func (t *T) postBy(version string) (*Response, error) {
	client := t.suite.target.newClient()
	transport, ok := client.Transport.(*http.Transport)
	if !ok {
		t.Fatalf("the suite's transport is %T", client.Transport)
	}
	transport.Protocols = new(http.Protocols)
	transport.Protocols.SetHTTP1(version == "HTTP/1.1")
	transport.Protocols.SetHTTP2(version == "HTTP/2.0")
	transport.Protocols.SetUnencryptedHTTP2(version == "HTTP/2.0")
	transport.ForceAttemptHTTP2 = version == "HTTP/2.0"
	defer client.CloseIdleConnections()
	r, err := sendFollowing(t.ctx, client, Request{Method: http.MethodPost, URL: t.Room.WHIP, Type: typeSDP, Body: PublishOffer()}, t.Token())
	if err == nil {
		t.deleteOnCleanup(r)
	}
	return r, err
}
