package conformance

import (
	"mime"
	"net/http"
	"path"
	"slices"
	"strings"
)

// openViewer opens a viewer session in a live room. It ends the check with a failure if
// the offer is refused.
func (t *T) openViewer(offer string, change ...func(*Request)) *Session {
	resp := t.postOffer(t.Room.WHEP, offer, change...)
	if t.Room.WHIP == "" && (resp.Status == http.StatusConflict || resp.Status == http.StatusNotFound) {
		t.Skipf("no publisher is live, and there is no WHIP endpoint to start one")
	}
	return t.sessionOf(resp, offer)
}

// strictErrorf reports a deviation from Sluice's behaviour that the standard permits. A
// strict check fails; any other check is skipped.
func (t *T) strictErrorf(format string, args ...any) {
	if !t.Strict() {
		t.Skipf("the standard leaves this to the server: "+format, args...)
	}
	t.Errorf(format, args...)
}

// options sends an OPTIONS request.
func (t *T) options(url string, change ...func(*Request)) *Response {
	r := Request{Method: http.MethodOptions, URL: url}
	for _, c := range change {
		c(&r)
	}
	return t.Do(r)
}

// problemType returns the last path element of the problem type in r, or "".
func problemType(r *Response) string {
	p, ok := problemOf(r)
	if !ok || p.Type == nil {
		return ""
	}
	return path.Base(*p.Type)
}

// mediaType returns a Content-Type without its parameters, or "" if it is malformed.
func mediaType(value string) string {
	name, _, err := mime.ParseMediaType(value)
	if err != nil {
		return ""
	}
	return name
}

// wantListed checks that a list-valued header field contains all the given members.
func (t *T) wantListed(r *Response, name string, all ...string) {
	list := listed(r, name)
	for _, want := range all {
		if !slices.Contains(list, strings.ToLower(want)) {
			t.Errorf("expected %s to list %s, got %q", name, want, strings.Join(r.Header.Values(name), ", "))
		}
	}
}
