package conformance

import (
	"net/http"
	"strings"
)

// Session is a session that a POST opened.
type Session struct {
	URL, ETag string
	Offer     string
	Answer    string
	Created   *Response
}

// postOffer posts an offer to an endpoint and follows redirects. Any resulting session
// is deleted when the check ends.
func (t *T) postOffer(endpoint, offer string, change ...func(*Request)) *Response {
	return t.offer(t.follow, endpoint, offer, change)
}

// offer posts an offer using send, which decides whether redirects are followed.
func (t *T) offer(send func(Request) *Response, endpoint, offer string, change []func(*Request)) *Response {
	if endpoint == "" {
		t.Skipf("the target has no such endpoint")
	}
	r := Request{Method: http.MethodPost, URL: endpoint, Type: typeSDP, Body: offer}
	for _, c := range change {
		c(&r)
	}
	resp := send(r)
	t.deleteOnCleanup(resp)
	return resp
}

// deleteOnCleanup deletes the session that r created, if any, when the check ends or
// times out.
func (t *T) deleteOnCleanup(r *Response) {
	at := r.Location()
	if at == "" || r.Status != http.StatusCreated && r.Status != http.StatusNotAcceptable {
		return
	}
	t.Cleanup(func() {
		if !t.deleted[at] {
			t.cleanupSession(at)
		}
	})
}

// postAndDelete is like postOffer but deletes the session immediately, because many
// servers allow only one publisher per room.
func (t *T) postAndDelete(endpoint, offer string, change ...func(*Request)) *Response {
	r := t.postOffer(endpoint, offer, change...)
	if at := r.Location(); at != "" && r.Status == http.StatusCreated {
		t.Delete(&Session{URL: at})
	}
	return r
}

// cleanupSession deletes a session during cleanup. It ignores errors, because the
// session may already have ended.
func (t *T) cleanupSession(at string) {
	_, _ = send(t.cleanupCtx, t.client, Request{Method: http.MethodDelete, URL: at}, t.Token())
}

// Open is like postOffer but ends the check with a failure unless the offer is
// accepted.
func (t *T) Open(endpoint, offer string, change ...func(*Request)) *Session {
	return t.sessionOf(t.postOffer(endpoint, offer, change...), offer)
}

// sessionOf returns the session of a 201 response. It ends the check with a failure for
// any other response.
func (t *T) sessionOf(resp *Response, offer string) *Session {
	if resp.Status != http.StatusCreated {
		t.Fatalf("expected 201, got %v", resp)
	}
	s := &Session{URL: resp.Location(), ETag: resp.Header.Get("ETag"), Offer: offer, Answer: resp.Body, Created: resp}
	if s.URL == "" {
		t.Fatalf("expected a Location in the 201, got none")
	}
	return s
}

// Patch sends a fragment to a session. An empty ifMatch omits the If-Match header.
func (t *T) Patch(s *Session, fragment, ifMatch string, change ...func(*Request)) *Response {
	r := Request{Method: http.MethodPatch, URL: s.URL, Type: typeFragment, Body: fragment}
	if ifMatch != "" {
		r = r.With("If-Match", ifMatch)
	}
	for _, c := range change {
		c(&r)
	}
	return t.Do(r)
}

// Delete ends a session.
func (t *T) Delete(s *Session) *Response {
	r := t.Do(Request{Method: http.MethodDelete, URL: s.URL})
	if Success(r.Status) {
		if t.deleted == nil {
			t.deleted = map[string]bool{}
		}
		t.deleted[s.URL] = true
	}
	return r
}

// wantIntact fails the check unless the session still accepts a trickle fragment with
// its ETag.
func (t *T) wantIntact(s *Session) {
	r := t.Patch(s, trickleOf(s.Offer), or(s.ETag, "*"))
	if unsupported(r) || r.Status == http.StatusUnprocessableEntity && !t.Strict() {
		return // no PATCH support, or only restarts, where a live session returns 422 (RFC 9725 section 4.3.1)
	}
	if r.Status != http.StatusNoContent {
		t.Errorf("expected the session to be intact (204 to a trickle), got %v", r)
	}
}

// unsupported reports whether r shows that the server does not support PATCH.
func unsupported(r *Response) bool {
	return r.Status == http.StatusMethodNotAllowed || r.Status == http.StatusNotImplemented
}

// fragmentUnsupported matches the statuses of a server that does not support a kind of
// fragment.
var fragmentUnsupported = Is(http.StatusUnprocessableEntity, http.StatusMethodNotAllowed, http.StatusNotImplemented)

// supports sends a fragment to a temporary session. It returns the response and whether
// the server supports that kind of fragment.
func (t *T) supports(fragment func(offer string) string) (*Response, bool) {
	s := t.Open(t.Room.WHIP, PublishOffer())
	r := t.Patch(s, fragment(s.Offer), or(s.ETag, "*"))
	t.Delete(s)
	return r, !fragmentUnsupported(r.Status)
}

// anonymous omits the token from a request.
func anonymous(r *Request) { r.Anonymous = true }

// contentType sets the Content-Type of a request.
func contentType(mediaType string) func(*Request) {
	return func(r *Request) { r.Type = mediaType }
}

// header adds a header field.
func header(name, value string) func(*Request) {
	return func(r *Request) { *r = r.With(name, value) }
}

// sdpLine returns the rest of the first line that begins with prefix, or "".
func sdpLine(text, prefix string) string {
	for line := range strings.SplitSeq(text, "\n") {
		if v, ok := strings.CutPrefix(strings.TrimSuffix(line, "\r"), prefix); ok {
			return v
		}
	}
	return ""
}

// hasLine reports whether text contains exactly this line.
func hasLine(text, line string) bool {
	for l := range strings.SplitSeq(text, "\n") {
		if strings.TrimSuffix(l, "\r") == line {
			return true
		}
	}
	return false
}

// lineWith returns the first line that begins with prefix and contains part, or "".
func lineWith(text, prefix, part string) string {
	for l := range strings.SplitSeq(text, "\n") {
		if strings.HasPrefix(l, prefix) && strings.Contains(l, part) {
			return strings.TrimSuffix(l, "\r")
		}
	}
	return ""
}
