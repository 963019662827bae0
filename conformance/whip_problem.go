package conformance

import (
	"encoding/json"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"strings"
)

// invalidRequest is a request with exactly one error.
type invalidRequest struct {
	name    string
	problem string // the problem type that Sluice returns
	request func(t *T, s *Session) Request
}

// invalidRequests returns the invalid requests that need no knowledge of the server.
// None of them harms the session.
func invalidRequests() []invalidRequest {
	post := func(name, problem string, offer func() string, change ...func(*Request)) invalidRequest {
		return invalidRequest{name, problem, func(t *T, _ *Session) Request {
			r := Request{Method: http.MethodPost, URL: t.Room.WHIP, Type: typeSDP, Body: offer()}
			for _, c := range change {
				c(&r)
			}
			return r
		}}
	}
	patch := func(name, problem, tag string, change ...func(*Request)) invalidRequest {
		return invalidRequest{name, problem, func(_ *T, s *Session) Request {
			r := Request{Method: http.MethodPatch, URL: s.URL, Type: typeFragment, Body: trickleOf(s.Offer)}
			if tag != "" {
				r = r.With("If-Match", tag)
			}
			for _, c := range change {
				c(&r)
			}
			return r
		}}
	}
	directed := func(d string) func() string {
		return func() string { return Offer(opusSection(d), h264Section(d)) }
	}
	return []invalidRequest{
		post("a malformed offer", "sdp-malformed", func() string { return "hello" }),
		post("a recvonly offer", "sdp-direction", directed("recvonly")),
		post("two video sections", "sdp-too-many-tracks", func() string {
			second := h264Section("sendonly")
			second.MID = "2"
			return Offer(opusSection("sendonly"), h264Section("sendonly"), second)
		}),
		post("no common codec", "sdp-no-common-codec", func() string {
			return Offer(Media{Kind: "video", MID: "0", Direction: "sendonly", Formats: "96", Codecs: "a=rtpmap:96 THEORA/90000\r\n"})
		}),
		post("no BUNDLE", "sdp-no-bundle", func() string { return dropLines(PublishOffer(), "a=group:") }),
		post("no rtcp-mux", "sdp-no-rtcp-mux", func() string { return dropLines(PublishOffer(), "a=rtcp-mux") }),
		post("holdconn", "dtls-setup", func() string { return Edit(PublishOffer(), "a=setup:actpass", "a=setup:holdconn") }),
		post("another media type", "media-type", PublishOffer, contentType("text/plain")),
		post("a large offer", "too-large", func() string { return PublishOffer() + strings.Repeat("a=x-filler\r\n", 12<<10) }),
		patch("no If-Match", "precondition-missing", ""),
		patch("a wrong If-Match", "precondition-failed", `"nope"`),
		patch("an unknown session", "session-not-found", "*", func(r *Request) { r.URL = unknownSession(r.URL) }),
		{"an unsupported method", "method-not-allowed", func(t *T, _ *Session) Request {
			return Request{Method: http.MethodPut, URL: t.Room.WHIP}
		}},
	}
}

// problem is an RFC 9457 problem document.
type problem struct {
	Type   *string `json:"type"`
	Title  *string `json:"title"`
	Status *int    `json:"status"`
	Detail *string `json:"detail"`
}

// problemOf parses the problem document in r and reports whether there is one.
func problemOf(r *Response) (p problem, ok bool) {
	if mediaType(r.Header.Get("Content-Type")) != typeProblem {
		return p, false
	}
	return p, json.Unmarshal([]byte(r.Body), &p) == nil
}

// refusals sends every invalid request and returns the error responses by name.
func (t *T) refusals() map[string]*Response {
	s := t.Open(t.Room.WHIP, PublishOffer())
	list := map[string]*Response{}
	for _, m := range invalidRequests() {
		r := t.Do(m.request(t, s))
		t.deleteOnCleanup(r)
		if r.Status >= 400 {
			list[m.name] = r
		}
	}
	return list
}

// problems returns the refusals that carry a problem document. It skips the check if
// there are none.
func (t *T) problems() map[string]*Response {
	list := t.refusals()
	for name, r := range list {
		if mediaType(r.Header.Get("Content-Type")) != typeProblem {
			delete(list, name)
		}
	}
	if len(list) == 0 {
		t.Skipf("no error of the server carries application/problem+json")
	}
	return list
}

// whipProblemChecks returns the checks of error bodies.
func whipProblemChecks() []Check {
	row := checkBuilder("WHIP-PROB")
	return []Check{
		row(1, "RFC 9725 4.1", May, "every error is application/problem+json", func(t *T) {
			list := t.refusals()
			if len(list) == 0 {
				t.Skipf("the server refused nothing")
			}
			if !t.Strict() {
				list = t.problems() // problem documents are optional
			}
			for name, r := range list {
				if _, ok := problemOf(r); !ok {
					t.Errorf("expected application/problem+json on the %d to %s, got %q", r.Status, name, r.Header.Get("Content-Type"))
				}
			}
		}),
		row(2, "RFC 9457 3", Must, "a problem has the response's status, a type URI, a title and a detail", checkProblemForm),
		row(3, "Sluice", Choice, "each cause has its own problem type", checkProblemTypes),
		row(4, "Sluice", Choice, "problems reveal no server internals", checkNoInternals),
		row(5, "RFC 9110 9.3.2", Must, "an error response to HEAD has no content", func(t *T) {
			s := t.Open(t.Room.WHIP, PublishOffer())
			head, body := t.raw(s.URL, func(*url.URL) string {
				u, _ := url.Parse(unknownSession(s.URL)) // derived from a valid URL
				return t.rawHead(http.MethodHead, u, "Connection: close")
			})
			if line, _, _ := strings.Cut(head, "\r\n"); !strings.Contains(line, " 4") && !strings.Contains(line, " 5") {
				t.Skipf("HEAD of an unknown session is not an error: %s", line)
			}
			if body != "" {
				t.Errorf("expected no content to HEAD, got %d bytes", len(body))
			}
		}),
	}
}

func checkProblemForm(t *T) {
	for name, r := range t.problems() {
		p, ok := problemOf(r)
		if !ok {
			t.Errorf("%s: expected a JSON object with type, title, status and detail, got %.200s", name, r.Body)
			continue
		}
		if p.Status != nil && *p.Status != r.Status {
			t.Errorf("%s: expected status %d in the problem as in the response, got %d", name, r.Status, *p.Status)
		}
		if p.Type != nil {
			if u, err := url.Parse(*p.Type); err != nil || *p.Type == "" {
				t.Errorf("%s: expected a URI for the type, got %q", name, *p.Type)
			} else if base, err := url.Parse(r.Request.URL); err == nil && t.Strict() {
				page := t.Do(Request{Method: http.MethodGet, URL: base.ResolveReference(u).String()})
				t.Want(page, "2xx to the type of "+name+" at "+*p.Type, Success)
			}
		}
		if t.Strict() && (p.Status == nil || p.Type == nil || p.Title == nil || *p.Title == "" || p.Detail == nil || *p.Detail == "") {
			t.Errorf("%s: expected type, title, status and detail, got %s", name, r.Body)
		}
	}
}

func checkProblemTypes(t *T) {
	seen := map[string]string{}
	list := t.problems()
	for _, m := range invalidRequests() {
		r, refused := list[m.name]
		if !refused {
			continue
		}
		p, ok := problemOf(r)
		if !ok || p.Type == nil {
			t.Errorf("%s: expected a problem type, got %.200s", m.name, r.Body)
			continue
		}
		if other, twice := seen[*p.Type]; twice {
			t.strictErrorf("expected different types for %s and %s, got %q for both", other, m.name, *p.Type)
		}
		seen[*p.Type] = m.name
		if got := path.Base(*p.Type); t.Strict() && got != m.problem {
			t.Errorf("%s: expected the problem %s, got %s", m.name, m.problem, got)
		}
	}
}

// internals matches stack traces, source locations, file paths and IP addresses.
var internals = regexp.MustCompile(`(?i)goroutine \d|\.(go|py|rs|js|cpp|java):\d+|0x[0-9a-f]{8}|panic|stack ?trace|traceback|/(home|root|usr|var|src)/|\b\d{1,3}(\.\d{1,3}){3}\b`)

func checkNoInternals(t *T) {
	for name, r := range t.problems() {
		if found := internals.FindString(r.Body); found != "" {
			t.Errorf("%s: expected no server internals, got %q", name, found)
		}
		if token := t.Token(); token != "" && strings.Contains(r.Body, token) {
			t.Errorf("%s: expected no token in a problem, got it", name)
		}
	}
}
